// What must hold on every page: accessibility, and that names stay text.

import assert from "node:assert/strict";
import { assertAccessible, loaded, navigate, press, shows, visit } from "../harness.mjs";
import { intentions, register } from "../shop.mjs";

/** Each page, with something that it shows of the sample data. */
export const PAGES = {
  overview: "0 of 2 instances passing",
  services: "degraded",
  "services/checkout": "connection refused",
  "services/checkout/topology": "per request",
  "services/checkout/routing": /\/beta\*.*90%.*checkout \(v1\) in dc2/,
  "services/edge/upstreams": "shop.example.com",
  "services/egress/services": "mail",
  "nodes/app-1": "Start maintenance",
  "kv/config/": "deleted",
  "kv/config/checkout.json/edit": "retries",
  "kv/config/checkout.json/edit?history": "Roll back to this",
  sessions: "nightly export",
  queries: "nearest-archive",
  intentions: "GET /stock*, header x-shop present",
  config: "service-splitter",
  "troubleshoot?source=checkout&destination=ledger": "Edit intention",
  cluster: /3 of 3 voters.*dc2available/,
  peers: "active",
  "peers/partner": /shipping.*inventory/,
  acls: "global-management",
  "auth-methods": "jwt",
  nonsense: "Page not found",
};

export default {
  async "every page shows its data and is accessible"({ dc1 }) {
    for (const [colorScheme, width] of [["light", 1280], ["dark", 320]]) {
      const page = await visit(dc1, "", { colorScheme, viewport: { width, height: 800 } });
      for (const [path, text] of Object.entries(PAGES)) {
        await navigate(page, path);
        await shows(page, ".page", text);
        await loaded(page);
        await assertAccessible(page);
      }
      if (width === 320) await press(page, "Menu");
      await page.getByRole("link", { name: "Peers" }).click();
      await page.getByText("Live", { exact: true }).waitFor();
    }
  },

  async "markup stays text in the mesh, queries, history and the login name"({ dc1 }) {
    const markup = "<img src=x onerror=alert(1)>&amp;?#%";
    const name = encodeURIComponent(markup);
    await register(dc1, markup, ["passing"], { upstreams: ["web"] });
    await dc1.put("config", intentions(markup, { Name: markup, Action: "deny", Description: markup }));
    await dc1.post("query", { Name: markup, Service: { Service: markup } });
    await dc1.put("acl/binding-rule", { AuthMethod: "ci", BindType: "service", BindName: "a", Selector: `value.job == "${markup}"` });
    await dc1.put("kv/config/" + name, "plain");
    await dc1.put("kv/config/" + name, JSON.stringify([markup]));
    const { SecretID } = await dc1.put("acl/token", { Description: markup, Policies: [{ Name: "global-management" }] });
    const page = await visit(dc1, "", { token: SecretID });
    const places = {
      overview: ".identity",
      "services/web/topology": ".card",
      [`services/${name}/routing`]: ".card",
      [`troubleshoot?source=${name}&destination=${name}`]: ".findings .decisive",
      [`kv/config/${name}/edit`]: ".code-string",
      [`kv/config/${name}/edit?history`]: ".comparison",
      ...Object.fromEntries(["kv/config/", "intentions", "queries", "auth-methods", "config"].map((path) => [path, "td"])),
    };
    for (const [path, selector] of Object.entries(places)) {
      await navigate(page, path);
      await shows(page, selector, markup);
      assert.equal(await page.locator("img").count(), 0, path);
    }
    await press(page, "service-intentions/" + markup);
    await shows(page, "dialog .code-string", markup);
  },
};
