import { h } from "preact";
import { whoIsIt } from "../api";
import type { Self } from "../api";
import { ServiceBadge, serviceCondition } from "../health";
import type { Tally } from "../health";
import { InstanceRow, instanceCondition, instanceKey } from "../instances";
import { GatewayServices } from "../mesh/gateway";
import { Routing } from "../mesh/routing";
import { Topology } from "../mesh/topology";
import { Command, Empty, Health } from "../parts";
import { datacenter, here, isLocal, to } from "../place";
import { ProtectionNotice, ProtectionSettings } from "../protection";
import type { Instance } from "../records";
import { isDnsLabel, quote, quotedUrl } from "../shell";
import { View } from "../view";
import { LoadState, Tabs } from "../widgets/page";
import { BADNESS, plural } from "../words";
import { IntentionList } from "./intentions";

const AT_ONCE = 100;

const TABS: Record<string, string[]> = {
  "": ["topology", "intentions", "routing"],
  "ingress-gateway": ["topology", "upstreams", "intentions"],
  "api-gateway": ["topology", "intentions"],
  "terminating-gateway": ["services"],
};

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

  private instances(name: string, instances: Instance[]) {
    if (instances.length === 0) {
      return (
        <Empty title={`No instances of “${name}”`}>
          <p>None is registered, or your token cannot read them. <a href={to("services")}>All services</a></p>
        </Empty>
      );
    }
    const sidecars = new Map([...this.see<Instance>("proxies", name).rows.values()].map((proxy) => [`${proxy.Node.Node}/${proxy.Service.Proxy?.DestinationServiceID}`, proxy]));
    const linked = here().rest.slice(2, 4).join("/"); // Consul's links name an instance by node and ID
    instances.sort((a, b) => BADNESS[instanceCondition(b)] - BADNESS[instanceCondition(a)] || a.Service.ID.localeCompare(b.Service.ID));
    const shown = this.state.all ? instances : instances.slice(0, AT_ONCE);
    return (
      <div class="columns-2">
        <div class="instances">
          <h2 class="section">{plural(instances.length, "instance")}</h2>
          {shown.map((instance) => {
            const key = instanceKey(instance);
            return <InstanceRow key={key} instance={instance} sidecar={sidecars.get(key)} open={instances.length === 1 || key === linked} />;
          })}
          {shown.length < instances.length && <button onClick={() => this.setState({ all: true })}>Show all {instances.length.toLocaleString()}</button>}
        </div>
        <div class="beside">
          <ProtectionSettings service={name} />
          <h2 class="section">Lookup</h2>
          {commands(name, this.state.self).map(([title, text]) => (
            <Command key={title} title={title} text={text} />
          ))}
        </div>
      </div>
    );
  }

  private content(tab: string, name: string, kind: string, instances: Instance[]) {
    if (tab === "instances") return this.instances(name, instances);
    if (tab === "topology") return <Topology service={name} kind={kind} />;
    if (tab === "intentions") return <IntentionList service={name} />;
    if (tab === "routing") return <Routing service={name} />;
    return <GatewayServices gateway={name} ingress={tab === "upstreams"} />;
  }

  render() {
    const [name, wanted] = here().rest;
    const feed = this.see<Instance>("service", name);
    const instances = [...feed.rows.values()];
    const tally: Tally = {};
    for (const condition of instances.map(instanceCondition)) tally[condition] = (tally[condition] ?? 0) + 1;
    const kind = instances[0]?.Service.Kind ?? "";
    const tabs = ["instances", ...(Object.hasOwn(TABS, kind) ? TABS[kind] : [])];
    const tab = tabs.includes(wanted) ? wanted : "instances";
    return (
      <section class="page">
        <header class="page-head">
          <div class="title">
            <a class="up" href={to("services")}>
              Services
            </a>
            <h1 tabIndex={-1}>
              <span>{name}</span> <ServiceBadge condition={serviceCondition(tally)} /> {kind && <span class="kind">{kind}</span>}
            </h1>
          </div>
          {instances.length > 0 && <Health tally={tally} one="instance" />}
        </header>
        <ProtectionNotice service={name} />
        <Tabs tabs={tabs.map((one) => ({ title: one[0].toUpperCase() + one.slice(1), href: to("services", name, one), current: one === tab }))} />
        <LoadState of={feed} />
        <div key={tab}>{feed.ready && this.content(tab, name, kind, instances)}</div>
      </section>
    );
  }
}
