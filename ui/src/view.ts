import { Component } from "preact";
import { read } from "./api";
import { live } from "./live";
import type { Feed } from "./live";
import { currentOutage, probe } from "./outage";
import { aclEnabled, authorize } from "./permissions";
import type { Permission } from "./permissions";
import { isLocal } from "./place";
import { SLOW_MS, startPolling, stopPolling } from "./poll";
import type { Load, Polled } from "./poll";

/** A component that looks at live things: render() says at which, and is called again when one changes. */
export abstract class View<P = {}, S = {}> extends Component<P, S> {
  private readonly held = new Map<string, { source: unknown; release: () => void }>();
  private readonly used = new Set<string>();
  private readonly changed = () => this.setState({});

  private use<T>(key: string, hold: () => T, release: () => void): T {
    this.used.add(key);
    if (!this.held.has(key)) this.held.set(key, { source: hold(), release });
    return this.held.get(key)!.source as T;
  }

  /** A topic of the update stream. Like the methods below, to be called in render(). */
  protected see<T>(topic: string, argument = ""): Feed<T> {
    return this.use(`see ${topic} ${argument}`, () => live.hold(topic, argument, this.changed) as Feed<T>, () => live.release(topic, argument, this.changed));
  }

  protected poll<T>(key: string, load: Load<T>, intervalMs = 0): Polled<T> {
    return this.use("poll " + key, () => startPolling(key, load, intervalMs, this.changed), () => stopPolling(key, this.changed));
  }

  /** Polls a path of the HTTP API. */
  protected read<T>(path: string, intervalMs = 0): Polled<T> {
    return this.poll("GET " + path, (signal) => read<T>(path, signal), intervalMs);
  }

  protected permission(...permission: Permission): Partial<Polled<boolean>> {
    return aclEnabled ? this.poll(JSON.stringify(permission), () => authorize(permission), SLOW_MS) : { value: true };
  }

  /** False until confirmed. A token that only another datacenter knows cannot be checked, and is offered everything there. */
  protected can(...permission: Permission) {
    const { value, error } = this.permission(...permission);
    return value ?? (Boolean(error) && !isLocal);
  }

  /** Null while the data is current; undefined until that is known. */
  protected outage() {
    const { value } = this.poll("outage", probe);
    return currentOutage(value) ?? value;
  }

  /** Lets go of what the latest render() did not look at. */
  private settle() {
    for (const [key, { release }] of [...this.held]) {
      if (this.used.has(key)) continue;
      this.held.delete(key);
      release();
    }
    this.used.clear();
  }

  componentDidMount() {
    this.settle();
  }
  componentDidUpdate(_props: P, _state: S) {
    this.settle();
  }
  componentWillUnmount() {
    this.used.clear();
    this.settle();
  }
}
