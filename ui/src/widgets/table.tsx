import { h, Component } from "preact";
import type { Child } from "preact";
import type { Loadable } from "../poll";
import { LoadState } from "./page";

interface Props<T> {
  /** What the rows are, in the plural. */
  label: string;
  source: Loadable;
  items: T[];
  columns: string[];
  id: (item: T) => string;
  cells: (item: T) => Child[];
}

const PAGE_SIZE = 100;

/** A table for rows of varying height. On a narrow screen each row becomes a list of labelled values. */
export class Table<T> extends Component<Props<T>, { limit: number }> {
  state = { limit: PAGE_SIZE };

  render() {
    const { label, source, items, columns, id, cells } = this.props;
    const { limit } = this.state;
    return (
      <div>
        <LoadState of={source} />
        {source.ready && !source.error && items.length === 0 && <p class="soft more">No {label} to show.</p>}
        {items.length > 0 && (
          <table class="table" aria-label={label}>
            <thead>
              <tr>{columns.map((title) => <th key={title} scope="col">{title || <span class="unseen">Actions</span>}</th>)}</tr>
            </thead>
            <tbody>
              {items.slice(0, limit).map((item) => (
                <tr key={id(item)}>
                  {cells(item).map((cell, i) => <td key={i} data-label={columns[i]} class={cell || cell === 0 ? "" : "blank"}><div>{cell}</div></td>)}
                </tr>
              ))}
            </tbody>
          </table>
        )}
        {items.length > limit && (
          <p class="more">
            <button type="button" onClick={() => this.setState({ limit: 2 * limit })}>Show more of {items.length.toLocaleString()}</button>
          </p>
        )}
      </div>
    );
  }
}
