// The versions of one key, with a diff and a rollback.

import { h } from "preact";
import { put, remove } from "../api";
import { say } from "../parts";
import { folderAddress } from "../place";
import { toBytes, toHex, toText, usesCrlf } from "../value";
import { View } from "../view";
import { Diff } from "../widgets/code";
import { Confirm, FormDialog } from "../widgets/form";
import { LoadState } from "../widgets/page";
import { POLICIES, historyPath, policyFor, timeOf } from "./api";
import type { Policy, Version } from "./api";
import { Author } from "./author";

const PAGE_SIZE = 10;

function textOf(version?: Version) {
  const bytes = toBytes(version?.Value ?? null);
  return toText(bytes) ?? toHex(bytes);
}

const lineEnds = ({ Value }: Version) => (usesCrlf(toBytes(Value)) ? "CRLF" : "LF");

function change(from: Version | undefined, to: Version) {
  const replaces = from && !from.Deleted && !to.Deleted;
  return [
    replaces && from.Flags !== to.Flags && <p class="soft">Flags: {from.Flags} → {to.Flags}</p>,
    replaces && lineEnds(from) !== lineEnds(to) && <p class="soft">Line ends: {lineEnds(from)} → {lineEnds(to)}</p>,
    textOf(from) !== textOf(to) && <Diff before={textOf(from)} after={textOf(to)} />,
  ];
}

interface State {
  limit?: number;
  /** Fixed when the dialog opens, so that the rollback replaces only the value that its diff shows. */
  rollback?: { current: Version; target: Version };
}

export class KeyHistory extends View<{ name: string }, State> {
  private dialog({ current, target }: NonNullable<State["rollback"]>) {
    const submit = async () => {
      await put(`${historyPath("rollback", this.props.name)}?to=${target.Index}&cas=${current.Index}`);
      say(`Rolled back to index ${target.Index}`);
    };
    return (
      <FormDialog key="rollback" title={`Roll back to index ${target.Index}?`} verb="Roll back" onSubmit={submit} onClose={() => this.setState({ rollback: undefined })}>
        <p>This change is applied to <code>{this.props.name}</code> as a new version:</p>
        {change(current, target)}
      </FormDialog>
    );
  }

  private versions() {
    const { name } = this.props;
    const { limit = PAGE_SIZE, rollback } = this.state;
    const polled = this.read<Version[]>(historyPath("versions", name) + "?stale");
    // The oldest version may only record that the key did not exist yet.
    const versions = (polled.value ?? []).filter((version, i, all) => !version.Deleted || version.Author || i < all.length - 1);
    const writable = this.can("key", "write", name);
    const item = (version: Version, i: number) => (
      <li key={version.Index}>
        <div class="tools">
          <b>Index {version.Index}</b>
          <span class="soft">{timeOf(version)}</span>
          {i === 0 && <span class="badge">current</span>}
          {version.Deleted && <span class="badge critical">deleted</span>}
          <span class="gap" />
          {writable && i > 0 && !version.Deleted && <button onClick={() => this.setState({ rollback: { current: versions[0], target: version } })}>Roll back to this</button>}
        </div>
        {version.Author && <p class="soft">{version.Deleted ? "Deleted" : "Written"} by <Author id={version.Author} subject={version.Subject} /></p>}
        {change(versions[i + 1], version)}
      </li>
    );
    return [
      <LoadState of={polled} />,
      <ol class="versions">{versions.slice(0, limit).map(item)}</ol>,
      polled.ready && versions.length < 2 && <p class="soft more">No earlier versions.</p>,
      <div class="buttons start" key="buttons">
        {versions.length > limit && <button onClick={() => this.setState({ limit: 2 * limit })}>Show older versions</button>}
        {writable && versions.length > 1 && (
          <Confirm label="Purge history" action={() => remove(historyPath("versions", name))}>All earlier versions of <code>{name}</code> are deleted permanently. The current value stays.</Confirm>
        )}
      </div>,
      rollback && this.dialog(rollback),
    ];
  }

  render() {
    const { name } = this.props;
    const policies = this.read<Policy[]>(POLICIES);
    // A token may be able to read the key but not the policy's prefix.
    if (policyFor(name, policies.value) || policies.filtered) return <div>{this.versions()}</div>;
    return (
      <div>
        <LoadState of={policies} />
        {policies.ready && <p class="soft">History is off for this key. It is enabled per <a href={folderAddress(name.slice(0, name.lastIndexOf("/") + 1))}>folder</a>.</p>}
      </div>
    );
  }
}
