// Checks each condition for a connection between two services. `connect explain` applies the same rules
// (daemon/mesh/explanation.cc), except checkBehindSidecars(), and the browser tests compare the two.

import { encodePath, message, read } from "../api";
import { live } from "../live";
import { datacenter, isLocal } from "../place";
import type { EnvoyExtension, Instance, Service, Upstream } from "../records";
import { exact } from "../words";
import { describeMatch, describeNode, describeTarget } from "./chain";
import type { Chain, Target } from "./chain";
import type { Intention } from "./intention_store";

/** From best to worst. */
export const GRADES = ["ok", "note", "warn", "error", "fail"] as const;
export type Grade = (typeof GRADES)[number];

export interface Finding {
  grade: Grade;
  topic: string;
  text: string;
  /** The service for which an allow intention would resolve the finding. */
  deniedBy?: string;
}

interface ProxyStatus {
  Streams: number;
  Configured: boolean;
  ReadError?: string;
  Problems?: string[];
  Warnings?: string[];
  CertificateExpiry?: string;
}

const MAX_FAILURES_SHOWN = 5;
const MAX_OUTPUT = 120;

function failingCheck({ Service, Checks, Protected }: Instance, onlyPassing = false) {
  if (Protected) return "";
  const check = Checks.find(({ Status }) => Status !== "passing" && (Status !== "warning" || onlyPassing));
  return check ? `${Service.ID}: check "${check.Name}" is ${check.Status}: ${check.Output.slice(0, MAX_OUTPUT)}` : "";
}

const sameName = (a: string | undefined, b: string) => a?.toLowerCase() === b.toLowerCase();

function unusableAddress({ Service, Node }: Instance) {
  const host = Service.Address || Node.Address;
  return /^[\d.]*$|:/.test(host) ? "" : `${Service.ID}: its address "${host}" is a host name, which Envoy does not dial`;
}

/** Whether a proxy refuses traffic because it cannot apply the extension, as model::effect_of() decides. */
function blocksTraffic({ Name, Required, Arguments }: EnvoyExtension, proxyKind: string | undefined, isSource: boolean) {
  const authorizes = Name === "builtin/ext-authz";
  if (!Required && !authorizes) return false;
  let kind = "connect-proxy";
  let direction: unknown = authorizes ? "inbound" : "";
  for (const [name, value] of Object.entries(Arguments ?? {})) {
    const key = name.toLowerCase().replaceAll("_", "");
    if (key === "proxytype" && typeof value === "string" && /^(ingress|api|terminating|mesh)-gateway$/.test(value)) kind = value;
    if (key === "listener" || key === "listenertype") direction = value;
  }
  return kind === proxyKind && (kind !== "connect-proxy" || direction !== (isSource ? "inbound" : "outbound"));
}

export class Explainer {
  private readonly findings: Finding[] = [];
  private readonly visited = new Set<string>();
  /** The service names of the destination's proxies. */
  private readonly receivers = new Set<string>();
  /** The sidecars of each target that receive traffic. */
  private readonly sidecars = new Map<Target, Instance[]>();
  private upstream?: Upstream;
  private callsWithEnvoy = false;

  constructor(
    private readonly source: string,
    private readonly destination: string,
    private readonly signal: AbortSignal,
  ) {}

  async run() {
    const ca = await this.get<{ Roots?: { Active: boolean; NotAfter: string }[] }>("certificate", "connect/ca/roots");
    if (!ca) return this.findings;
    const root = ca.Roots?.find(({ Active }) => Active);
    if (root) this.checkExpiry("The CA root", root.NotAfter);
    else this.add("fail", "certificate", "The CA has no active root");
    await this.checkSource();
    await this.checkRoutes();
    if (isLocal) await this.checkLocalProxies();
    return this.findings;
  }

  /** Returns whether traffic can pass. */
  private add(grade: Grade, topic: string, text: string, deniedBy?: string) {
    this.findings.push({ grade, topic, text, deniedBy });
    return grade !== "fail";
  }

  /** Lowers the failures from position `first` on, because another path works. */
  private soften(first: number, grade: Grade) {
    for (const finding of this.findings.slice(first)) if (finding.grade === "fail") finding.grade = grade;
  }

  private async get<T>(topic: string, path: string, query: Record<string, string> = {}) {
    try {
      return (await read<T>(`${encodePath(path)}?${new URLSearchParams({ ...query, stale: "" })}`, this.signal)).value;
    } catch (error) {
      this.add("error", topic, `Cannot read /v1/${path}: ${message(error)}`);
      return undefined;
    }
  }

  private checkExpiry(what: string, time: string) {
    const expired = Date.parse(time) < live.now();
    this.add(expired ? "fail" : "ok", "certificate", `${what} ${expired ? "expired at" : "is valid until"} ${exact(Date.parse(time))}`);
  }

  private dialMethod({ Connect, Proxy }: Service) {
    if (Connect?.Native) return "connects without a proxy";
    this.callsWithEnvoy = true;
    const upstream = Proxy?.Upstreams?.find((one) => sameName(one.DestinationName, this.destination) && !one.CentrallyConfigured);
    if (!upstream) return Proxy?.Mode === "transparent" ? "is a transparent proxy" : "";
    this.upstream = upstream;
    return "has the upstream on " + (upstream.LocalBindSocketPath || "port " + upstream.LocalBindPort);
  }

  private checkExtensions({ Kind, Proxy }: Service, service: string, isSource: boolean) {
    for (const extension of Proxy?.EnvoyExtensions ?? []) {
      const blocks = blocksTraffic(extension, Kind, isSource);
      const text = `${extension.Name} of ${service} is not supported, so ${blocks ? "its proxies refuse this traffic" : "it is not applied"}`;
      if (!this.findings.some((finding) => finding.text === text)) this.add(blocks ? "warn" : "note", "extension", text);
    }
  }

  private async checkSource() {
    const instances = await this.get<Instance[]>("upstream", "health/connect/" + this.source, { "merge-central-config": "" });
    if (instances?.length === 0) return this.checkGatewaySource();
    const first = this.findings.length;
    let works = false;
    for (const instance of instances ?? []) {
      const method = this.dialMethod(instance.Service);
      works = this.add(method ? "ok" : "fail", "upstream", `${instance.Service.ID} on ${instance.Node.Node} ${method || "has no upstream " + this.destination}`) || works;
      if (failingCheck(instance)) this.add("warn", "source", failingCheck(instance));
      this.checkExtensions(instance.Service, this.source, true);
    }
    if (works) this.soften(first, "warn");
  }

  private async checkGatewaySource() {
    const { source, destination } = this;
    const links = await this.get<{ Service: { Name: string }; GatewayKind: string; Port: number }[] | null>("upstream", "catalog/gateway-services/" + source);
    const bound = await this.get<{ Name: string; Services?: object }[]>("upstream", "config/bound-api-gateway");
    if (links === undefined) return;
    const link = links?.find((one) => one.Service.Name === destination && one.GatewayKind === "ingress-gateway");
    if (link) this.add("ok", "upstream", `The gateway routes to ${destination} on port ${link.Port}`);
    else if (bound?.some((one) => one.Name === source && Object.hasOwn(one.Services ?? {}, destination))) this.add("ok", "upstream", `A route of the gateway leads to ${destination}`);
    else this.add("fail", "upstream", `${source} has no sidecar, native instance or gateway route to ${destination} that your token can read`);
  }

  private async checkRoutes() {
    if (this.upstream?.DestinationPeer) {
      await this.checkPeer(this.destination, this.upstream.DestinationPeer);
      return;
    }
    const answer = await this.get<{ Chain: Chain }>("route", "discovery-chain/" + this.destination, { "compile-dc": this.upstream?.Datacenter || datacenter });
    const first = this.findings.length;
    if (answer && (await this.follow(answer.Chain, answer.Chain.StartNode))) this.soften(first, "warn");
  }

  /** Whether any path from a node of the chain works. Each node is reported once. */
  private async follow(chain: Chain, key: string): Promise<boolean> {
    if (this.visited.has(key)) return false;
    this.visited.add(key);
    const { Resolver, Routes = [], Splits = [] } = chain.Nodes[key];
    if (Resolver) return this.followTargets([Resolver.Target, ...(Resolver.Failover?.Targets ?? [])].map((id) => chain.Targets[id]));
    const branches = [
      ...Routes.map((route) => [describeMatch(route.Definition.Match?.HTTP), route.NextNode]),
      ...Splits.filter((split) => split.Weight).map((split) => [split.Weight + "%", split.NextNode]),
    ];
    let works = false;
    for (const [share, next] of branches) {
      this.add("ok", "route", `${share} → ${describeNode(chain, next)}`);
      works = (await this.follow(chain, next)) || works;
    }
    return works;
  }

  /** Traffic goes to the first target with a healthy instance. */
  private async followTargets(targets: Target[]) {
    const first = this.findings.length;
    for (const target of targets) {
      this.add("ok", "route", (target === targets[0] ? "Resolves to " : "Fails over to ") + describeTarget(target));
      if (!(await (target.Peer ? this.checkPeer(target.Service, target.Peer) : this.checkHealth(target)))) continue;
      this.soften(first, "note");
      const served = await this.checkBehindSidecars(target);
      return (await this.checkIntention(target)) && served;
    }
    await this.checkIntention(targets[0]);
    return false;
  }

  private async checkHealth(target: Target) {
    const name = describeTarget(target);
    const instances = await this.get<Instance[]>("health", "health/connect/" + target.Service, { dc: target.Datacenter ?? datacenter, filter: target.Subset?.Filter ?? "", "merge-central-config": "" });
    if (!instances) return false;
    if (instances.length === 0) return this.add("fail", "health", `${name} has no instance in the mesh that your token can read`);
    for (const instance of instances) {
      this.checkExtensions(instance.Service, target.Service, false);
      this.receivers.add(instance.Service.Service);
    }
    const dialed = this.callsWithEnvoy && (target.Datacenter ?? datacenter) === datacenter;
    const failures = instances.map((instance) => failingCheck(instance, target.Subset?.OnlyPassing) || (dialed ? unusableAddress(instance) : "")).filter(Boolean);
    for (const failure of failures.slice(0, MAX_FAILURES_SHOWN)) this.add("note", "health", failure);
    const healthy = instances.length - failures.length;
    const areSidecars = instances.every(({ Service }) => Service.Kind === "connect-proxy");
    if (areSidecars) this.sidecars.set(target, instances.filter((instance) => !failingCheck(instance, target.Subset?.OnlyPassing)));
    return this.add(healthy ? "ok" : "fail", "health", `${healthy} of ${instances.length} ${areSidecars ? "sidecars" : "instances"} of ${name} are healthy`);
  }

  /** A sidecar without an alias check stays healthy when its instance fails. It then receives traffic, and nothing fails over. */
  private async checkBehindSidecars(target: Target) {
    const sidecars = this.sidecars.get(target);
    const instances = sidecars && (await this.get<Instance[]>("health", "health/service/" + target.Service, { dc: target.Datacenter ?? datacenter }));
    if (!instances) return true;
    const failures = sidecars.flatMap(({ Node, Service: { Proxy } }) => {
      const behind = instances.filter((one) => one.Node.Node === Node.Node && (!Proxy?.DestinationServiceID || one.Service.ID === Proxy.DestinationServiceID));
      const candidates = behind.length > 0 ? behind : instances;
      return candidates.length > 0 && candidates.every((one) => failingCheck(one)) ? [failingCheck(candidates[0])] : [];
    });
    if (failures.length === 0) return true;
    const passing = instances.filter((one) => !failingCheck(one)).length;
    const text = `${passing} of ${instances.length} instances of ${target.Service} are healthy, and ${failures.length} of ${sidecars.length} healthy sidecars forward to a failing one. Give each sidecar an alias check. ${failures[0]}`;
    return this.add(failures.length === sidecars.length ? "fail" : "warn", "health", text);
  }

  private async checkPeer(service: string, peer: string) {
    const gateways = await this.get<Instance[]>("health", "health/connect/" + service, { peer });
    if (!gateways) return false;
    if (gateways.every((gateway) => failingCheck(gateway))) return this.add("fail", "health", `Peer ${peer} does not export ${service} through a healthy mesh gateway`);
    this.add("ok", "health", `Peer ${peer} exports ${service} through a healthy mesh gateway`);
    return this.add("warn", "intention", `Peer ${peer} decides by its own intentions`);
  }

  private async checkIntention({ Service: name, Datacenter: dc = datacenter, Peer }: Target) {
    if (Peer) return true;
    const matches = await this.get<Record<string, Intention[] | null>>("intention", "connect/intentions/match", { by: "destination", name, dc });
    if (!matches) return false;
    const match = matches[name]?.find(({ SourceName, SourcePeer }) => !SourcePeer && (sameName(SourceName, this.source) || SourceName === "*"));
    if (!match) {
      const fallback = await this.get<{ Allowed: boolean }>("intention", "connect/intentions/check", { source: this.source, destination: name, dc });
      if (!fallback) return false;
      const text = "No intention matches, and the default is ";
      return fallback.Allowed ? this.add("ok", "intention", text + "allow") : this.add("fail", "intention", text + "deny", name);
    }
    const subject = `The intention ${match.SourceName} → ${match.DestinationName}`;
    if (match.Action === "deny") return this.add("fail", "intention", subject + " denies it", name);
    if (match.Action === "allow") this.add("ok", "intention", subject + " allows it");
    const rules = match.Permissions?.map(({ Action, HTTP }) => `${Action} ${describeMatch(HTTP)}`).join("; ");
    if (rules) this.add("warn", "intention", `${subject} needs Envoy and decides per request: ${rules}`);
    if (match.JWT) this.add("warn", "intention", subject + " needs Envoy and requires a JWT");
    return true;
  }

  private async checkLocalProxies() {
    for (const { ID, Service: name, Kind, Proxy } of Object.values((await this.get<Record<string, Service>>("proxy", "agent/services")) ?? {})) {
      if (!Kind || (!sameName(name, this.source) && !this.receivers.has(name) && !sameName(Proxy?.DestinationServiceName, this.source))) continue;
      const status = await this.get<ProxyStatus>("proxy", "agent/connect/status/" + ID);
      if (status) this.checkProxy(ID, Kind !== "connect-proxy", !this.receivers.has(name), status);
    }
  }

  /** Whether a problem is with a whole part that this connection needs. */
  private blocksPath(problem: string, isSource: boolean) {
    const name = this.destination.toLowerCase();
    const parts = isSource ? [`upstream "${name}":`, `listener "${name}:`, `cluster "${name}.`] : ["the public listener:", "the local service:", 'listener "public_listener:', 'cluster "local_app"'];
    return ["the whole proxy:", ...parts].some((part) => problem.toLowerCase().startsWith(part));
  }

  private checkProxy(id: string, isGateway: boolean, isSource: boolean, { Streams, Configured, Problems = [], Warnings = [], ReadError, CertificateExpiry }: ProxyStatus) {
    if (!Streams) {
      this.add(isGateway ? "warn" : "note", "proxy", `${id} has no Envoy connected${isGateway ? "" : "; a built-in proxy reports to its own log"}`);
    } else if (!Configured) {
      this.add("fail", "proxy", `${id} is waiting for its configuration. ${ReadError ?? ""}`);
    } else {
      for (const problem of Problems) this.add(this.blocksPath(problem, isSource) ? "fail" : "warn", "proxy", `${id} is degraded: ${problem}`);
      for (const warning of Warnings) this.add("note", "proxy", `${id}: ${warning}`);
      if (ReadError) this.add("warn", "proxy", `${id} has stale or missing data: ${ReadError}`);
      if (!Problems.length && !ReadError) this.add("ok", "proxy", `${id} is connected and has rejected nothing`);
      if (CertificateExpiry) this.checkExpiry("The leaf certificate of " + id, CertificateExpiry);
    }
  }
}
