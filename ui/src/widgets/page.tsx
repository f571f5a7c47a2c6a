// The common parts of a page: heading, search, tabs and loading state.

import { h } from "preact";
import type { Child } from "preact";
import { Icon } from "../icons";
import { Problem, Waiting } from "../parts";
import { here, note } from "../place";
import type { Loadable } from "../poll";
import { Search, wordTest } from "../search";

export function PageHead({ title, search, children }: { title: string; search?: boolean; children?: Child }) {
  return (
    <header class="page-head">
      <h1 tabIndex={-1}>{title}</h1>
      <div class="head-tools">
        {search && <Search label="Search" value={here().query.get("q") ?? ""} onText={(q) => note({ q })} suggest={() => []} />}
        {children}
      </div>
    </header>
  );
}

/** The items that match the page's search, sorted by their text. */
export function searched<T>(items: Iterable<T>, textOf: (item: T) => string) {
  const test = wordTest(here().query.get("q") ?? "");
  return [...items].filter((item) => test(textOf(item).toLowerCase())).sort((a, b) => textOf(a).localeCompare(textOf(b)));
}

export function Tabs({ tabs }: { tabs: { title: string; href: string; current: boolean }[] }) {
  return (
    <div class="tabs">
      {tabs.map(({ title, href, current }) => <a key={title} href={href} aria-current={current ? "page" : null}>{title}</a>)}
    </div>
  );
}

export function Filtered({ when }: { when: boolean }) {
  return when ? <p class="filtered"><Icon of="access" /> Filtered by ACLs: your token cannot read everything here.</p> : null;
}

export function LoadState({ of }: { of: Loadable }) {
  return <div>{of.error ? <Problem text={of.error} /> : of.ready ? <Filtered when={of.filtered} /> : <Waiting />}</div>;
}

/** Labelled values; empty ones are omitted. */
export function Facts({ facts }: { facts: Record<string, Child> }) {
  return <dl class="facts">{Object.entries(facts).map(([name, value]) => (value ? [<dt>{name}</dt>, <dd>{value}</dd>] : null))}</dl>;
}
