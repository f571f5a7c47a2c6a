import { h } from "preact";
import { loggedIn, whoIsIt } from "../api";
import type { Self } from "../api";
import { DOCTOR_MS, Findings, needsAction, readFindings } from "../doctor";
import type { Finding } from "../doctor";
import { Flapping, ServiceBadge, isRedundantSidecar, serviceCondition, serviceState } from "../health";
import { Mark } from "../icons";
import { LoginForm } from "../login";
import { Command, When } from "../parts";
import { aclEnabled, defaultDeny } from "../permissions";
import { datacenter, datacenterAddress, go, isLocal, localDatacenter, to } from "../place";
import type { Loadable } from "../poll";
import { findIssues, summarize } from "../problems";
import type { FailingCheck, Issue } from "../problems";
import { PROTECTIONS, ProtectionBadge } from "../protection";
import type { Protection } from "../protection";
import { quotedUrl } from "../shell";
import { View } from "../view";
import { Facts, LoadState, PageHead } from "../widgets/page";
import { BADNESS, plural } from "../words";
import type { Autopilot } from "./cluster";
import type { ServiceRow } from "../rows";

const AT_ONCE = 30;
const FIELD = 1500;
const NAMED = 36; // so few are shown with their names

/** Every service as one mark, always at its place: what changes is seen from the corner of the eye. */
function Field({ rows }: { rows: ReadonlyMap<string, ServiceRow> }) {
  let services = [...rows].map(([name, row]) => ({ name, condition: serviceCondition(row) })).sort((a, b) => (a.name < b.name ? -1 : 1));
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
          <span key={name} data-name={name} title={`${name}: ${serviceState(condition)}`} class={condition}>
            <Mark of={condition} quiet />
          </span>
        ))}
      </div>
      {all > FIELD && <p class="soft">Of {all.toLocaleString()} services, only those with problems are shown.</p>}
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

export class Overview extends View<{}, { self: Self | null }> {
  state = { self: null as Self | null };

  componentDidMount() {
    super.componentDidMount();
    whoIsIt().then((self) => this.setState({ self }), () => {});
  }

  /** Green only if the data is current and complete. */
  private headline(found: Issue[], source: Loadable, visible: number, findings: Finding[]) {
    const outage = this.outage();
    if (outage || source.error) return [<Mark of="critical" quiet />, "Current health is unknown"];
    if (!source.ready || outage === undefined) return "Overview";
    const urgent = findings.filter(needsAction);
    if (found.length + urgent.length > 0) {
      const conditions = [...found.slice(0, 1).map(({ condition }) => (condition === "passing" ? "warning" : condition)), ...urgent.map(({ Severity }) => (Severity === "critical" ? "critical" : "warning"))];
      const text = [summarize(found), urgent.length > 0 && plural(urgent.length, "cluster warning")].filter(Boolean).join(", ");
      return [<Mark of={conditions.sort((a, b) => BADNESS[b] - BADNESS[a])[0]} quiet />, text];
    }
    if (visible === 0) return "No services are visible";
    if (source.filtered || (aclEnabled && !loggedIn())) return "No problems in what you can read";
    return [<Mark of="passing" quiet />, "All checks are passing"];
  }

  private affected(services: Issue[]) {
    if (services.length === 0) return null;
    return (
      <details class="affected">
        <summary>{plural(services.length, "service")} affected</summary>
        <ul>{services.map(({ name, href, summary }) => <li key={name}><a href={href}>{name}</a> <span class="soft">{summary}</span></li>)}</ul>
      </details>
    );
  }

  private wrong(all: Issue[]) {
    const found = all.filter(({ foldedUnder }) => !foldedUnder);
    return (
      <div>
        <h2 class="section">{this.outage() ? "Last known problems" : "Problems"}</h2>
        <ul class="troubles">
          {found.slice(0, AT_ONCE).map(({ kind, name, href, condition, summary, output, since, flappingUntil }) => (
            <li key={kind + " " + name}>
              <Mark of={condition} />
              <div class="trouble">
                <div class="tools">
                  <a href={href}>{name}</a>
                  {kind === "service" && [<ServiceBadge condition={condition} />, <ProtectionBadge service={name} />, <Flapping until={flappingUntil} />]}
                  <span class="soft">{summary}</span>
                </div>
                <p class="said" title={output}>{output}</p>
                {kind !== "service" && this.affected(all.filter(({ foldedUnder }) => foldedUnder?.includes(name)))}
              </div>
              <When at={since} />
            </li>
          ))}
        </ul>
        {found.length > AT_ONCE && (
          <p>
            <a href={to("services")}>{plural(found.length - AT_ONCE, "more", "more")}</a>
          </p>
        )}
      </div>
    );
  }

  private services(rows: ReadonlyMap<string, ServiceRow>, onlyItself: boolean) {
    return (
      <div>
        <h2 class="section">Services</h2>
        <Field rows={rows} />
        {onlyItself && (
          <div class="first">
            <p>No application services are registered yet.</p>
            <Command title="Register a service" text={`curl -X PUT ${quotedUrl("agent/service/register")} \\\n  -d '{"Name": "web", "Port": 8080}'`} />
          </div>
        )}
      </div>
    );
  }

  render() {
    const critical = this.see<FailingCheck>("checks", "critical");
    const warning = this.see<FailingCheck>("checks", "warning");
    const services = this.see<ServiceRow>("services");
    const counts = this.see<number>("counts");
    const feeds = [critical, warning, services];
    const source = { ready: feeds.every((feed) => feed.ready), error: feeds.find((feed) => feed.error)?.error ?? null, filtered: feeds.some((feed) => feed.filtered) };
    if (defaultDeny && !loggedIn() && services.rows.size === 0) {
      return (
        <section class="page">
          <PageHead title={"Log in to " + datacenter} />
          <p class="soft intro">This cluster uses ACLs. Its services and their health are not visible without a token.</p>
          <LoginForm />
        </section>
      );
    }
    // Without a leader the catalog does not learn that servers have failed, but gossip does.
    const servers = Object.values(this.read<Autopilot>("operator/autopilot/state?stale").value?.Servers ?? {});
    const failed = servers.filter((server) => server.NodeStatus === "failed").map((server) => server.Name);
    const rows = new Map([...services.rows].filter(([, row]) => !isRedundantSidecar(row, services.rows)));
    const checks = [...critical.rows.values(), ...warning.rows.values()];
    const protections = (checks.length > 0 && this.read<Protection[]>(PROTECTIONS).value) || [];
    const active = new Set(protections.filter(({ Active }) => Active).map(({ Service }) => Service.toLowerCase()));
    const found = findIssues(rows, checks, failed, (name) => active.has(name.toLowerCase()));
    const doctor = isLocal && this.can("operator", "read") ? this.poll("doctor", readFindings, DOCTOR_MS) : undefined;
    const findings = doctor?.value ?? [];
    const { self } = this.state;
    const leader = this.outage() ? "unknown" : this.read<string>("status/leader").value;
    const onlyItself = isLocal && !aclEnabled && services.ready && services.rows.size <= 1;
    return (
      <section class="page overview">
        <header class="page-head">
          <h1 tabIndex={-1}>{this.headline(found, source, rows.size, findings)}</h1>
        </header>
        <LoadState of={source} />
        <Findings findings={findings} />
        {doctor?.error && !this.outage() && <p class="soft intro" key="unchecked">The cluster could not be checked for warnings: {doctor.error}</p>}
        <div class="tiles" hidden={counts.error !== null}>
          {TILES.map(([key, title, page]) => (
            <a key={key} href={to(page)}>
              <b>{counts.ready ? (counts.rows.get(key) ?? 0).toLocaleString() : "\u2007"}</b>
              <span>{title}</span>
            </a>
          ))}
        </div>
        <div class="columns-2">
          {found.length > 0 ? this.wrong(found) : this.services(rows, onlyItself)}
          <div class="beside">
            {found.length > 0 && this.services(rows, false)}
            <h2 class="section">This agent</h2>
            <Facts
              facts={{
                Name: self && <a href={datacenterAddress(localDatacenter, "nodes", self.Config.NodeName)}>{self.Config.NodeName}</a>,
                Datacenter: localDatacenter,
                Version: self?.Member?.Tags?.discoveryd,
                "API version": self && "Consul " + self.Config.Version,
                [isLocal ? "Leader" : `Leader of ${datacenter}`]: servers.find((server) => server.Address === leader)?.Name ?? leader,
              }}
            />
          </div>
        </div>
      </section>
    );
  }
}
