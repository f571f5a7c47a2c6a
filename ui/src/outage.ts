// Finds out whether the data on the page is current.

import { Refusal, call, message } from "./api";
import { live } from "./live";
import { refreshAll } from "./poll";

export interface Outage {
  cause: "agent" | "timeout" | "servers" | "leader" | "token";
  detail?: string;
  /** When the data was last known to be current, by the agent's clock. */
  asOf?: number;
}

const MAX_LAG_MS = 10_000;

let asOf: number | undefined;
let current = false;

/** Any stale read reports the leader's state in its headers. This one is small and needs no permission. */
export async function probe(signal: AbortSignal): Promise<{ value: Outage | null }> {
  const sentAt = live.now();
  try {
    const response = await call("GET", "catalog/node/-?stale", undefined, { signal });
    await response.text();
    const lag = Math.max(Number(response.headers.get("X-Consul-LastContact")), 1000 * Number(response.headers.get("Age")));
    const wasCurrent = current;
    current = response.headers.get("X-Consul-KnownLeader") === "true" && lag < MAX_LAG_MS;
    if (current && !wasCurrent && asOf) refreshAll();
    // A restarted server counts from its own start, which must not make the data look newer.
    if (current || wasCurrent || !asOf) asOf = sentAt - lag;
    return { value: current ? null : { cause: "leader", asOf } };
  } catch (error) {
    if (signal.aborted && signal.reason !== "timeout") throw error; // replaced by a newer probe
    current = false;
    const status = error instanceof Refusal ? error.status : 0;
    const cause = status === 403 ? "token" : status !== 0 ? "servers" : signal.aborted ? "timeout" : "agent";
    return { value: { cause, asOf, detail: status === 0 ? undefined : message(error) } };
  }
}

/** Combines the last probe with the state of the update stream. */
export function currentOutage(probed?: Outage | null): Outage | null {
  if (live.link !== "lost") return probed ?? null;
  return { cause: "agent", detail: live.refusal, asOf: probed?.asOf ?? live.heardAt + live.clockAhead };
}
