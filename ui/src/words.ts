// How things are said.

import { live } from "./live";

export type Condition = "critical" | "degraded" | "warning" | "maintenance" | "passing";
export const CONDITIONS: Condition[] = ["critical", "degraded", "warning", "maintenance", "passing"];
export const BADNESS: Record<Condition, number> = { critical: 4, degraded: 3, warning: 2, maintenance: 1, passing: 0 };

export function plural(number: number, one: string, many = one + "s") {
  return `${number.toLocaleString()} ${number === 1 ? one : many}`;
}

/** How long ago something was, roughly. */
export function ago(ms: number) {
  const seconds = Math.max(0, Math.round((live.now() - ms) / 1000));
  if (seconds < 10) return "now";
  if (seconds < 60) return `${seconds - (seconds % 5)} s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 60) return `${minutes} min`;
  const hours = Math.floor(minutes / 60);
  if (hours < 48) return `${hours} h`;
  return `${Math.floor(hours / 24)} d`;
}

const exactly = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "long" });
export function exact(ms: number) {
  return exactly.format(ms);
}

const calendar = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });
export function day(ms: number) {
  return calendar.format(ms);
}

const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "medium" });
export function timeOfDay(ms: number) {
  return clock.format(ms);
}

/** "1h0m0s" becomes "1h". */
export function shortDuration(text: string) {
  return text.replace(/m0s$/, "m").replace(/h0m$/, "h");
}

export function size(bytes: number) {
  if (bytes < 1024) return plural(bytes, "byte");
  return bytes < 1024 * 1024 ? `${(bytes / 1024).toFixed(1)} KiB` : `${(bytes / 1024 / 1024).toFixed(1)} MiB`;
}

interface CheckLike {
  CheckID: string;
  Status: string;
}
export function conditionOf(check: CheckLike): Condition {
  if (check.Status === "passing") return "passing";
  if (check.CheckID === "_node_maintenance" || check.CheckID.startsWith("_service_maintenance:")) return "maintenance";
  return check.Status === "warning" ? "warning" : "critical";
}

export function worst(conditions: Condition[]): Condition {
  // Who has switched something off on purpose does not want to hear that it fails.
  if (conditions.includes("maintenance")) return "maintenance";
  return conditions.reduce((a, b) => (BADNESS[b] > BADNESS[a] ? b : a), "passing" as Condition);
}
