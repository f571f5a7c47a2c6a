// The small things that pages are made of.

import { h, Component } from "preact";
import type { Child } from "preact";
import type { Tally } from "./health";
import { Icon, Mark, SPOKEN } from "./icons";
import { CONDITIONS, ago, exact, plural } from "./words";

/** How long ago something was; with the exact time on hover. All of them tick together. */
export class When extends Component<{ at?: number; before?: string; after?: string }> {
  private static readonly all = new Set<When>();
  private static timer = 0;

  componentDidMount() {
    When.all.add(this);
    if (!When.timer) When.timer = window.setInterval(() => document.hidden || When.all.forEach((one) => one.setState({})), 5000);
  }
  componentWillUnmount() {
    When.all.delete(this);
    if (When.all.size > 0) return;
    clearInterval(When.timer);
    When.timer = 0;
  }
  render() {
    const { at, before = "", after = "" } = this.props;
    if (!at) return <span class="when" />;
    const since = ago(at);
    return (
      <time class="when" dateTime={new Date(at).toISOString()} title={exact(at)}>
        {since === "now" ? (before || after ? "just now" : since) : before + since + after}
      </time>
    );
  }
}

export function total(tally: Tally) {
  return CONDITIONS.reduce((sum, condition) => sum + (tally[condition] ?? 0), 0);
}

/** How many are in which condition. The worse, the higher: it can be read without colours. */
export function Health({ tally, one }: { tally: Tally; one: string }) {
  const all = total(tally);
  const parts = CONDITIONS.filter((condition) => tally[condition]);
  const spoken = parts.map((condition) => `${tally[condition]} ${SPOKEN[condition]}`).join(", ");
  return (
    <span class="health" title={`${plural(all, one)}: ${spoken || "none"}`}>
      <span class="bar" role="img" aria-label={spoken || "none"}>
        {parts.map((condition) => (
          <span key={condition} class={condition} style={{ flexGrow: String(tally[condition]) }} />
        ))}
      </span>
      <span class="numbers" aria-hidden="true">
        <b>{tally.passing ?? 0}</b>
        <i>/{all}</i>
      </span>
    </span>
  );
}

export class Copy extends Component<{ text: string; what: string }, { done?: boolean }> {
  private timer = 0;
  private readonly copy = async () => {
    try {
      await navigator.clipboard.writeText(this.props.text);
    } catch {
      return say("The browser blocks copying on this page. Select the text instead.");
    }
    this.setState({ done: true });
    clearTimeout(this.timer);
    this.timer = window.setTimeout(() => this.setState({ done: false }), 1500);
  };
  componentWillUnmount() {
    clearTimeout(this.timer);
  }
  render() {
    return (
      <button type="button" class="quiet copy" onClick={this.copy} aria-label={this.state.done ? "Copied" : "Copy " + this.props.what} title="Copy">
        <Icon of={this.state.done ? "done" : "copy"} />
      </button>
    );
  }
}

/** Something to be typed elsewhere. */
export function Command({ title, text }: { title: string; text: string }) {
  return (
    <div class="command">
      <div class="command-head">
        <h3>{title}</h3>
        <Copy text={text} what={title} />
      </div>
      <pre tabIndex={0} aria-label={title}>{text}</pre>
    </div>
  );
}

/** Where there is nothing yet: why, and what to do about it. */
export function Empty({ title, children }: { title: string; children?: Child }) {
  return (
    <div class="empty">
      <h2>{title}</h2>
      {children}
    </div>
  );
}

/** Shown when something takes longer than one notices. */
export function Waiting() {
  return (
    <div class="waiting" role="status">
      Loading…
    </div>
  );
}

/** Shown beside a button while its request is pending. Without a leader, that takes several seconds. */
export function Progress() {
  return <span class="progress" role="status">Waiting for the servers…</span>;
}

export function Problem({ text }: { text: string }) {
  return (
    <p class="problem" role="alert">
      <Mark of="critical" quiet />
      <span>{text}</span>
    </p>
  );
}

export function Words({ title, words }: { title: string; words: string[] }) {
  if (words.length === 0) return null;
  return (
    <div class="words">
      <h3>{title}</h3>
      <ul>
        {words.map((word) => (
          <li key={word}>{word}</li>
        ))}
      </ul>
    </div>
  );
}

/** A question, or anything that is to be dealt with before one goes on. */
export class Dialog extends Component<{ title: string; onClose: () => void; children?: Child }> {
  private element: HTMLDialogElement | null = null;
  private before: Element | null = null;

  componentDidMount() {
    this.before = document.activeElement;
    this.element?.showModal();
    this.element?.querySelector<HTMLElement>("input:enabled, select")?.focus();
  }
  componentWillUnmount() {
    this.element?.close();
    (this.before as HTMLElement | null)?.focus?.();
  }
  render() {
    const close = (event: Event) => {
      event.preventDefault();
      this.props.onClose();
    };
    return (
      <dialog ref={(element: HTMLDialogElement | null) => (this.element = element)} aria-label={this.props.title} onCancel={close} onClose={() => this.element?.isConnected && !this.element.open && this.element.showModal()}>
        <header>
          <h2>{this.props.title}</h2>
          <button class="quiet" aria-label="Close" onClick={this.props.onClose}>
            <Icon of="close" />
          </button>
        </header>
        <div class="dialog-body">{this.props.children}</div>
      </dialog>
    );
  }
}

export interface Action {
  label: string;
  run: () => void;
  keepsNote?: boolean;
}

interface Note {
  number: number;
  text: string;
  actions: Action[];
}

/** What has been done, for some seconds; with the way back, if there is one. */
export class Notes extends Component<object, { notes: Note[] }> {
  static shown: Notes | null = null;
  private static numbers = 0;
  state = { notes: [] as Note[] };

  componentDidMount() {
    Notes.shown = this;
  }
  /** Without `lifetime` (in milliseconds) it stays until it is dismissed. New notes displace only those without actions. */
  add(text: string, actions: Action[], lifetime?: number) {
    const note = { number: ++Notes.numbers, text, actions };
    this.setState(({ notes }) => ({ notes: [...notes.filter((other, at) => other.actions.length > 0 || at >= notes.length - 3), note] }));
    if (lifetime) setTimeout(() => this.drop(note), lifetime);
  }
  private drop(note: Note) {
    this.setState(({ notes }) => ({ notes: notes.filter((other) => other !== note) }));
  }
  render() {
    return (
      <div class="notes" role="status" aria-live="polite">
        {this.state.notes.map((note) => (
          <div class="note" key={note.number}>
            <span>{note.text}</span>
            {note.actions.map((action) => (
              <button
                onClick={() => {
                  action.run();
                  if (!action.keepsNote) this.drop(note);
                }}
              >
                {action.label}
              </button>
            ))}
            <button class="quiet" aria-label="Dismiss" onClick={() => this.drop(note)}>
              <Icon of="close" />
            </button>
          </div>
        ))}
      </div>
    );
  }
}

export function say(text: string, action?: Action) {
  Notes.shown?.add(text, action ? [action] : [], action ? 15_000 : 6_000);
}

/** A note that stays until it is dismissed. */
export function warn(text: string, actions: Action[] = []) {
  Notes.shown?.add(text, actions);
}

/** Does something that the agent may refuse, and says so then. */
export async function attempt(what: () => Promise<void>) {
  try {
    await what();
  } catch (error) {
    say(error instanceof Error ? error.message : String(error));
  }
}
