// What the pages of all services and of all nodes have in common: thousands of rows, searched and sorted as one types.

import { h } from "preact";
import type { Child } from "preact";
import { failingShare, isRedundantSidecar } from "./health";
import { Mark } from "./icons";
import { List } from "./list";
import type { Column } from "./list";
import type { Feed } from "./live";
import { Empty, Problem, Waiting } from "./parts";
import { here, note, to } from "./place";
import type { BaseRow } from "./rows";
import { Search, complete, isExpression, wordTest } from "./search";
import { View } from "./view";
import { Filtered } from "./widgets/page";
import { BADNESS, plural } from "./words";
import type { Condition } from "./words";

export interface Item<R> {
  name: string;
  row: R;
  condition: Condition;
  /** What is searched, in lower case. */
  text: string;
}

interface Props<R> {
  topic: string;
  title: string;
  one: string;
  page: string;
  columns: Column[];
  cells: (item: Item<R>) => Child[];
  condition: (row: R) => Condition;
  /** The conditions that rows can have, with their names. */
  states: [Condition, string][];
  selectors: string[];
  /** The selectors of addresses that rows do not carry. The agent searches these. */
  addresses?: string[];
  empty: Child;
}

const SORTS: Record<string, (a: Item<BaseRow>, b: Item<BaseRow>) => number> = {
  name: (a, b) => (a.text < b.text ? -1 : 1),
  state: (a, b) => BADNESS[b.condition] - BADNESS[a.condition] || failingShare(b.row) - failingShare(a.row) || (a.text < b.text ? -1 : 1),
  since: (a, b) => (b.row.since ?? 0) - (a.row.since ?? 0) || SORTS.state(a, b),
};

/** The word of a search that may be an IP address or its start. */
const addressIn = (text: string) => (isExpression(text) ? "" : (text.toLowerCase().split(/\s+/).find((word) => /^\d+\.[\d.]*$|^[\da-f]*:[\da-f:]*$/.test(word)) ?? ""));

/** A complete IPv4 address must not match a longer one. */
function addressFilter(selectors: string[], address: string) {
  const test = /^(\d+\.){3}\d+$/.test(address) ? `== "${address}"` : `matches "^${address.replace(/\./g, "[.]")}"`;
  return selectors.map((selector) => `${selector} ${test}`).join(" or ");
}

export class Browse<R extends BaseRow> extends View<Props<R>, { asked: string }> {
  state = { asked: isExpression(here().query.get("q") ?? "") ? (here().query.get("q") ?? "") : "" };
  private timer = 0;
  private readonly made = new WeakMap<object, Item<R>>();
  private items: Item<R>[] = [];
  private from = "";

  componentDidUpdate(props: Props<R>, state: { asked: string }) {
    super.componentDidUpdate(props, state);
    const text = here().query.get("q") ?? "";
    const expression = isExpression(text) ? text : "";
    clearTimeout(this.timer);
    if (expression !== this.state.asked) this.timer = window.setTimeout(() => this.setState({ asked: expression }), expression ? 200 : 0);
  }
  componentWillUnmount() {
    super.componentWillUnmount();
    clearTimeout(this.timer);
  }

  /** The rows of a feed; those that have not changed are the same objects as before. */
  private itemsOf(feed: Feed<R>): Item<R>[] {
    const from = this.state.asked + " " + feed.stamp;
    if (!feed.ready || from === this.from) return this.items; // until there is an answer, what was there
    this.from = from;
    this.items = [];
    feed.rows.forEach((row, name) => {
      let item = this.made.get(row);
      if (!item) {
        const text = [name, row.address ?? "", row.kind ?? "", ...(row.tags ?? []), ...(row.meta ?? [])].join(" ").toLowerCase();
        item = { name, row, condition: this.props.condition(row), text };
        this.made.set(row, item);
      }
      this.items.push(item);
    });
    return this.items;
  }

  private readonly suggest = (text: string) => {
    const words = new Set<string>();
    for (const item of this.items) {
      for (const word of [...(item.row.tags ?? []), ...(item.row.meta ?? [])]) words.add(word);
      if (words.size > 2000) break;
    }
    return complete(text, this.props.selectors, words);
  };

  render() {
    const { topic, title, one, page, columns, cells, states, addresses, empty } = this.props;
    const query = here().query;
    const text = query.get("q") ?? "";
    const only = query.get("state") ?? "";
    const sort = query.get("sort") ?? "state";
    const feed = this.see<R>(topic, this.state.asked);
    const all = this.itemsOf(feed);
    const test = isExpression(text) ? () => true : wordTest(text);
    const address = addressIn(text);
    const located = addresses && address ? this.see<R>(topic, addressFilter(addresses, address)) : undefined;
    const matching = all.filter((item) => test(located?.rows.has(item.name) ? `${item.text} ${address}` : item.text));
    const found = text || query.has("sidecars") ? matching : matching.filter((item) => !isRedundantSidecar(item.row, feed.rows));
    const counts: Record<string, number> = {};
    for (const item of found) counts[item.condition] = (counts[item.condition] ?? 0) + 1;
    const shown = only ? found.filter((item) => item.condition === only) : found;
    shown.sort(SORTS[sort] ?? SORTS.state);
    const isEmpty = feed.ready && feed.rows.size === 0 && !this.state.asked;

    return (
      <section class="page filled">
        <header class="page-head">
          <h1 tabIndex={-1}>{title}</h1>
          <Search label="Search by name, address, tag, metadata or filter" value={text} onText={(q) => note({ q })} suggest={this.suggest} />
        </header>
        <div class="chips" role="group" aria-label="Show only">
          <button aria-pressed={only ? "false" : "true"} onClick={() => note({ state: "" })}>
            All <b>{found.length.toLocaleString()}</b>
          </button>
          {states.map(([condition, name]) => (
            <button key={condition} aria-pressed={only === condition ? "true" : "false"} class={counts[condition] ? "" : "none"} onClick={() => note({ state: only === condition ? "" : condition })}>
              <Mark of={condition} quiet />
              <span class="chip-word">{name}</span> <b>{(counts[condition] ?? 0).toLocaleString()}</b>
            </button>
          ))}
          {found.length < matching.length && <button onClick={() => note({ sidecars: "1" })}>Show {plural(matching.length - found.length, "sidecar")}</button>}
          {feed.leftOut > 0 && <span class="soft">{plural(feed.leftOut, "more", "more")} not shown: search with a filter</span>}
        </div>
        <Filtered when={feed.filtered} />
        {feed.error && <Problem text={feed.error} />}
        {!feed.error && located?.error && <Problem text={located.error} />}
        {feed.error && !feed.ready ? null : isEmpty ? (
          empty
        ) : (!feed.ready && all.length === 0) || (located && !located.ready && !located.error && shown.length === 0) ? (
          <Waiting />
        ) : shown.length === 0 ? (
          <Empty title={`No matching ${one}s`}>
            <p>
              <button class="link" onClick={() => note({ q: "", state: "" })}>
                Show all
              </button>
            </p>
          </Empty>
        ) : (
          <List
            label={title}
            kind={topic}
            items={shown}
            columns={columns}
            sorted={sort}
            onSort={(by) => note({ sort: by === "state" ? "" : by })}
            row={(item) => ({ key: item.name, href: to(page, item.name), cells: cells(item) })}
          />
        )}
      </section>
    );
  }
}
