// Rolls a whole folder back, after a dry run has shown which keys change.

import { h, Component } from "preact";
import { message, put } from "../api";
import { Problem, Waiting, Words, say } from "../parts";
import { Checkbox, FormDialog, Select } from "../widgets/form";
import { plural } from "../words";
import { historyPath, timeOf } from "./api";
import type { Rollback, Version } from "./api";

const MAX_POINTS = 100;
const MAX_KEYS_SHOWN = 20;

interface Choice {
  /** The index of the first change to undo. */
  before: number;
  partial: boolean;
}

function affected(verb: string, keys: string[]) {
  return <Words title={`${plural(keys.length, "key")} to ${verb}`} words={keys.length > MAX_KEYS_SHOWN ? [...keys.slice(0, MAX_KEYS_SHOWN), "…"] : keys} />;
}

/** `changes` holds the latest change of each key, newest first. */
export class FolderRollback extends Component<{ folder: string; changes: Version[]; onClose: () => void }, { choice?: Choice; plan?: Rollback; error?: string }> {
  componentDidMount() {
    this.preview({ before: this.props.changes[0].Index, partial: false });
  }

  private request({ before, partial }: Choice, parameter: string) {
    return put<Rollback>(`${historyPath("rollback", this.props.folder)}?recurse&to=${before - 1}${partial ? "&partial" : ""}&${parameter}`);
  }

  private async preview(choice: Choice) {
    this.setState({ choice, plan: undefined, error: "" });
    const result = await this.request(choice, "dry-run").then((plan) => ({ plan }), (error) => ({ error: message(error) }));
    if (this.state.choice === choice) this.setState(result);
  }

  private async apply(choice: Choice, plan: Rollback) {
    try {
      await this.request(choice, "cas=" + plan.Index);
      say("Folder rolled back");
    } catch (error) {
      await this.preview(choice);
      throw error;
    }
  }

  render() {
    const { folder, changes, onClose } = this.props;
    const { choice, plan, error } = this.state;
    const points = [...new Map(changes.map((change) => [String(change.Index), `Index ${change.Index}, ${timeOf(change)}`]))].slice(0, MAX_POINTS);
    return (
      <FormDialog title={`Roll back ${folder || "all keys"}`} verb="Roll back" onClose={onClose} onSubmit={choice && plan && (() => this.apply(choice, plan))}>
        {choice && <Select label="To the state before" value={String(choice.before)} options={points} onText={(index) => this.preview({ ...choice, before: Number(index) })} />}
        {choice && <Checkbox label="Skip keys whose history is too short" checked={choice.partial} onToggle={(partial) => this.preview({ ...choice, partial })} />}
        <div>{error ? <Problem text={error} /> : plan ? [affected("restore", plan.Set ?? []), affected("delete", plan.Deleted ?? [])] : <Waiting />}</div>
      </FormDialog>
    );
  }
}
