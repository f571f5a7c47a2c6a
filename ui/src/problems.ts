// What the overview reports: failing services and nodes, worst first, and a one-line summary of them.

import { failingShare, isFlapping, serviceCondition } from "./health";
import type { ServiceRow } from "./rows";
import { total } from "./parts";
import { to } from "./place";
import { BADNESS, plural } from "./words";
import type { Condition } from "./words";

export interface FailingCheck {
  node: string;
  name: string;
  service?: string;
  condition: Condition;
  output: string;
  since?: number;
}

export interface Issue {
  kind: "server" | "node" | "service";
  name: string;
  href: string;
  condition: Condition;
  summary: string;
  output?: string;
  since?: number;
  flappingUntil?: number;
  /** Of a service: how much of it fails, plus 1 while protection is active. */
  severity?: number;
  /** Of a service: the failing nodes that it is listed under, instead of in a row of its own. */
  foldedUnder?: string[];
}

const KINDS = ["server", "node", "service"]; // causes before their effects

/** A service that has lost this much keeps its own row, whatever the cause. */
const SEVERE = 0.5;

export function findIssues(services: ReadonlyMap<string, ServiceRow>, checks: FailingCheck[], failedServers: string[], isProtected: (service: string) => boolean): Issue[] {
  const ofService = new Map<string, FailingCheck>();
  const ofNode = new Map<string, FailingCheck>();
  for (const check of checks.sort((a, b) => BADNESS[a.condition] - BADNESS[b.condition])) {
    if (check.service) ofService.set(check.service, check);
    else if (!failedServers.includes(check.node)) ofNode.set(check.node, check);
  }
  const issues = failedServers.map((name): Issue => ({ kind: "server", name, href: to("cluster"), condition: "critical", summary: "server is not responding" }));
  for (const [name, check] of ofNode) {
    issues.push({ kind: "node", name, href: to("nodes", name), condition: check.condition, summary: "node", output: `${check.name}: ${check.output}`, since: check.since });
  }
  for (const [name, row] of services) {
    const condition = serviceCondition(row);
    if (condition === "passing" && !isFlapping(row.flapping_until)) continue;
    const check = ofService.get(name);
    const summary = `${row.passing ?? 0} of ${plural(total(row), "instance")} passing`;
    const nodes = row.failing_nodes ?? [];
    const output = check ? `${check.name} on ${check.node}: ${check.output}` : condition === "passing" ? "" : `Caused by a node check${nodes.length ? " on " + nodes.join(", ") : ""}`;
    const severity = failingShare(row) + Number(isProtected(name));
    const folds = !check && severity < SEVERE && Boolean(row.passing) && nodes.length > 0 && nodes.every((node) => ofNode.has(node) || failedServers.includes(node));
    issues.push({ kind: "service", name, href: to("services", name), condition, summary, output, since: row.since, flappingUntil: row.flapping_until, severity, foldedUnder: folds ? nodes : undefined });
  }
  return issues.sort(
    (a, b) => BADNESS[b.condition] - BADNESS[a.condition] || KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind) || (b.severity ?? 0) - (a.severity ?? 0) || (b.since ?? 0) - (a.since ?? 0) || (a.name < b.name ? -1 : 1),
  );
}

const STATES: Record<Condition, string> = { critical: "down", degraded: "degraded", warning: "with warnings", maintenance: "in maintenance", passing: "flapping" };
const MAX_HEADLINE_PARTS = 3;

/** For example "1 node critical, 2 services degraded". */
export function summarize(issues: Issue[]) {
  const groups: { first: Issue; count: number }[] = [];
  for (const issue of issues) {
    const last = groups[groups.length - 1];
    if (last?.first.kind === issue.kind && last.first.condition === issue.condition) ++last.count;
    else groups.push({ first: issue, count: 1 });
  }
  const state = ({ kind, condition }: Issue) => (kind === "node" && condition === "critical" ? condition : STATES[condition]);
  return groups.slice(0, MAX_HEADLINE_PARTS).map(({ first, count }) => `${plural(count, first.kind)} ${state(first)}`).join(", ");
}
