// Edits a whole API record as JSON, so that no field can be dropped.

import { h, Component } from "preact";
import type { Child } from "preact";
import { call, message, unlessMissing } from "../api";
import { formatJson } from "../json";
import { Problem, Waiting, say } from "../parts";
import { problemOf } from "../value";
import { CodeEditor, Diff } from "./code";
import { FormDialog } from "./form";

interface Stored {
  text: string;
  /** The ModifyIndex; 0 if there is no such record. */
  index: number;
}

interface Props {
  title: string;
  /** Where an existing record is read. A new one starts as `template`. */
  path?: string;
  template?: object;
  writable: boolean;
  /** Each gets the index that the edit is based on, and returns false after a failed check-and-set. */
  save: (text: string, index: number) => Promise<unknown>;
  remove: (index: number) => Promise<unknown>;
  onClose: () => void;
  children?: Child;
}

const GENERATED = ["CreateIndex", "ModifyIndex", "Hash"];
const ABSENT: Stored = { text: "", index: 0 };

// A prepared query is returned as a list of one.
const unwrap = (body: unknown) => (Array.isArray(body) ? body[0] : body) as { ModifyIndex: number };
const editable = (body: unknown) => Object.fromEntries(Object.entries(unwrap(body)).filter(([name]) => !GENERATED.includes(name)));

async function load(path: string): Promise<Stored> {
  const body = await (await call("GET", path)).text();
  return { text: formatJson(body, editable), index: unwrap(JSON.parse(body)).ModifyIndex };
}

export class RecordEditor extends Component<Props, { draft?: string; base?: Stored; theirs?: Stored; error?: string }> {
  componentDidMount() {
    const { path, writable } = this.props;
    if (!path) return;
    load(writable ? path : path + "?stale").then(
      (base) => this.setState({ base }),
      (error) => this.setState({ error: message(error) }),
    );
  }

  private async change(write: (index: number) => Promise<unknown>, done: string) {
    const { path } = this.props;
    const { index } = this.state.base ?? ABSENT;
    const current = (path && (await unlessMissing(load(path)))) || ABSENT;
    if (current.index !== index) {
      this.setState({ theirs: current });
      throw new Error(`Someone else has ${current.index ? "changed" : "deleted"} this record. Nothing was written.`);
    }
    if ((await write(index)) === false) throw new Error(path ? "The record has just changed. Nothing was written." : "A record with this name already exists.");
    say(done);
  }

  private async save(text: string) {
    const problem = problemOf("json", text) ?? (text.trimStart().startsWith("{") ? null : "The definition must be a JSON object.");
    if (problem) throw new Error(problem);
    await this.change((index) => this.props.save(text, index), "Saved");
  }

  render() {
    const { title, path, template, writable, remove, onClose, children } = this.props;
    const { draft, base, theirs, error } = this.state;
    const text = draft ?? base?.text ?? JSON.stringify(template ?? {}, null, 2);
    const loaded = !path || base !== undefined;
    return (
      <FormDialog title={title} onClose={onClose} onSubmit={writable && loaded && (() => this.save(text))} onDelete={writable && base && (() => this.change(remove, "Deleted"))}>
        {draft === undefined && children}
        <div key="editor">
          {error ? <Problem text={error} /> : loaded ? <CodeEditor label="Definition" text={text} readOnly={!writable} onText={(next) => this.setState({ draft: next })} /> : <Waiting />}
        </div>
        {theirs && (
          <div class="conflict">
            <b>Their change</b>
            <Diff before={base?.text ?? ""} after={theirs.text} />
            <div class="buttons start">
              <button type="button" onClick={() => this.setState({ base: theirs, draft: undefined, theirs: undefined })}>Use their version</button>
              <button type="button" onClick={() => this.setState({ base: theirs, draft: text, theirs: undefined })}>Keep my version</button>
            </div>
          </div>
        )}
      </FormDialog>
    );
  }
}
