// The order of problems, warnings about the cluster, and versions.

import assert from "node:assert/strict";
import { assertAccessible, editResponse, gone, navigate, shows, visit } from "../harness.mjs";

const NODES = ["rack-1", "rack-2", "rack-3", "rack-4", "rack-5"];
const check = (Node, CheckID, Status, ServiceID) => ({ Check: { Verb: "set", Check: { Node, CheckID, Name: CheckID, Status, ServiceID } } });
const instances = (Service, failing) =>
  NODES.flatMap((Node, n) => [{ Service: { Verb: "set", Node, Service: { ID: Service, Service } } }, check(Node, Service, n < failing ? "critical" : "passing", Service)]);

export default {
  async "overview: the worst service comes first, a failed node holds its services, and its address finds them"({ partner }) {
    const nodes = NODES.map((Node, n) => ({ Node: { Verb: "set", Node: { Node, Address: "10.7.0." + [10, 11, 12, 13, 1][n] } } }));
    const services = Object.entries({ "a-fine": 0, "b-fine": 0, "c-slight": 1, "z-worst": 3 }).flatMap(([name, failing]) => instances(name, failing));
    const other = { Service: { Verb: "set", Node: "rack-1", Service: { ID: "elsewhere", Service: "elsewhere" } } };
    await partner.put("txn", [...nodes, ...services, other, check("rack-5", "power", "critical")]);
    const page = await visit(partner, "../partner/overview");
    await shows(page, "h1", "1 node critical, 4 services degraded");
    assert.deepEqual(await page.locator(".trouble > .tools > a").allTextContents(), ["rack-5", "z-worst", "c-slight"]);
    await page.getByText("2 services affected").click();
    assert.deepEqual(await page.locator(".affected a").allInnerTexts(), ["a-fine", "b-fine"]);

    await page.getByRole("link", { name: /^Services/ }).first().click();
    const names = () => page.locator(".row .name > .cut").allTextContents();
    await shows(page, ".row", "elsewhere");
    const degraded = ["z-worst", "c-slight", "a-fine", "b-fine"];
    assert.deepEqual((await names()).slice(0, 4), degraded);
    for (const [text, expected] of [["10.7.0.1", degraded], ["10.7. else", ["elsewhere"]]]) {
      await page.getByRole("combobox").fill(text);
      await shows(page, ".chips button", "All " + expected.length);
      assert.deepEqual(await names(), expected);
    }
    await page.getByRole("link", { name: /^Nodes/ }).click();
    await shows(page, "h1", "Nodes");
    await page.getByRole("combobox").fill("10.7.0.12");
    await shows(page, ".chips button", /^All 1$/);
    for (const Node of NODES) await partner.put("catalog/deregister", { Node });
  },

  async "overview: warnings show their remedies, advice is folded, and old agents are marked"({ dc1 }) {
    const page = await visit(dc1, "events");
    const Findings = [
      { Check: "setting", Severity: "advice", Node: "", Message: "No audit log", Remedy: "Add an audit block" },
      { Check: "disk", Severity: "warning", Node: "server-2", Message: "<img src=x> is nearly full", Remedy: "Free some space" },
      { Check: "certificate", Severity: "critical", Node: "server-1", Message: "The certificate has expired", Remedy: "Renew it" },
      { Check: "server", Severity: "warning", Node: "server-3", Message: "The server is down", Remedy: "Run `discoveryd agent`" },
    ];
    await page.route("**/v1/operator/doctor*", (route) => route.fulfill({ json: { Findings } }));
    await navigate(page, "overview");
    await shows(page, "h1", "3 cluster warnings");
    assert.deepEqual(await page.locator(".remedy:visible").allTextContents(), ["Renew it", "Run discoveryd agent", "Free some space"]);
    await page.getByText("1 recommendation").click();
    await page.getByText("Add an audit block").waitFor();
    assert.equal(await page.locator("img").count(), 0);
    await assertAccessible(page);

    const versions = { "server-1": "0.10.0", "server-2": "0.10.0", "server-3": "0.9.1" };
    await editResponse(page, "**/v1/agent/members*", (members) => members.map((member) => ({ ...member, Tags: { ...member.Tags, discoveryd: versions[member.Name] } })));
    await navigate(page, "cluster");
    await shows(page, ".page", "2 of 4 agents run discoveryd 0.10.0");
    assert.deepEqual(await page.getByRole("table", { name: "members" }).locator(".badge").allTextContents(), ["Consul or before 0.3", "0.9.1"]);

    await page.route("**/v1/operator/doctor*", (route) => route.fulfill({ status: 404 })); // an older agent
    await Promise.all([page.waitForResponse(/doctor/), navigate(page, "overview")]);
    await gone(page, ".doctor");
    assert.equal(await page.getByText("could not be checked").count(), 0);
  },
};
