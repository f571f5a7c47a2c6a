// Sample data for the secured cluster: a small shop with a service mesh.

import { generateKeyPairSync } from "node:crypto";
import { until } from "./cluster.mjs";

/** Registers one instance per status, on the nodes app-1, app-2 and so on. With `upstreams`, each gets a sidecar. */
export async function register(server, name, statuses, { upstreams, ...fields } = {}) {
  for (const [i, Status] of statuses.entries()) {
    const ID = `${name}-${i + 1}`;
    const node = { Node: `app-${i + 1}`, Address: `10.2.0.${11 + i}` };
    const common = { Tags: [i ? "replica" : "primary"], Meta: { version: i ? "1" : "2" } };
    const Output = Status === "passing" ? "200 OK" : `dial tcp ${node.Address}:8080: connection refused`;
    const add = (Service, Name) => server.put("catalog/register", { ...node, Service, Check: { CheckID: Service.ID, ServiceID: Service.ID, Name, Status, Output } });
    await add({ ID, Service: name, Port: 8080, ...common, ...fields }, "HTTP health");
    if (!upstreams) continue;
    const Upstreams = upstreams.map((DestinationName, port) => ({ DestinationName, LocalBindPort: 9000 + port }));
    const Proxy = { DestinationServiceName: name, DestinationServiceID: ID, Upstreams };
    await add({ Kind: "connect-proxy", ID: `${ID}-sidecar-proxy`, Service: `${name}-sidecar-proxy`, Port: 21000, ...common, Proxy }, "Sidecar listening");
  }
}

export async function flap(server, name) {
  for (let i = 0; i < 7; ++i) await register(server, name, [i % 2 ? "critical" : "passing"]);
}

export const intentions = (Name, ...Sources) => ({ Kind: "service-intentions", Name, Sources });

const ENTRIES = [
  { Kind: "proxy-defaults", Name: "global", Config: { protocol: "http" } },
  {
    Kind: "service-resolver",
    Name: "checkout",
    Subsets: { v1: { Filter: "Service.Meta.version == 1" }, v2: { Filter: "Service.Meta.version == 2" } },
    Failover: { v1: { Datacenters: ["dc2"] } },
  },
  { Kind: "service-splitter", Name: "checkout", Splits: [{ Weight: 90, ServiceSubset: "v1" }, { Weight: 10, ServiceSubset: "v2" }] },
  { Kind: "service-router", Name: "checkout", Routes: [{ Match: { HTTP: { PathPrefix: "/beta" } }, Destination: { ServiceSubset: "v2" } }] },
  { Kind: "ingress-gateway", Name: "edge", Listeners: [{ Port: 8443, Protocol: "http", Services: [{ Name: "web", Hosts: ["shop.example.com"] }, { Name: "checkout" }] }] },
  { Kind: "terminating-gateway", Name: "egress", Services: [{ Name: "mail" }] },
  intentions("web", { Name: "edge", Action: "allow" }),
  intentions("checkout", { Name: "web", Action: "allow", Description: "Storefront" }),
  intentions("payments", { Name: "checkout", Action: "allow" }),
  intentions("ledger", { Name: "checkout", Action: "deny", Description: "Use payments instead" }, { Name: "payments", Action: "allow" }),
  intentions("inventory", { Name: "checkout", Permissions: [{ Action: "allow", HTTP: { PathPrefix: "/stock", Methods: ["GET"], Header: [{ Name: "x-shop", Present: true }] } }] }),
];

export async function fillShop({ dc1, dc2, partner }) {
  await register(dc1, "web", ["passing", "passing"], { upstreams: ["checkout"] });
  await register(dc1, "checkout", ["passing", "passing", "critical"], { upstreams: ["payments", "inventory", "ledger"] });
  await register(dc1, "payments", ["critical", "critical"], { upstreams: ["ledger"] });
  await register(dc1, "inventory", ["passing", "passing"], { upstreams: [] });
  await register(dc1, "ledger", ["passing"], { upstreams: [] });
  await register(dc1, "mail", ["passing"]);
  await register(dc1, "edge", ["passing"], { Kind: "ingress-gateway" });
  await register(dc1, "egress", ["passing"], { Kind: "terminating-gateway" });
  await until(() => dc2.get("acl/token/self"));
  await register(dc2, "archive", ["passing"]);
  for (const entry of ENTRIES) await dc1.put("config", entry);
  await dc1.post("query", { Name: "nearest-archive", Service: { Service: "archive", Failover: { Datacenters: ["dc2"] } } });
  await dc1.put("session/create", { Name: "nightly export", NodeChecks: [] });

  const key = generateKeyPairSync("ec", { namedCurve: "P-256" }).publicKey.export({ type: "spki", format: "pem" });
  await dc1.put("acl/auth-method", { Name: "ci", Type: "jwt", Description: "Build jobs", MaxTokenTTL: "1h", Config: { JWTValidationPubKeys: [key], ClaimMappings: { job: "job" } } });
  await dc1.put("acl/binding-rule", { AuthMethod: "ci", BindType: "service", BindName: "${value.job}" });

  await register(partner, "shipping", ["passing", "passing"]);
  const { PeeringToken } = await until(() => partner.post("peering/token", { PeerName: "shop" }));
  await until(() => dc1.post("peering/establish", { PeerName: "partner", PeeringToken }));
  const exported = (Name, Peer) => ({ Kind: "exported-services", Name: "default", Services: [{ Name, Consumers: [{ Peer }] }] });
  await partner.put("config", exported("shipping", "shop"));
  await dc1.put("config", exported("inventory", "partner"));

  await dc1.put("kv-history/policy/config/");
  for (const [timeout, retries] of [["2s", 3], ["2s", 5], ["2ms", 5]]) await dc1.put("kv/config/checkout.json", JSON.stringify({ timeout, retries, cache: true }, null, 2));
  await dc1.put("kv/config/currency", "EUR");
  await dc1.delete("kv/config/currency");
}
