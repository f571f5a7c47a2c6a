// Maintenance of other nodes than the one that serves the page.

import assert from "node:assert/strict";
import { until } from "../cluster.mjs";
import { button, editResponse, fill, gone, navigate, press, shows, submit, visit } from "../harness.mjs";

const inMaintenance = async (server, node) => (await server.get("health/node/" + node)).map(({ CheckID }) => CheckID).filter((id) => id.includes("maintenance"));

async function toggle(page, label) {
  await press(page, label);
  await submit(page, label);
}

export default {
  async "maintenance: a node without an agent is switched, and never brought back"({ dc1 }) {
    await dc1.put("catalog/register", { Node: "appliance", Address: "10.3.0.1", NodeMeta: { rack: "7" } });
    const before = await dc1.get("catalog/node/appliance");
    const page = await visit(dc1, "nodes/appliance");
    await press(page, "Start maintenance");
    await fill(page, { Reason: "new fan" });
    await submit(page, "Start maintenance");
    await shows(page, ".checks", "new fan");
    await toggle(page, "End maintenance");
    await gone(page, ".checks", "new fan");
    assert.deepEqual(await dc1.get("catalog/node/appliance"), before);

    await page.route("**/v1/txn*", (route) => dc1.put("catalog/deregister", { Node: "appliance" }).then(() => route.continue()));
    await press(page, "Start maintenance");
    const [response] = await Promise.all([page.waitForResponse(/txn/), press(page.getByRole("dialog"), "Start maintenance")]);
    assert.equal(response.status(), 409);
    assert.equal(await dc1.get("catalog/node/appliance"), null);
  },

  async "maintenance: another agent keeps it until maint -disable, and an old one gets the command"(cluster) {
    const { dc1, client } = cluster;
    const { SecretID } = await cluster.token("spool-team", `node_prefix "" { policy = "read" } service_prefix "spool" { policy = "write" }`);
    const registrar = Object.assign(Object.create(client), { token: SecretID });
    await registrar.request("PUT", "agent/service/register", { Name: "spool", Port: 8080, Connect: { SidecarService: {} } });
    await until(async () => (await dc1.get("health/connect/spool")).length === 1);
    const page = await visit(dc1, "services/spool", { token: SecretID });
    let version;
    await editResponse(page, "**/v1/agent/members*", (members) => members.map((member) => ({ ...member, Tags: { ...member.Tags, discoveryd: version } })));
    await shows(page, ".facts", "spool-sidecar-proxy");
    await press(page, "Start maintenance");
    await shows(page, "dialog", /older than discoveryd 0.3.*maint -enable -service=spool/);
    assert.equal(await button(page.getByRole("dialog"), "Start maintenance").count(), 0);
    await submit(page, "Cancel");

    version = "0.3.0";
    await toggle(page, "Start maintenance");
    const both = ["_service_maintenance:spool", "_service_maintenance:spool-sidecar-proxy"];
    assert.deepEqual(await inMaintenance(dc1, "client-1"), both);
    await toggle(page, "End maintenance");
    assert.deepEqual(await inMaintenance(dc1, "client-1"), []);
    await toggle(page, "Start maintenance");

    // A starting agent compares its node with the catalog. The stray check shows when it has done so.
    await client.kill();
    await dc1.put("txn", [{ Check: { Verb: "set", Check: { Node: "client-1", CheckID: "stray-maintenance" } } }]);
    client.start();
    await until(async () => !(await inMaintenance(dc1, "client-1")).includes("stray-maintenance"));
    assert.deepEqual(await inMaintenance(dc1, "client-1"), both);
    assert.match(registrar.cli("maint", "-disable", "-service=spool"), /now disabled/);
    await gone(page, ".checks", "Service Maintenance Mode");
    await until(async () => (await inMaintenance(dc1, "client-1")).length === 0);

    registrar.cli("maint", "-enable", "-service=spool");
    await press(page, "End maintenance");
    await shows(page, "dialog", /started on the node's agent.*maint -disable -service=spool/);
    await submit(page, "Cancel");
    await navigate(page, "nodes/client-1");
    await shows(page, ".page", "Sessions on this node");
    assert.equal(await button(page, "Start maintenance").count(), 0, "the token may not write the node");
    await client.put("agent/service/deregister/spool");
  },
};
