import { h } from "preact";
import type { Condition } from "./words";

/** Each condition has a shape of its own, so that colour is never all that tells them apart. */
const SHAPES: Record<Condition, JSX.Element> = {
  passing: <circle cx="6" cy="6" r="3.25" />,
  warning: <path d="M6 1.1 11.4 10.6H.6z" />,
  critical: <path d="M1.5 1.5h9v9h-9z" />,
  degraded: <path fill-rule="evenodd" d="M1.5 1.5h9v9h-9zM2.7 2.7v6.6l6.6-6.6z" />,
  maintenance: <path d="M2 1.5h3v9H2zM7 1.5h3v9H7z" />,
};

export const SPOKEN: Record<Condition, string> = {
  passing: "passing",
  degraded: "degraded",
  warning: "warning",
  critical: "critical",
  maintenance: "in maintenance",
};

export function Mark({ of, quiet }: { of: Condition; quiet?: boolean }) {
  return (
    <svg class={"mark " + of} viewBox="0 0 12 12" role={quiet ? "presentation" : "img"} aria-hidden={quiet ? "true" : null} aria-label={quiet ? null : SPOKEN[of]}>
      {SHAPES[of]}
    </svg>
  );
}

const LINES: Record<string, string> = {
  overview: "M2 9h3l2-6 3 10 2-4h2",
  services: "M8 1.5 14 5v6l-6 3.5L2 11V5zM2 5l6 3.5L14 5M8 8.5v6",
  cluster: "M6 1.5h4v4H6zM1.5 10.5h4v4h-4zM10.5 10.5h4v4h-4zM7 5.5l-3 5M9 5.5l3 5M5.5 12.5h5",
  nodes: "M2 2.5h12v4.5H2zM2 9.5h12V14H2zM4.5 4.75h.01M4.5 11.75h.01",
  keys: "M6 2.5C3.5 2.5 5 7 2.5 8 5 9 3.5 13.5 6 13.5M10 2.5c2.5 0 1 4.5 3.5 5.5-2.5 1-1 5.5-3.5 5.5",
  sessions: "M3 7h10v7H3zM5 7V5a3 3 0 0 1 6 0v2",
  events: "M9 1.5 3.5 9H8l-1 5.5L12.5 7H8z",
  access: "M8 1.5 13.5 3.5v4c0 3.5-2.5 6-5.5 7-3-1-5.5-3.5-5.5-7v-4zM5.5 8l2 2 3-4",
  intentions: "M1.5 8h9M7.5 5l3 3-3 3M13.5 2.5v11",
  troubleshoot: "M8 1.5a6.5 6.5 0 1 0 0 13 6.5 6.5 0 0 0 0-13zM6 6.3a2 2 0 1 1 2 2v.9M8 11.5h.01",
  config: "M2 4.5h12M2 11.5h12M5.5 2.5v4M10.5 9.5v4",
  peers: "M2 5h11M10.5 2.5 13 5l-2.5 2.5M14 11H3M5.5 8.5 3 11l2.5 2.5",
  login: "M9 2.5h4.5v11H9M2 8h8M7.5 5.5 10 8l-2.5 2.5",
  menu: "M2 4h12M2 8h12M2 12h12",
  search: "M7 2a5 5 0 1 0 0 10A5 5 0 0 0 7 2zM10.7 10.7 14 14",
  copy: "M5.5 5.5h8v8h-8zM10.5 3v-.5h-8v8H3",
  done: "M3 8.5 6.5 12 13 4.5",
  close: "M4 4l8 8M12 4l-8 8",
  folder: "M1.5 3.5h4.5l1.5 2h7v7h-13z",
  key: "M3.5 2h6l3 3v9h-9zM9.5 2v3h3",
  open: "M6 4l4 4-4 4",
  back: "M10 4 6 8l4 4",
  add: "M8 3v10M3 8h10",
};

export function Icon({ of }: { of: string }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={LINES[of]} />
    </svg>
  );
}
