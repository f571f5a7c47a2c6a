// Who one is and what one may do; tokens, policies and roles for who may see them.

import { h, Component } from "preact";
import { get, loggedIn, put, remove } from "../api";
import { live } from "../live";
import { LoginForm } from "../login";
import { Command, Copy, Dialog, Empty, Problem, Progress, Waiting, Words, attempt, say } from "../parts";
import { aclEnabled, authorize } from "../permissions";
import type { Permission } from "../permissions";
import { View } from "../view";
import { splitList } from "../widgets/form";
import { NamePicker } from "../widgets/name_picker";
import { Facts } from "../widgets/page";
import { day, exact, plural } from "../words";

/** A token, a policy or a role. What is not named here goes back to the agent as it came. */
interface Grant {
  ID?: string;
  AccessorID?: string;
  SecretID?: string;
  Name?: string;
  Description?: string;
  Rules?: string;
  Policies?: { Name: string }[];
  Roles?: { Name: string }[];
  ServiceIdentities?: { ServiceName: string }[];
  NodeIdentities?: { NodeName: string; Datacenter: string }[];
  Datacenters?: string[];
  Local?: boolean;
  AuthMethod?: string;
  CreateTime?: string;
  ExpirationTTL?: string;
  ExpirationTime?: string;
  ModifyIndex?: number;
}

interface ListField {
  label: string;
  hint?: string;
  show: (grant: Grant) => string[] | undefined;
  parse: (word: string, grant: Grant) => unknown;
}

const LISTS: Record<ListName, ListField> = {
  Policies: { label: "Policies", show: (grant) => grant.Policies?.map(({ Name }) => Name), parse: (Name) => ({ Name }) },
  Roles: { label: "Roles", show: (grant) => grant.Roles?.map(({ Name }) => Name), parse: (Name) => ({ Name }) },
  ServiceIdentities: {
    label: "Service identities",
    show: (grant) => grant.ServiceIdentities?.map(({ ServiceName }) => ServiceName),
    // An existing identity keeps its datacenters.
    parse: (ServiceName, grant) => grant.ServiceIdentities?.find((old) => old.ServiceName === ServiceName) ?? { ServiceName },
  },
  NodeIdentities: {
    label: "Node identities",
    hint: "node:datacenter, separated by commas",
    show: (grant) => grant.NodeIdentities?.map(({ NodeName, Datacenter }) => `${NodeName}:${Datacenter}`),
    parse: (word) => ({ NodeName: word.split(":")[0], Datacenter: word.split(":")[1] }),
  },
  Datacenters: { label: "Datacenters", hint: "All datacenters", show: (grant) => grant.Datacenters, parse: (word) => word },
};

type ListName = "Policies" | "Roles" | "ServiceIdentities" | "NodeIdentities" | "Datacenters";
type Field = "Name" | "Description" | "Rules" | ListName;
interface Kind {
  one: string;
  title: string;
  fields: Field[];
}
const KINDS: Kind[] = [
  { one: "token", title: "Tokens", fields: ["Description", "Policies", "Roles", "ServiceIdentities", "NodeIdentities"] },
  { one: "policy", title: "Policies", fields: ["Name", "Description", "Rules", "Datacenters"] },
  { one: "role", title: "Roles", fields: ["Name", "Description", "Policies", "ServiceIdentities", "NodeIdentities"] },
];
const RESOURCES = ["service", "node", "key", "session", "event", "query", "agent", "intention", "mesh", "peering", "operator", "acl"];
const MOST_SHOWN = 100;

const idOf = (grant: Grant) => grant.AccessorID ?? grant.ID ?? "";
const nameOf = (grant: Grant) => grant.Name || grant.Description || idOf(grant);
const isLinks = (field: Field): field is ListName => field in LISTS;

function carried({ Policies = [], Roles = [], ServiceIdentities = [], NodeIdentities = [] }: Grant) {
  return [
    ...Policies.map(({ Name }) => "policy " + Name),
    ...Roles.map(({ Name }) => "role " + Name),
    ...ServiceIdentities.map(({ ServiceName }) => "service " + ServiceName),
    ...NodeIdentities.map(({ NodeName }) => "node " + NodeName),
  ];
}

function lifetime({ CreateTime, ExpirationTime }: Grant) {
  const time = (text: string) => <time dateTime={text} title={exact(Date.parse(text))}>{day(Date.parse(text))}</time>;
  const expiry = ExpirationTime ? [Date.parse(ExpirationTime) < live.now() ? "expired " : "expires ", time(ExpirationTime)] : "never expires";
  return CreateTime && <div class="lifetime soft">Created {time(CreateTime)}, {expiry}</div>;
}

/** What a form says; it goes nowhere by itself, least of all into the address. */
function submitted(event: Event) {
  event.preventDefault();
  const data = new FormData(event.target as HTMLFormElement);
  return (name: string) => String(data.get(name) ?? "");
}

class Editor extends View<{ kind: Kind; grant: Grant; writable: boolean; onClose: () => void }, { error?: string; secret?: string; deleting?: boolean; saving?: boolean }> {
  // Preact reuses the elements of a closed editor, and with them what was typed.
  private readonly formKey = Math.random();

  private path() {
    return ["acl", this.props.kind.one, idOf(this.props.grant)].filter(Boolean).join("/");
  }
  private readonly failed = (error: Error) => this.setState({ error: error.message });

  private async save(value: (name: string) => string) {
    const { kind, grant, onClose } = this.props;
    // The API has no check-and-set for these: this leaves a moment in the place of minutes.
    if (idOf(grant) && (await get<Grant>(this.path())).ModifyIndex !== grant.ModifyIndex) throw new Error("Someone else has changed it. Open it again.");
    const changed = { ...grant };
    for (const field of kind.fields) {
      if (isLinks(field)) Object.assign(changed, { [field]: [...new Set(splitList(value(field)))].map((word) => LISTS[field].parse(word, grant)) });
      else changed[field] = value(field);
    }
    if (value("Local")) changed.Local = true;
    if (value("ExpirationTTL")) changed.ExpirationTTL = value("ExpirationTTL");
    const saved = await put<Grant>(this.path(), JSON.stringify(changed));
    say(`${nameOf(saved)} saved`);
    if (saved.SecretID && !idOf(grant)) this.setState({ secret: saved.SecretID });
    else onClose();
  }

  private readonly submit = async (event: Event) => {
    const value = submitted(event);
    if (this.state.saving) return;
    this.setState({ saving: true, error: "" });
    await this.save(value).catch(this.failed);
    this.setState({ saving: false });
  };

  private field(field: Field) {
    const { grant, writable } = this.props;
    const list = isLinks(field) ? LISTS[field] : null;
    if (field === "Policies" || field === "Roles") {
      const known = [...this.see<Grant>(field.toLowerCase()).rows.values()].map(nameOf);
      return <NamePicker key={field} label={field} name={field} initial={LISTS[field].show(grant) ?? []} known={known} readOnly={!writable} />;
    }
    const text = (list ? list.show(grant)?.join(", ") : grant[field]) ?? "";
    return (
      <label key={field}>
        {list?.label ?? field}
        {field === "Rules" ? (
          <textarea name={field} rows={8} readOnly={!writable} defaultValue={text} placeholder={'service_prefix "" { policy = "read" }'} />
        ) : (
          <input name={field} readOnly={!writable} defaultValue={text} placeholder={list ? list.hint ?? "Names, separated by commas" : ""} autocomplete="off" />
        )}
      </label>
    );
  }

  render() {
    const { kind, grant, writable, onClose } = this.props;
    const { error, secret, deleting, saving } = this.state;
    const clone = () => put<Grant>(this.path() + "/clone", "{}").then(({ SecretID }) => this.setState({ secret: SecretID }), this.failed);
    const erase = () => (deleting ? remove(this.path()).then(onClose, this.failed) : this.setState({ deleting: true }));
    return (
      <Dialog title={nameOf(grant) || "New " + kind.one} onClose={onClose}>
        {secret ? (
          <Command title="Secret ID of the new token" text={secret} />
        ) : (
          <form key={this.formKey} onSubmit={this.submit}>
            {kind.fields.map((field) => this.field(field))}
            {kind.one === "token" && !idOf(grant) && [
              <label>Expires after<input name="ExpirationTTL" placeholder="Never, or a duration such as 8h" /></label>,
              <label class="checkbox"><input name="Local" type="checkbox" /> Valid in this datacenter only</label>,
            ]}
            {grant.AccessorID && (
              <Facts facts={{ "Accessor ID": <code>{grant.AccessorID}</code>, "Secret ID": writable && <Copy text={grant.SecretID ?? ""} what="the secret ID" />, Scope: grant.Local ? "local" : "global", "Auth method": grant.AuthMethod, Created: grant.CreateTime && exact(Date.parse(grant.CreateTime)), Expires: grant.ExpirationTime && exact(Date.parse(grant.ExpirationTime)) }} />
            )}
            {error && <Problem text={error} />}
            <div class="buttons" hidden={!writable}>
              {saving && <Progress key="progress" />}
              {grant.AccessorID && <button type="button" onClick={clone}>Clone</button>}
              {idOf(grant) && <button type="button" class="danger" onClick={erase}>{deleting ? "Confirm delete" : "Delete"}</button>}
              <button class="primary" disabled={saving}>Save</button>
            </div>
          </form>
        )}
      </Dialog>
    );
  }
}

class Grants extends View<{ kind: Kind; search: string }, { open?: Grant }> {
  render() {
    const { kind, search } = this.props;
    const all = [...this.see<Grant>(kind.title.toLowerCase()).rows.values()];
    const grants = all.filter((grant) => [nameOf(grant), idOf(grant), ...carried(grant)].join(" ").toLowerCase().includes(search));
    grants.sort((a, b) => nameOf(a).localeCompare(nameOf(b)));
    const writable = this.can("acl", "write");
    const verb = writable ? "Edit" : "View";
    const edit = (grant: Grant) => attempt(async () => this.setState({ open: await get<Grant>(`acl/${kind.one}/${idOf(grant)}`) }));
    return (
      <section>
        <header class="session-head">
          <h2>{kind.title}</h2>
          <span class="gap" />
          {writable && <button onClick={() => this.setState({ open: {} })}>New {kind.one}</button>}
        </header>
        <ul class="sessions">
          {grants.slice(0, MOST_SHOWN).map((grant) => (
            <li key={idOf(grant)} class="session-head">
              <div class="grant">
                <div class="session-head">
                  <b class="cut">{nameOf(grant)}</b>
                  <span class="soft cut">{carried(grant).join(", ")}</span>
                </div>
                {lifetime(grant)}
              </div>
              <button class="quiet" aria-label={`${verb} ${nameOf(grant)}`} onClick={() => edit(grant)}>{verb}</button>
            </li>
          ))}
        </ul>
        {grants.length > MOST_SHOWN && <p class="soft">{plural(grants.length - MOST_SHOWN, "other")}: search for them.</p>}
        {this.state.open && <Editor kind={kind} grant={this.state.open} writable={writable} onClose={() => this.setState({ open: undefined })} />}
      </section>
    );
  }
}

class Rights extends Component<{}, { token?: Grant; allowed?: string[] }> {
  private asked = "";

  private async ask(name: string) {
    this.asked = name;
    const questions = RESOURCES.flatMap((resource): Permission[] => [[resource, "read", name], [resource, "write", name]]);
    const answers = await Promise.all(questions.map(authorize));
    if (this.asked === name) this.setState({ allowed: questions.filter((_, i) => answers[i].value).map(([resource, access]) => `${resource}:${access}`) });
  }
  componentDidMount() {
    attempt(async () => {
      this.setState({ token: await get<Grant>("acl/token/self?stale") });
      await this.ask("");
    });
  }
  render() {
    const { token, allowed = [] } = this.state;
    if (!token) return null;
    return (
      <section>
        <h2>Logged in as {nameOf(token)}</h2>
        <Words title="Policies, roles and identities" words={carried(token)} />
        <label>
          Check permissions for a name
          <input placeholder="A service, node or key" onInput={(event: Event) => attempt(() => this.ask((event.target as HTMLInputElement).value))} />
        </label>
        <Words title="Allowed" words={allowed.length ? allowed : ["nothing"]} />
      </section>
    );
  }
}

export class Access extends View<{}, { search?: string }> {
  render() {
    const { ready, error } = this.see("policies");
    const manages = ready && !error;
    return (
      <section class="page access">
        <header class="page-head">
          <h1 tabIndex={-1}>Access control</h1>
        </header>
        {!ready && !error && <Waiting />}
        {!aclEnabled && (
          <Empty title="ACLs are disabled">
            <p>Anyone who can reach the API can read and change everything.</p>
            <Command title="Generate a secure configuration" text="discoveryd secure /etc/discoveryd/cluster 10.0.0.1 10.0.0.2 10.0.0.3" />
          </Empty>
        )}
        {aclEnabled && (loggedIn() ? <Rights key="rights" /> : <LoginForm key="login" />)}
        {aclEnabled && loggedIn() && error && <p class="soft">Tokens, policies and roles are not shown. {error}</p>}
        {manages && <input data-search aria-label="Search" placeholder="Search tokens, policies and roles" onInput={(event: Event) => this.setState({ search: (event.target as HTMLInputElement).value.toLowerCase() })} />}
        {manages && KINDS.map((kind) => <Grants key={kind.one} kind={kind} search={this.state.search ?? ""} />)}
      </section>
    );
  }
}
