// The history of a folder: its policy, and its changed and deleted keys.

import { h, Component } from "preact";
import { put, remove } from "../api";
import { folderAddress, keyAddress } from "../place";
import { View } from "../view";
import { Checkbox, Confirm, DialogButton, Field, FormDialog } from "../widgets/form";
import { LoadState } from "../widgets/page";
import { Table } from "../widgets/table";
import { plural, shortDuration, size } from "../words";
import { POLICIES, historyPath, policyFor, timeOf } from "./api";
import type { Policy, Version } from "./api";
import { Author } from "./author";
import { FolderRollback } from "./folder_rollback";

const MIB = 1024 * 1024;

function positive(name: string, text: string, unit = 1) {
  if (text.trim() === "") return undefined;
  if (!(Number(text) > 0 && Number.isFinite(Number(text)))) throw new Error(`${name} must be a positive number.`);
  return Math.ceil(Number(text) * unit);
}

class PolicyEditor extends Component<{ prefix: string; policy?: Policy; onClose: () => void }, { versions?: string; age?: string; mib?: string }> {
  render() {
    const { prefix, policy, onClose } = this.props;
    const stored = policy && { versions: String(policy.MaxVersions), age: shortDuration(policy.MaxAge), mib: String(policy.MaxBytes / MIB) };
    const { versions = "", age = "", mib = "" } = { ...stored, ...this.state };
    const save = async () => {
      const limits = { MaxVersions: positive("Versions per key", versions), MaxAge: age.trim() || undefined, MaxBytes: positive("Total size", mib, MIB) };
      await put(historyPath("policy", prefix), JSON.stringify(limits));
    };
    return (
      <FormDialog title={`History of ${prefix || "all keys"}`} onSubmit={save} onClose={onClose}>
        <p>Anyone who can read a key can read its earlier values, including replaced secrets. Versions beyond these limits are deleted.</p>
        <div class="fields">
          <Field label="Versions per key" placeholder="10" value={versions} onText={(text) => this.setState({ versions: text })} />
          <Field label="Maximum age" placeholder="720h" value={age} onText={(text) => this.setState({ age: text })} />
          <Field label="Total size (MiB)" placeholder="64" value={mib} onText={(text) => this.setState({ mib: text })} />
        </div>
      </FormDialog>
    );
  }
}

export class FolderHistory extends View<{ folder: string }, { deletedOnly?: boolean }> {
  private policyButtons(prefix: string, policy?: Policy) {
    if (!this.can("key", "write-prefix", prefix)) return null;
    return [
      <DialogButton key={"edit " + prefix} label={policy ? "Edit limits" : "Enable history"} dialog={(close) => <PolicyEditor prefix={prefix} policy={policy} onClose={close} />} />,
      policy && <Confirm key={"disable " + prefix} label="Disable history" action={() => remove(historyPath("policy", prefix))}>All earlier versions and deleted keys under <code>{prefix || "/"}</code> are deleted permanently.</Confirm>,
    ];
  }

  private enabled(policy: Policy) {
    const { folder } = this.props;
    const { deletedOnly } = this.state;
    const path = historyPath("versions", folder) + "?recurse";
    const polled = this.read<Version[]>(path + "&keys&stale");
    const changes = [...(polled.value ?? [])].sort((a, b) => b.Index - a.Index);
    const hasAuthors = changes.some(({ Author }) => Author);
    return (
      <div key="enabled" class="stack">
        <p class="soft more">
          On for <code>{policy.Prefix || "all keys"}</code>: up to {plural(policy.MaxVersions, "version")} per key for {shortDuration(policy.MaxAge)}. Uses {size(policy.Bytes)} of {size(policy.MaxBytes)}.
        </p>
        <div class="tools">
          {changes.length > 0 && this.can("key", "write-prefix", folder) && [
            <DialogButton key="rollback" label="Roll back folder" dialog={(close) => <FolderRollback folder={folder} policy={policy} changes={changes} onClose={close} />} />,
            <Confirm key="purge" label="Purge history" action={() => remove(path)}>All earlier versions and deleted keys under <code>{folder || "/"}</code> are deleted permanently. Current values stay.</Confirm>,
          ]}
          {this.policyButtons(policy.Prefix, policy)}
        </div>
        <Checkbox label="Deleted keys only" checked={deletedOnly} onToggle={(on) => this.setState({ deletedOnly: on })} />
        <Table
          label="changed keys"
          source={polled}
          items={changes.filter(({ Deleted }) => Deleted || !deletedOnly)}
          id={({ Key }) => Key}
          columns={["Key", "Last change", ...(hasAuthors ? ["By"] : []), "Index"]}
          cells={(one) => [
            [<a href={keyAddress(one.Key) + "?history"}>{one.Key}</a>, " ", one.Deleted && <span class="badge critical">deleted</span>],
            timeOf(one),
            ...(hasAuthors ? [one.Author ? <Author id={one.Author} subject={one.Subject} /> : <span class="soft">unknown</span>] : []),
            one.Index,
          ]}
        />
      </div>
    );
  }

  /** Prefixes cannot overlap, so a folder with policies below it only links to them. */
  private disabled(policies: Policy[]) {
    const { folder } = this.props;
    const below = policies.filter(({ Prefix }) => Prefix.startsWith(folder));
    return (
      <div key="disabled" class="stack">
        <p class="soft more">{below.length > 0 ? "Earlier values and deleted keys are kept under:" : "Off. Earlier values and deleted keys are not kept."}</p>
        <div class="tools">
          {below.map(({ Prefix }) => <a class="button" href={`${folderAddress(Prefix)}${Prefix.endsWith("/") ? "" : "?prefix"}`}>{Prefix}</a>)}
          {below.length === 0 && this.policyButtons(folder)}
        </div>
      </div>
    );
  }

  render() {
    const policies = this.read<Policy[]>(POLICIES);
    const policy = policyFor(this.props.folder, policies.value);
    const hidden = !policy && policies.filtered && !policies.value?.some(({ Prefix }) => Prefix.startsWith(this.props.folder));
    return (
      <div>
        <h2 class="section">History</h2>
        {!policy && <LoadState of={policies} />}
        {policy ? this.enabled(policy) : hidden ? this.policyButtons(this.props.folder) : policies.value && this.disabled(policies.value)}
      </div>
    );
  }
}
