import { h } from "preact";
import { whoIsIt } from "../api";
import type { Self } from "../api";
import { Checks } from "../checks";
import { Mark } from "../icons";
import { Command, Copy, Empty, Health, Problem, Waiting, When, Words } from "../parts";
import { datacenter, here, isLocal, to } from "../place";
import { pairs } from "../records";
import type { Instance } from "../records";
import { isDnsLabel, quote, quotedUrl } from "../shell";
import { View } from "../view";
import { BADNESS, conditionOf, plural, worst } from "../words";
import type { Condition } from "../words";

const AT_ONCE = 100;

function addressOf({ Node, Service }: Instance) {
  if (Service.SocketPath) return Service.SocketPath;
  const address = Service.Address || Node.Address;
  return Service.Port ? `${address.includes(":") ? `[${address}]` : address}:${Service.Port}` : address;
}

function InstanceView({ instance, condition, open }: { instance: Instance; condition: Condition; open: boolean }) {
  const { Node, Service, Checks: checks, Since } = instance;
  const address = addressOf(instance);
  const trouble = checks.filter((check) => check.Status !== "passing").map((check) => Since[check.CheckID]);
  return (
    <details class="instance" open={open}>
      <summary>
        <Mark of={condition} />
        <span class="cut instance-id">{Service.ID}</span>
        <code class="cut">{address}</code>
        <span class="cut soft">{Node.Node}</span>
        <span class="marks">
          {checks.map((check) => (
            <Mark key={check.CheckID} of={conditionOf(check)} quiet />
          ))}
        </span>
        <When at={trouble.find(Boolean)} />
      </summary>
      <div class="instance-body">
        <Checks checks={checks} since={Since} />
        <dl class="facts">
          <dt>Address</dt>
          <dd>
            <code>{address}</code> <Copy text={address} what="the address" />
          </dd>
          <dt>Node</dt>
          <dd>
            <a href={to("nodes", Node.Node)}>{Node.Node}</a>
          </dd>
          <dt>Weight</dt>
          <dd>
            {Service.Weights.Passing} healthy, {Service.Weights.Warning} with a warning
          </dd>
        </dl>
        <Words title="Tags" words={Service.Tags ?? []} />
        <Words title="Metadata" words={pairs(Service.Meta)} />
      </div>
    </details>
  );
}

function commands(name: string, self: Self | null) {
  const port = self?.DebugConfig?.DNSPort ?? 8600;
  const domain = (self?.DebugConfig?.DNSDomain ?? "consul.").replace(/\.$/, "");
  const dig = `dig ${quote("@" + location.hostname.replace(/^\[|\]$/g, ""))} -p ${port} ${quote(`${name}.service.${datacenter}.${domain}`)} SRV`;
  return [
    ...(isDnsLabel(name) ? [["DNS", dig]] : []),
    ["HTTP", `curl ${quotedUrl(`health/service/${encodeURIComponent(name)}?passing`)}`],
    ...(isLocal ? [["C++", `auto watch = registry.watch(${JSON.stringify(name)});\nauto pick = balancer->pick(watch.latest().value);`]] : []),
  ];
}

export class ServicePage extends View<{}, { self: Self | null; all: boolean }> {
  state = { self: null, all: false };

  componentDidMount() {
    super.componentDidMount();
    whoIsIt().then((self) => this.setState({ self }), () => {});
  }

  render() {
    const name = here().rest[0];
    const feed = this.see<Instance>("service", name);
    const instances = [...feed.rows.values()].map((instance) => ({ instance, condition: worst(instance.Checks.map(conditionOf)) }));
    instances.sort((a, b) => BADNESS[b.condition] - BADNESS[a.condition] || a.instance.Service.ID.localeCompare(b.instance.Service.ID));
    const tally: Partial<Record<Condition, number>> = {};
    for (const { condition } of instances) tally[condition] = (tally[condition] ?? 0) + 1;
    const shown = this.state.all ? instances : instances.slice(0, AT_ONCE);
    const kind = instances[0]?.instance.Service.Kind;
    return (
      <section class="page">
        <header class="page-head">
          <div class="title">
            <a class="up" href={to("services")}>
              Services
            </a>
            <h1 tabIndex={-1}>
              {name} {kind && <span class="kind">{kind}</span>}
            </h1>
          </div>
          {instances.length > 0 && <Health tally={tally} one="instance" />}
        </header>
        {feed.error && <Problem text={feed.error} />}
        {!feed.ready ? (
          <Waiting />
        ) : instances.length === 0 ? (
          <Empty title={`There is no service “${name}” now`}>
            <p>
              It was never registered, or all its instances have gone. This page shows it as soon as there is one. <a href={to("services")}>All services</a>
            </p>
          </Empty>
        ) : (
          <div class="columns-2">
            <div class="instances">
              <h2 class="section">{plural(instances.length, "instance")}</h2>
              {shown.map(({ instance, condition }) => (
                <InstanceView key={instance.Node.Node + "/" + instance.Service.ID} instance={instance} condition={condition} open={instances.length === 1 || condition === "critical"} />
              ))}
              {shown.length < instances.length && (
                <button onClick={() => this.setState({ all: true })}>Show all {instances.length.toLocaleString()}</button>
              )}
            </div>
            <div class="beside">
              <h2 class="section">Reach it</h2>
              {commands(name, this.state.self).map(([title, text]) => (
                <Command key={title} title={title} text={text} />
              ))}
            </div>
          </div>
        )}
      </section>
    );
  }
}
