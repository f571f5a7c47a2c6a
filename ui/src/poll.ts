// Periodic reads of what the update stream does not carry. Components that use the same key share one request.

import { Refusal, afterWrite, message } from "./api";

/** What a stream feed and a polled value have in common. */
export interface Loadable {
  readonly ready: boolean;
  readonly error: string | null;
  /** ACLs hide part of the result. */
  readonly filtered: boolean;
}

export interface Polled<T> extends Loadable {
  /** The last successful result. */
  readonly value?: T;
}

export type Load<T> = (signal: AbortSignal) => Promise<{ value: T; filtered?: boolean }>;

const TICK_MS = 2000;
const MAX_BYTES_PER_MS = 100; // large results are read less often
const TIMEOUT_MS = 10_000;
/** For values that rarely change, and after a request was denied. */
export const SLOW_MS = 30_000;

const pollers = new Map<string, Poller>();

class Poller implements Polled<unknown> {
  value?: unknown;
  ready = false;
  error: string | null = null;
  filtered = false;
  due = 0;
  request: AbortController | null = null;
  readonly listeners = new Set<() => void>();
  private published = "";

  constructor(
    private readonly load: Load<unknown>,
    private readonly intervalMs: number,
  ) {}

  /** Replaces a request in flight, whose result may predate a write. */
  async refresh() {
    this.request?.abort();
    const request = (this.request = new AbortController());
    const timer = setTimeout(() => request.abort("timeout"), TIMEOUT_MS);
    const update = await this.load(request.signal).then(
      ({ value, filtered = false }) => ({ value, filtered, ready: true, error: null, due: Date.now() + this.intervalMs }),
      (error) => ({ error: message(error), due: error instanceof Refusal && error.status === 403 ? Date.now() + SLOW_MS : 0 }),
    );
    clearTimeout(timer);
    if (this.request !== request) return;
    Object.assign(this, update, { request: null });
    const state = JSON.stringify([this.value, this.error, this.filtered]);
    this.due += state.length / MAX_BYTES_PER_MS;
    if (state === this.published) return;
    this.published = state;
    this.listeners.forEach((listener) => listener());
  }
}

export function startPolling<T>(key: string, load: Load<T>, intervalMs: number, changed: () => void): Polled<T> {
  let poller = pollers.get(key);
  if (!poller) {
    pollers.set(key, (poller = new Poller(load, intervalMs)));
    poller.refresh();
  }
  poller.listeners.add(changed);
  return poller as Polled<T>;
}

export function stopPolling(key: string, changed: () => void) {
  const poller = pollers.get(key);
  if (!poller?.listeners.delete(changed) || poller.listeners.size > 0) return;
  poller.request?.abort();
  pollers.delete(key);
}

function tick() {
  if (document.hidden) return;
  for (const poller of pollers.values()) {
    if (!poller.request && poller.due <= Date.now()) poller.refresh();
  }
}

setInterval(tick, TICK_MS);
document.addEventListener("visibilitychange", tick);

let pending = 0;

/** Reads everything again. The delay merges the writes of a batch. */
export function refreshAll() {
  clearTimeout(pending);
  pending = window.setTimeout(() => pollers.forEach((poller) => poller.refresh()), 100);
}

afterWrite.add(refreshAll);
