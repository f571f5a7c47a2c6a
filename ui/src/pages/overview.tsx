import { h } from "preact";
import { get, whoIsIt } from "../api";
import type { Self } from "../api";
import { Mark, SPOKEN } from "../icons";
import { Command, Problem, When, conditionOfAll } from "../parts";
import { datacenter, datacenterAddress, go, isLocal, to } from "../place";
import { quotedUrl } from "../shell";
import { View } from "../view";
import { BADNESS, plural } from "../words";
import type { Condition } from "../words";
import type { ServiceRow } from "./services";

interface Trouble {
  node: string;
  id: string;
  name: string;
  service?: string;
  instance?: string;
  condition: Condition;
  output: string;
  since?: number;
}

interface Group {
  name: string;
  href: string;
  worst: Condition;
  since?: number;
  troubles: Trouble[];
}

/** What is wrong, by what it is wrong with: the worst first, and of the equally bad the newest. */
function groups(troubles: Iterable<Trouble>): Group[] {
  const found = new Map<string, Group>();
  for (const trouble of troubles) {
    const key = trouble.service ? "service " + trouble.service : "node " + trouble.node;
    let group = found.get(key);
    if (!group) {
      group = { name: trouble.service ?? trouble.node, href: trouble.service ? to("services", trouble.service) : to("nodes", trouble.node), worst: trouble.condition, troubles: [] };
      found.set(key, group);
    }
    group.troubles.push(trouble);
    if (BADNESS[trouble.condition] > BADNESS[group.worst]) group.worst = trouble.condition;
    if (trouble.since && (!group.since || trouble.since < group.since)) group.since = trouble.since;
  }
  return [...found.values()].sort((a, b) => BADNESS[b.worst] - BADNESS[a.worst] || (b.since ?? 0) - (a.since ?? 0) || (a.name < b.name ? -1 : 1));
}

const AT_ONCE = 30;
const FIELD = 1500;
const NAMED = 36; // so few are shown with their names

/** Every service as one mark, always at its place: what changes is seen from the corner of the eye. */
function Field({ rows }: { rows: ReadonlyMap<string, ServiceRow> }) {
  let services = [...rows].map(([name, row]) => ({ name, condition: conditionOfAll(row) })).sort((a, b) => (a.name < b.name ? -1 : 1));
  const all = services.length;
  if (all <= NAMED) {
    return (
      <ul class="field named">
        {services.map(({ name, condition }) => (
          <li key={name}>
            <a href={to("services", name)}>
              <Mark of={condition} />
              <span class="cut">{name}</span>
            </a>
          </li>
        ))}
      </ul>
    );
  }
  if (all > FIELD) services = services.filter(({ condition }) => condition !== "passing").slice(0, FIELD);
  const open = (event: Event) => {
    const name = ((event.target as Element).closest("[data-name]") as HTMLElement | null)?.dataset.name;
    if (name) go(to("services", name));
  };
  return (
    <div>
      <div class="field" aria-hidden="true" onClick={open}>
        {services.map(({ name, condition }) => (
          <span key={name} data-name={name} title={`${name}: ${SPOKEN[condition]}`} class={condition}>
            <Mark of={condition} quiet />
          </span>
        ))}
      </div>
      {all > FIELD && <p class="soft">Of {all.toLocaleString()} services those that are not healthy.</p>}
    </div>
  );
}

const TILES: [string, string, string][] = [
  ["services", "Services", "services"],
  ["instances", "Instances", "services"],
  ["nodes", "Nodes", "nodes"],
  ["checks", "Checks", "nodes"],
  ["keys", "Keys", "kv"],
  ["sessions", "Sessions", "sessions"],
];

export class Overview extends View<{}, { self: Self | null; leader: string | null }> {
  state = { self: null as Self | null, leader: null as string | null };

  componentDidMount() {
    super.componentDidMount();
    whoIsIt().then((self) => this.setState({ self }), () => {});
    get<string>("status/leader").then((leader) => this.setState({ leader }), () => {});
  }

  private headline(found: Group[], ready: boolean) {
    if (!ready) return <h1 tabIndex={-1}>Overview</h1>;
    const failing = found.filter((group) => group.worst === "critical").length;
    const warned = found.filter((group) => group.worst === "warning").length;
    const text = failing ? `${failing === 1 ? "One thing is" : failing.toLocaleString() + " things are"} failing` : warned ? `${warned === 1 ? "One thing needs" : warned.toLocaleString() + " things need"} a look` : "All is well";
    return (
      <h1 tabIndex={-1}>
        <Mark of={failing ? "critical" : warned ? "warning" : "passing"} quiet /> {text}
      </h1>
    );
  }

  private wrong(found: Group[]) {
    return (
      <div>
        <h2 class="section">Wrong now</h2>
        <ul class="troubles">
          {found.slice(0, AT_ONCE).map((group) => {
            const [first] = [...group.troubles].sort((a, b) => BADNESS[b.condition] - BADNESS[a.condition]);
            const more = group.troubles.length - 1;
            return (
              <li key={group.href}>
                <Mark of={group.worst} />
                <div class="trouble">
                  <a href={group.href}>{group.name}</a>
                  <span class="soft">
                    {" "}
                    {first.name}
                    {first.service ? ` on ${first.node}` : ""}
                    {more > 0 ? `, and ${plural(more, "more check")}` : ""}
                  </span>
                  <p class="said">{first.output.split("\n")[0]}</p>
                </div>
                <When at={group.since} />
              </li>
            );
          })}
        </ul>
        {found.length > AT_ONCE && (
          <p>
            <a href={to("services") + "?state=critical"}>{plural(found.length - AT_ONCE, "more", "more")}</a>
          </p>
        )}
      </div>
    );
  }

  private services(rows: ReadonlyMap<string, ServiceRow>, onlyItself: boolean) {
    return (
      <div>
        <h2 class="section">All services</h2>
        <Field rows={rows} />
        {onlyItself && (
          <div class="first">
            <p>So far the agent is alone. Register a service, and it lights up here:</p>
            <Command title="Register a service" text={`curl -X PUT ${quotedUrl("agent/service/register")} \\\n  -d '{"Name": "web", "Port": 8080}'`} />
          </div>
        )}
      </div>
    );
  }

  render() {
    const critical = this.see<Trouble>("checks", "critical");
    const warning = this.see<Trouble>("checks", "warning");
    const services = this.see<ServiceRow>("services");
    const counts = this.see<number>("counts");
    const found = groups([...critical.rows.values(), ...warning.rows.values()]);
    const ready = critical.ready && warning.ready;
    const { self, leader } = this.state;
    const onlyItself = isLocal && services.ready && services.rows.size <= 1;
    return (
      <section class="page overview">
        <header class="page-head">{this.headline(found, ready)}</header>
        {critical.error && <Problem text={critical.error} />}
        <div class="tiles">
          {TILES.map(([key, title, page]) => (
            <a key={key} href={to(page)}>
              <b>{counts.ready ? (counts.rows.get(key) ?? 0).toLocaleString() : "\u2007"}</b>
              <span>{title}</span>
            </a>
          ))}
        </div>
        <div class="columns-2">
          {found.length > 0 ? this.wrong(found) : this.services(services.rows, onlyItself)}
          <div class="beside">
            {found.length > 0 && this.services(services.rows, false)}
            <h2 class="section">This agent</h2>
            <dl class="facts">
              <dt>Name</dt>
              <dd>{self ? <a href={datacenterAddress(self.Config.Datacenter, "nodes", self.Config.NodeName)}>{self.Config.NodeName}</a> : "\u2007"}</dd>
              <dt>Datacenter</dt>
              <dd>{self?.Config.Datacenter ?? "\u2007"}</dd>
              <dt>Speaks as</dt>
              <dd>{self ? "Consul " + self.Config.Version : "\u2007"}</dd>
              <dt>{isLocal ? "Leader" : `Leader of ${datacenter}`}</dt>
              <dd>{leader === null ? "\u2007" : leader ? <code>{leader}</code> : "none"}</dd>
            </dl>
          </div>
        </div>
      </section>
    );
  }
}
