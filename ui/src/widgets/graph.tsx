// Cards in columns, with edges between neighbouring columns. A card also states its edge in words, which is what
// screen readers and narrow screens get.

import { h } from "preact";
import type { Child } from "preact";

export interface Card {
  id: string;
  head: Child;
  detail?: Child;
  tooltip?: string;
}

export interface Edge {
  from: string;
  to: string;
  /** A CSS class. */
  kind?: string;
}

// The gap between columns, as a share of a column's width.
const GAP = 0.3;

export function Graph({ columns, edges }: { columns: { title: string; cards: Card[] }[]; edges: Edge[] }) {
  const rows = Math.max(1, ...columns.map(({ cards }) => cards.length));
  const width = columns.length * (1 + GAP) - GAP;
  const places = new Map(columns.flatMap(({ cards }, column) => cards.map(({ id }, row) => [id, { x: column * (1 + GAP), y: row + 0.5 }] as const)));
  const targets = new Set(edges.map(({ to }) => to));
  const curve = ({ from, to, kind = "" }: Edge) => {
    const [a, b] = [places.get(from), places.get(to)];
    return a && b && <path class={"edge " + kind} d={`M${a.x + 1} ${a.y}C${b.x - GAP / 2} ${a.y} ${b.x - GAP * 0.7} ${b.y} ${b.x} ${b.y}`} />;
  };
  return (
    <div class="graph" style={{ columnGap: `${(100 * GAP) / width}%`, maxWidth: `${22 * width}rem` }}>
      <svg viewBox={`0 0 ${width} ${rows}`} preserveAspectRatio="none" aria-hidden="true">{edges.map(curve)}</svg>
      {columns.map(({ title, cards }) => (
        <div key={title}>
          <h2>{title}</h2>
          <ul aria-label={title}>
            {cards.length === 0 && <li class="soft none">None</li>}
            {cards.map(({ id, head, detail, tooltip }) => (
              <li key={id} class={targets.has(id) ? "card target" : "card"} title={tooltip}>
                <div class="card-line">{head}</div>
                <div class="card-line soft">{detail}</div>
              </li>
            ))}
          </ul>
        </div>
      ))}
    </div>
  );
}
