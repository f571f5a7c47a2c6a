// Intentions, topology, routing, config entries, prepared queries and peers.

import assert from "node:assert/strict";
import { until } from "../cluster.mjs";
import { assertAccessible, button, fill, gone, navigate, press, shows, submit, visit } from "../harness.mjs";
import { intentions } from "../shop.mjs";

const exact = (source, destination) => `connect/intentions/exact?source=${source}&destination=${destination}`;

export default {
  async "a denied edge is explained and allowed, and the topology follows"({ dc1 }) {
    const page = await visit(dc1, "services/checkout/topology");
    for (const card of [/edge.*denied/, /web.*allowed/, /inventory.*per request/, /payments.*down.*allowed/, /ledger.*denied/]) await shows(page, ".card", card);
    assert.equal(await page.locator(".edge.denied").count(), 2);
    await page.getByRole("link", { name: "Explain edge" }).click();
    await shows(page, ".verdict", "edge cannot reach checkout");
    await press(page, "Create intention");
    await submit(page, "Save");
    await shows(page, ".verdict", "edge can reach checkout");
    await page.goBack();
    await shows(page, ".card", /edge.*allowed/);
    await dc1.delete(exact("edge", "checkout"));
    await shows(page, ".card", /edge.*denied/);
  },

  async "explanations agree with connect explain"({ dc1, client }) {
    const Upstreams = [{ DestinationName: "shipping", DestinationPeer: "partner", LocalBindPort: 9000 }, { DestinationName: "checkout", Datacenter: "dc2", LocalBindPort: 9001 }];
    await client.put("agent/service/register", { Name: "returns", Port: 8080, Connect: { SidecarService: { Proxy: { Upstreams } } } });
    const EnvoyExtensions = [{ Name: "builtin/lua", Arguments: { ProxyType: "connect-proxy", Listener: "inbound", Script: "-- empty" } }];
    await dc1.put("config", { Kind: "service-defaults", Name: "returns", EnvoyExtensions });
    await until(async () => (await dc1.get("health/connect/returns")).length === 1);
    const page = await visit(client, "troubleshoot");
    const pairs = ["web checkout", "edge web", "checkout ledger", "checkout payments", "checkout inventory", "web ledger", "nobody nothing", "returns shipping", "returns checkout", "web returns"];
    for (const [source, destination] of pairs.map((pair) => pair.split(" "))) {
      await fill(page, { "From service": source, "To service": destination });
      await press(page, "Explain");
      await until(async () => {
        const [findings, verdict] = client.cli("connect", "explain", source, destination).trim().split("\n\n");
        const shown = await page.locator(".findings li").evaluateAll((all) => all.map(({ children }) => [children[0].textContent, children[1].textContent]));
        assert.deepEqual(shown.sort(), findings.split("\n").map((line) => line.toLowerCase().split(/ +/, 2)).sort());
        return (await page.locator(".verdict").textContent()).trim() === verdict;
      });
    }
    await shows(page, ".findings li", /builtin\/lua of returns/);
    await dc1.delete("config/service-defaults/returns");
    await client.put("agent/service/deregister/returns");
  },

  async "the intention editor keeps other fields and refuses to overwrite"({ dc1 }) {
    const path = "config/service-intentions/orders";
    const first = { Action: "allow", HTTP: { PathExact: "/a", Header: [{ Name: "x", Suffix: "y", Invert: true }] } };
    await dc1.put("config", { ...intentions("orders", { Name: "cart", Permissions: [first] }), Meta: { owner: "shop" } });
    const page = await visit(dc1, "services/orders/intentions", { viewport: { width: 360, height: 700 } });
    await press(page, "Edit cart to orders");
    await press(page, "Add permission");
    const second = page.getByRole("group", { name: "Permission 2" });
    await second.getByLabel("Effect").selectOption("deny");
    await second.getByLabel("POST").check();
    await fill(second, { Path: "admin" });
    await press(page, "Save");
    await shows(page, ".problem", "PathPrefix");
    await assertAccessible(page);
    await fill(second, { Path: "/admin" });
    await press(page, "Move up");
    await dc1.put(exact("audit", "orders"), { Action: "deny" });
    await submit(page, "Save");
    const { Sources, Meta } = await dc1.get(path);
    assert.deepEqual(Meta, { owner: "shop" });
    assert.deepEqual(Sources.map((one) => one.Permissions ?? one.Action), [[{ Action: "deny", HTTP: { PathPrefix: "/admin", Methods: ["POST"] } }, first], "deny"]);

    await press(page, "Edit audit to orders");
    await dc1.put(exact("audit", "orders"), { Action: "allow" });
    await press(page, "Save");
    await shows(page, ".problem", "Someone else has changed");
    await submit(page, "Cancel");
    await press(page, "New intention");
    await fill(page, { "Source service": "cart" });
    await press(page, "Save");
    await shows(page, ".problem", "already exists");
    await submit(page, "Cancel");
    await shows(page, "tr", /audit.*allow/);
    for (const source of ["audit", "cart"]) {
      await press(page, `Edit ${source} to orders`);
      await press(page, "Delete");
      await submit(page, "Confirm delete");
    }
    await assert.rejects(dc1.get(path), /404/);
  },

  async "an intention from the CLI keeps its ID and metadata"({ dc1 }) {
    dc1.cli("intention", "create", "-meta", "ticket=7", "cron", "reports");
    const { ID } = await dc1.get(exact("cron", "reports"));
    const page = await visit(dc1, "intentions");
    await press(page, "Edit cron to reports");
    await page.getByLabel("Action", { exact: true }).selectOption("deny");
    await submit(page, "Save");
    const { Action, Meta } = await dc1.get("connect/intentions/" + ID);
    assert.deepEqual([Action, Meta], ["deny", { ticket: "7" }]);
    await page.getByRole("link", { name: "dc2", exact: true }).click();
    await shows(page, ".filtered", "Read-only here");
    await shows(page, "tr", /cron.*deny/);
    assert.equal(await button(page, "New intention").count(), 0);
  },

  async "a config entry is edited without loss, and a conflict is shown"({ dc1 }) {
    const entry = { Kind: "service-resolver", Name: "search", ConnectTimeout: "7s" };
    const page = await visit(dc1, "config");
    await press(page, "New entry");
    await page.getByLabel("Template").selectOption("service-splitter");
    await page.getByLabel("Definition").pressSequentially("typed");
    for (const text of ["typed", "Splits"]) await shows(page, ".code", text);
    for (const [Definition, error] of [["{,", "line 1"], [JSON.stringify({ ...entry, Subset: {} }), "Subset"], [JSON.stringify({ ...entry, Name: "checkout" }), "already exists"]]) {
      await fill(page, { Definition });
      await press(page, "Save");
      await shows(page, ".problem", error);
    }
    await fill(page, { Definition: JSON.stringify(entry) });
    await page.keyboard.press("Escape"); // the question whether to discard is answered with no
    await submit(page, "Save");
    await press(page, "service-resolver/search");
    await fill(page, { Definition: (await page.getByLabel("Definition").inputValue()).replace("7s", "8s") });
    await dc1.put("config", { ...entry, ConnectTimeout: "9s" });
    await press(page, "Save");
    await shows(page, ".conflict", "9s");
    await assertAccessible(page);
    const timeout = async () => (await dc1.get("config/service-resolver/search")).ConnectTimeout;
    assert.equal(await timeout(), "9s");
    await press(page, "Keep my version");
    await submit(page, "Save");
    assert.equal(await timeout(), "8s");
    for (const name of ["proxy-defaults/global", "ingress-gateway/edge", "service-intentions/inventory"]) {
      const before = await dc1.get("config/" + name);
      await press(page, name);
      await submit(page, "Save");
      assert.deepEqual({ ...(await dc1.get("config/" + name)), ModifyIndex: before.ModifyIndex }, before);
    }
    await navigate(page, "services/search/routing");
    await shows(page, ".card", "search in dc1");
    await dc1.put("config", { ...entry, Redirect: { Service: "archive", Datacenter: "dc2" } });
    await shows(page, ".card", "archive in dc2");
  },

  async "a prepared query is executed, edited and deleted"({ dc1 }) {
    const page = await visit(dc1, "queries");
    await press(page, "Execute");
    await shows(page, "dialog", /dc2 after 1 failover.*archive-1/);
    await submit(page, "Close");
    await press(page, "New query");
    await fill(page, { Definition: '{"Name": "any-web", "Service": {"Service": "web", "OnlyPasing": true}}' });
    await press(page, "Save");
    await shows(page, ".problem", "Service.OnlyPasing");
    await fill(page, { Definition: '{"Name": "any-web", "Service": {"Service": "web", "OnlyPassing": true}}' });
    await submit(page, "Save");
    await press(page, "any-web");
    await fill(page, { Definition: (await page.getByLabel("Definition").inputValue()).replace("any-web", "good-web") });
    await submit(page, "Save");
    assert.equal((await dc1.get("query/good-web/explain")).Query.Service.OnlyPassing, true);
    await press(page, "good-web");
    await press(page, "Delete");
    await submit(page, "Confirm delete");
    await gone(page, "tr", "good-web");
  },

  async "a peering is deleted and set up again"({ dc1, partner }) {
    const page = await visit(dc1, "peers/partner");
    await press(page, "Delete peering");
    await submit(page, "Delete peering");
    await until(async () => (await dc1.get("peerings")).length === 0);
    await partner.delete("peering/shop");
    await until(async () => (await partner.get("peerings")).length === 0);
    const other = await visit(partner, "../partner/peers");
    await press(other, "Generate token");
    await fill(other, { "Name for the other cluster": "shop" });
    await press(other, "Generate");
    await press(page, "Establish peering");
    await fill(page, { "Name for the other cluster": "partner", "Token from the other cluster": await other.locator("dialog pre").textContent() });
    await submit(page, "Establish");
    await shows(page, "tr", /partner.*active/);
    await navigate(page, "peers/partner/shipping");
    await shows(page, "tr", "shipping-2");
  },

  async "troubleshoot: a healthy sidecar does not hide that its instances fail"({ partner }) {
    const add = (Service, Status) => partner.put("catalog/register", { Node: "lone", Address: "10.4.0.1", Service, Check: { CheckID: Service.Service, ServiceID: Service.Service, Name: "Alive", Status } });
    const sidecar = (name, Upstreams) => add({ Kind: "connect-proxy", Service: name + "-proxy", Port: 21000, Proxy: { DestinationServiceName: name, DestinationServiceID: name, Upstreams } }, "passing");
    await sidecar("front", [{ DestinationName: "back", LocalBindPort: 9000 }]);
    await sidecar("back");
    await add({ Service: "back" }, "critical");
    const page = await visit(partner, "../partner/troubleshoot?source=front&destination=back");
    await shows(page, ".verdict", "front cannot reach back");
    await shows(page, ".decisive", /0 of 1 instances of back are healthy.*alias check/);
    await add({ Service: "back" }, "passing");
    await page.reload();
    await shows(page, ".verdict", "front can reach back");
    await partner.put("catalog/deregister", { Node: "lone" });
  },
};
