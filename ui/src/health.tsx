// The state of a whole service, and the badges that qualify a status.

import { h, Component } from "preact";
import { SPOKEN } from "./icons";
import { live } from "./live";
import type { ServiceRow } from "./rows";
import { BADNESS } from "./words";
import type { Condition } from "./words";

export type Tally = Partial<Record<Condition, number>>;

/** Instances with a warning still receive traffic, so they keep a service from being down. */
export function serviceCondition({ passing, warning, critical, maintenance }: Tally): Condition {
  if (critical) return passing || warning ? "degraded" : "critical";
  return warning ? "warning" : maintenance ? "maintenance" : "passing";
}

/** The share of instances, or of checks, that do not pass. Maintenance is not a failure. */
export function failingShare({ passing = 0, warning = 0, critical = 0, maintenance = 0 }: Tally) {
  return (warning + critical) / (passing + warning + critical + maintenance || 1);
}

export function serviceState(condition: Condition) {
  return condition === "critical" ? "down" : SPOKEN[condition];
}

/** Lists omit a sidecar unless it is in a worse state than its service. */
export function isRedundantSidecar(row: ServiceRow, all: ReadonlyMap<string, ServiceRow>) {
  const service = all.get(row.proxy_for ?? "");
  return service !== undefined && BADNESS[serviceCondition(row)] <= BADNESS[serviceCondition(service)];
}

export function ServiceBadge({ condition }: { condition: Condition }) {
  return condition === "critical" || condition === "degraded" ? <span class={"badge " + condition}>{serviceState(condition)}</span> : null;
}

export const isFlapping = (until = 0) => until > live.now();

/** Removes itself at `until`, because the stream sends nothing when a check settles. */
export class Flapping extends Component<{ until?: number }> {
  private timer = 0;

  componentWillUnmount() {
    clearTimeout(this.timer);
  }

  render() {
    const { until = 0 } = this.props;
    clearTimeout(this.timer);
    if (!isFlapping(until)) return null;
    this.timer = window.setTimeout(() => this.setState({}), until - live.now());
    return <span class="badge warning" title="The status changed at least 5 times in 10 minutes">flapping</span>;
  }
}
