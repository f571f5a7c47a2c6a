// Who one is and what one may do; tokens, policies and roles for who may see them.

import { h, Component } from "preact";
import { get, logIn, logOut, loggedIn, post, put, remove } from "../api";
import { Command, Dialog, Empty, Problem, Waiting, Words, attempt, say } from "../parts";
import { View } from "../view";
import { plural } from "../words";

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
  NodeIdentities?: { NodeName: string }[];
  ModifyIndex?: number;
}

type Field = "Name" | "Description" | "Rules" | "Policies" | "Roles";
interface Kind {
  one: string;
  title: string;
  fields: Field[];
}
const KINDS: Kind[] = [
  { one: "token", title: "Tokens", fields: ["Description", "Policies", "Roles"] },
  { one: "policy", title: "Policies", fields: ["Name", "Description", "Rules"] },
  { one: "role", title: "Roles", fields: ["Name", "Description", "Policies"] },
];
const RESOURCES = ["service", "node", "key", "session", "event", "query", "agent", "operator", "acl"];
const MOST_SHOWN = 100;

const idOf = (grant: Grant) => grant.AccessorID ?? grant.ID ?? "";
const nameOf = (grant: Grant) => grant.Name || grant.Description || idOf(grant);
const isLinks = (field: Field): field is "Policies" | "Roles" => field === "Policies" || field === "Roles";

function carried({ Policies = [], Roles = [], ServiceIdentities = [], NodeIdentities = [] }: Grant) {
  return [
    ...Policies.map(({ Name }) => "policy " + Name),
    ...Roles.map(({ Name }) => "role " + Name),
    ...ServiceIdentities.map(({ ServiceName }) => "service " + ServiceName),
    ...NodeIdentities.map(({ NodeName }) => "node " + NodeName),
  ];
}

/** What a form says; it goes nowhere by itself, least of all into the address. */
function submitted(event: Event) {
  event.preventDefault();
  const data = new FormData(event.target as HTMLFormElement);
  return (name: string) => String(data.get(name) ?? "");
}

class Editor extends Component<{ kind: Kind; grant: Grant; onClose: () => void }, { error?: string; secret?: string; deleting?: boolean }> {
  private path() {
    return ["acl", this.props.kind.one, idOf(this.props.grant)].filter(Boolean).join("/");
  }
  private readonly failed = (error: Error) => this.setState({ error: error.message });

  private async save(value: (name: string) => string) {
    const { kind, grant, onClose } = this.props;
    // The API has no check-and-set for these: this leaves a moment in the place of minutes.
    if (idOf(grant) && (await get<Grant>(this.path())).ModifyIndex !== grant.ModifyIndex) throw new Error("Somebody has changed it meanwhile. Open it again.");
    const changed = { ...grant };
    for (const field of kind.fields) {
      if (isLinks(field)) changed[field] = value(field).split(/[\s,]+/).filter(Boolean).map((Name) => ({ Name }));
      else changed[field] = value(field);
    }
    const saved = await put<Grant>(this.path(), JSON.stringify(changed));
    say(`${nameOf(saved)} saved`);
    if (saved.SecretID && !idOf(grant)) this.setState({ secret: saved.SecretID });
    else onClose();
  }

  private field(field: Field) {
    const { grant } = this.props;
    const text = isLinks(field) ? (grant[field] ?? []).map(({ Name }) => Name).join(", ") : grant[field] ?? "";
    return (
      <label key={field}>
        {field}
        {field === "Rules" ? (
          <textarea name={field} rows={8} defaultValue={text} placeholder={'service_prefix "" { policy = "read" }'} />
        ) : (
          <input name={field} defaultValue={text} placeholder={isLinks(field) ? "Names, with commas between" : ""} autocomplete="off" />
        )}
      </label>
    );
  }

  render() {
    const { kind, grant, onClose } = this.props;
    const { error, secret, deleting } = this.state;
    const erase = () => (deleting ? remove(this.path()).then(onClose, this.failed) : this.setState({ deleting: true }));
    return (
      <Dialog title={nameOf(grant) || "New " + kind.one} onClose={onClose}>
        {secret ? (
          <Command title="Its secret" text={secret} />
        ) : (
          <form onSubmit={(event: Event) => this.save(submitted(event)).catch(this.failed)}>
            {kind.fields.map((field) => this.field(field))}
            {error && <Problem text={error} />}
            <div class="buttons">
              {idOf(grant) && <button type="button" class="danger" onClick={erase}>{deleting ? "Delete for good" : "Delete"}</button>}
              <button class="primary">Save</button>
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
    const edit = (grant: Grant) => attempt(async () => this.setState({ open: await get<Grant>(`acl/${kind.one}/${idOf(grant)}`) }));
    return (
      <section>
        <header class="session-head">
          <h2>{kind.title}</h2>
          <span class="gap" />
          <button onClick={() => this.setState({ open: {} })}>New {kind.one}</button>
        </header>
        <ul class="sessions">
          {grants.slice(0, MOST_SHOWN).map((grant) => (
            <li key={idOf(grant)} class="session-head">
              <b class="cut">{nameOf(grant)}</b>
              <span class="soft cut">{carried(grant).join(", ")}</span>
              <span class="gap" />
              <button class="quiet" aria-label={"Edit " + nameOf(grant)} onClick={() => edit(grant)}>Edit</button>
            </li>
          ))}
        </ul>
        {grants.length > MOST_SHOWN && <p class="soft">{plural(grants.length - MOST_SHOWN, "other")}: search for them.</p>}
        {this.state.open && <Editor kind={kind} grant={this.state.open} onClose={() => this.setState({ open: undefined })} />}
      </section>
    );
  }
}

class Rights extends Component<{}, { token?: Grant; allowed?: string[] }> {
  private asked = "";

  private async ask(name: string) {
    this.asked = name;
    const questions = RESOURCES.flatMap((Resource) => ["read", "write"].map((Access) => ({ Resource, Access, Segment: name })));
    const answers = await post<{ Resource: string; Access: string; Allow: boolean }[]>("internal/acl/authorize", JSON.stringify(questions));
    if (this.asked === name) this.setState({ allowed: answers.filter(({ Allow }) => Allow).map(({ Resource, Access }) => `${Resource}:${Access}`) });
  }
  componentDidMount() {
    attempt(async () => {
      this.setState({ token: await get<Grant>("acl/token/self") });
      await this.ask("");
    });
  }
  render() {
    const { token, allowed = [] } = this.state;
    if (!token) return null;
    return (
      <section>
        <h2>You are {nameOf(token)}</h2>
        <Words title="With" words={carried(token)} />
        <label>
          What may I do with this name?
          <input placeholder="A service, node or key" onInput={(event: Event) => attempt(() => this.ask((event.target as HTMLInputElement).value))} />
        </label>
        <Words title="Allowed" words={allowed.length ? allowed : ["nothing"]} />
      </section>
    );
  }
}

export class Access extends View<{}, { search?: string }> {
  private readonly enter = (event: Event) => {
    const secret = submitted(event)("secret").trim();
    attempt(() => logIn(secret));
  };

  render() {
    const { ready, error } = this.see("policies");
    const open = error?.includes("ACL support disabled");
    const manages = ready && !error;
    return (
      <section class="page access">
        <header class="page-head">
          <h1 tabIndex={-1}>Access</h1>
          {loggedIn() && <button onClick={logOut}>Log out</button>}
        </header>
        {!ready && !error && <Waiting />}
        {open && (
          <Empty title="Everybody may do everything">
            <Command title="Make a closed cluster" text="discoveryd secure /etc/discoveryd/cluster 10.0.0.1 10.0.0.2 10.0.0.3" />
          </Empty>
        )}
        {(ready || error) && !open && (loggedIn() ? <Rights /> : (
          <form onSubmit={this.enter}>
            <label>
              The secret of a token
              <input name="secret" type="password" autocomplete="off" required />
            </label>
            <div class="buttons start">
              <button class="primary">Log in</button>
              <span class="soft">It is kept until this tab is closed.</span>
            </div>
          </form>
        ))}
        {manages && <input data-search aria-label="Search" placeholder="Search tokens, policies and roles" onInput={(event: Event) => this.setState({ search: (event.target as HTMLInputElement).value.toLowerCase() })} />}
        {manages && KINDS.map((kind) => <Grants key={kind.one} kind={kind} search={this.state.search ?? ""} />)}
      </section>
    );
  }
}
