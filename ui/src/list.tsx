import { h, Component } from "preact";
import type { Child } from "preact";

export interface Column {
  title: string;
  /** What it is sorted by when it is clicked; none: it is not. */
  sort?: string;
  class?: string;
}

export interface Row {
  key: string;
  href: string;
  /** The cells; the first becomes the link. */
  cells: Child[];
  /** In a tree: how deep it is, and for what has something below it whether that is shown. */
  level?: number;
  open?: boolean;
  toggle?: () => void;
  /** Whether this is what the page shows beside the list. */
  current?: boolean;
}

interface Props<T> {
  label: string;
  kind: string;
  items: T[];
  columns: Column[];
  row: (item: T) => Row;
  sorted?: string;
  onSort?: (by: string) => void;
  tree?: boolean;
  /** Rows as low as those of a tree. */
  dense?: boolean;
}

const ROW_REM = 2.75;
const TREE_ROW_REM = 2;
const SPARE = 8;
const scrolled = new Map<string, number>(); // for who comes back to a page

/**
 * A table of any length: only the rows that can be seen are there. One of them is reached by the tab key, the others from there
 * by arrows.
 */
export class List<T> extends Component<Props<T>, { from: number; at: number }> {
  state = { from: 0, at: 0 };
  private body: HTMLElement | null = null;
  private height = 0;
  private rem = 16;
  private takesFocus = false;
  private readonly place = location.pathname + location.search;
  private readonly observer = new ResizeObserver(() => this.measure());

  componentDidMount() {
    if (!this.body) return;
    this.observer.observe(this.body);
    this.measure();
    this.body.scrollTop = scrolled.get(this.place) ?? 0;
  }
  componentDidUpdate() {
    if (!this.takesFocus) return;
    this.takesFocus = false;
    this.body?.querySelector<HTMLElement>('a[tabindex="0"]')?.focus({ preventScroll: true });
  }
  componentWillUnmount() {
    this.observer.disconnect();
    scrolled.set(this.place, this.body?.scrollTop ?? 0);
  }

  private measure() {
    if (!this.body) return;
    this.rem = parseFloat(getComputedStyle(document.documentElement).fontSize);
    this.height = this.body.clientHeight;
    this.setState({});
  }
  private get step() {
    return Math.round((this.props.tree || this.props.dense ? TREE_ROW_REM : ROW_REM) * this.rem);
  }
  private readonly scroll = () => {
    const from = Math.floor((this.body?.scrollTop ?? 0) / this.step);
    if (from !== this.state.from) this.setState({ from });
  };

  private readonly press = (event: KeyboardEvent) => {
    const page = Math.max(1, Math.floor(this.height / this.step) - 1);
    const last = this.props.items.length - 1;
    const steps: Record<string, number> = { ArrowDown: 1, ArrowUp: -1, PageDown: page, PageUp: -page, Home: -Infinity, End: Infinity };
    if (this.props.tree && (event.key === "ArrowRight" || event.key === "ArrowLeft") && this.props.items[this.state.at]) {
      const { open, toggle } = this.props.row(this.props.items[this.state.at]);
      if (toggle && open === (event.key === "ArrowLeft")) toggle();
      return event.preventDefault();
    }
    const by = steps[event.key];
    if (by === undefined || last < 0) return;
    event.preventDefault();
    const at = Math.min(last, Math.max(0, this.state.at + by));
    const top = at * this.step;
    if (this.body) {
      if (top < this.body.scrollTop) this.body.scrollTop = top;
      else if (top + this.step > this.body.scrollTop + this.height) this.body.scrollTop = top + this.step - this.height;
    }
    this.takesFocus = true;
    this.setState({ at, from: Math.floor((this.body?.scrollTop ?? 0) / this.step) });
  };

  render() {
    const { items, columns, label, kind, row, sorted, onSort, tree } = this.props;
    const seen = Math.ceil((this.height || innerHeight) / this.step);
    const from = Math.max(0, Math.min(this.state.from, items.length - seen) - SPARE);
    const to = Math.min(items.length, from + seen + 2 * SPARE);
    // The row that has the focus may be out of sight: then the first that can be seen is the way in.
    const at = Math.min(this.state.at, items.length - 1);
    const entry = at >= from && at < to ? at : Math.min(this.state.from, items.length - 1);
    const rows: Child[] = [];
    for (let index = from; index < to; ++index) {
      const { key, href, cells, level, open, current } = row(items[index]);
      rows.push(
        <div
          key={key}
          class={current ? "row current" : "row"}
          role="row"
          aria-rowindex={index + 2}
          aria-level={level ?? null}
          aria-expanded={open === undefined ? null : String(open)}
          style={{ top: index * this.step + "px", height: this.step + "px" }}
        >
          {cells.map((cell, number) => (
            <div key={number} role={tree ? "gridcell" : "cell"} class={columns[number].class}>
              {number > 0 ? (
                cell
              ) : (
                <a href={href} tabIndex={index === entry ? 0 : -1} aria-current={current ? "page" : null} onFocus={() => index !== this.state.at && this.setState({ at: index })}>
                  {cell}
                </a>
              )}
            </div>
          ))}
        </div>,
      );
    }
    return (
      <div class={"list " + kind} role={tree ? "treegrid" : "table"} aria-label={label} aria-rowcount={items.length + 1}>
        <div class="list-head" role="rowgroup">
          <div class="columns" role="row" aria-rowindex="1">
            {columns.map((column) => (
              <div key={column.title} role="columnheader" class={column.class} aria-sort={column.sort && column.sort === sorted ? "ascending" : null}>
                {column.sort ? (
                  <button class={"quiet sort" + (column.sort === sorted ? " sorted" : "")} onClick={() => onSort?.(column.sort ?? "")}>
                    {column.title}
                  </button>
                ) : (
                  column.title
                )}
              </div>
            ))}
          </div>
        </div>
        <div class="list-body" role="rowgroup" ref={(element: HTMLElement | null) => (this.body = element)} onScroll={this.scroll} onKeyDown={this.press}>
          <div class="list-room" role="presentation" style={{ height: items.length * this.step + "px" }}>
            {rows}
          </div>
        </div>
      </div>
    );
  }
}
