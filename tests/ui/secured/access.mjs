// Login, ACL filtering and permissions.

import assert from "node:assert/strict";
import { assertAccessible, button, fill, gone, navigate, press, shows, submit, visit } from "../harness.mjs";

export default {
  async "a visitor is asked to log in, and the login holds for all tabs"({ dc1, root }) {
    const page = await visit(dc1, "", { token: null });
    await shows(page, "h1", "Log in to dc1");
    await assertAccessible(page);
    await navigate(page, "services");
    await shows(page, ".banner", "not logged in");
    await shows(page, ".empty", "No services to show");
    assert.equal(await page.locator(".filtered").count(), 0, "anonymous callers do not learn that something is hidden");
    await press(page, "Log in…");
    await fill(page, { "Token (secret ID)": "wrong" });
    await press(page, "Log in");
    await shows(page, "dialog .problem", "ACL not found");
    await fill(page, { "Token (secret ID)": ` ${root} ` });
    await press(page, "Log in");
    await shows(page, ".row", "payments");
    const tab = await page.context().newPage();
    await tab.goto(dc1.url + "/ui/dc2/services");
    await shows(tab, ".identity", "Initial Management Token");
    await shows(tab, ".row", "archive");
    await press(tab, "Log out");
    await shows(page, ".banner", "not logged in");
    assert.equal(await page.locator(".row").count(), 0);
  },

  async "a limited token gets marked lists and only its own actions"(cluster) {
    const rules = `node_prefix "" { policy = "read" } service "web" { policy = "write" intentions = "write" }
      key_prefix "config/" { policy = "read" } key_prefix "web/" { policy = "write" }`;
    const { SecretID, AccessorID } = await cluster.token("web-team", rules);
    await cluster.dc1.put("kv/web/colour", "blue");
    const page = await visit(cluster.dc1, "", { token: SecretID });
    await shows(page, "h1", "No problems in what you can read");
    for (const path of ["services", "sessions", "queries", "config", "services/web/topology", "intentions"]) {
      await navigate(page, path);
      await shows(page, ".filtered", "Filtered by ACLs");
    }
    await button(page, "Edit edge to web").waitFor();
    await shows(page, "tr", "Storefront");
    assert.equal(await button(page, "Edit web to checkout").count(), 0);

    const actions = page.getByRole("button", { name: /^(Save|Move|Delete)$/ });
    await navigate(page, "kv/web/colour/edit");
    await page.getByRole("link", { name: "New key" }).waitFor();
    await button(page, "Delete").waitFor();
    assert.equal(await actions.count(), 3);
    await navigate(page, "kv/config/checkout.json/edit");
    await shows(page, ".badge", "read-only");
    assert.equal(await actions.count(), 0);
    assert.equal(await page.getByRole("textbox", { name: "Value" }).isEditable(), false);

    await cluster.dc1.delete("acl/token/" + AccessorID);
    await shows(page, ".banner", "Your token was rejected");
  },

  async "a key of the other datacenter is edited through this one"({ dc1, dc2 }) {
    await dc2.put("kv/region", "west");
    const page = await visit(dc1, "../dc2/kv/region/edit");
    await fill(page, { Value: "east" });
    await press(page, "Save");
    await shows(page, ".note", "Saved");
    assert.equal(await dc2.get("kv/region?raw"), "east");
    await gone(page, ".banner");
  },

  async "editing a token keeps what the form does not show"({ dc1 }) {
    const ServiceIdentities = [{ ServiceName: "mail", Datacenters: ["dc2"] }];
    const before = await dc1.put("acl/token", { Description: "mailer", ServiceIdentities, ExpirationTTL: "1h" });
    const page = await visit(dc1, "acls");
    await press(page, "Edit mailer");
    await fill(page, { Description: "abandoned" });
    await submit(page, "Close");
    await press(page, "Edit mailer");
    await fill(page, { "Node identities": "app-1:dc1" });
    await submit(page, "Save");
    const after = await dc1.get("acl/token/" + before.AccessorID);
    assert.deepEqual(after, { ...before, NodeIdentities: [{ NodeName: "app-1", Datacenter: "dc1" }], Hash: after.Hash, ModifyIndex: after.ModifyIndex });
    await press(page, "Edit mailer");
    await press(page, "Clone");
    const secret = await page.locator("dialog pre").textContent();
    assert.notEqual(secret, before.SecretID);
    assert.match(dc1.cli("acl", "token", "read", "-self", "-token=" + secret), /app-1/);
  },

  async "auth methods are edited, and never replaced by a new one"({ dc1 }) {
    const before = await dc1.get("acl/auth-method/ci");
    const page = await visit(dc1, "acls/auth-methods");
    await shows(page, "tr", "${value.job}");
    await press(page, "ci");
    const Definition = (await page.getByLabel("Definition").inputValue()).replace("Build jobs", "Pipelines");
    await fill(page, { Definition });
    await submit(page, "Save");
    await shows(page, "tr", "Pipelines");
    assert.deepEqual((await dc1.get("acl/auth-method/ci")).Config, before.Config);
    await press(page, "New auth method");
    await fill(page, { Definition });
    await press(page, "Save");
    await shows(page, ".problem", "already exists");
    await submit(page, "Cancel");
    await press(page, "${value.job}");
    await press(page, "Delete");
    await submit(page, "Confirm delete");
    await gone(page, "tr", "${value.job}");
  },

  async "tokens: policies and roles are suggested, and the list shows creation and expiry"({ dc1 }) {
    await dc1.put("acl/role", { Name: "on-call" });
    const page = await visit(dc1, "acls");
    await press(page, "New token");
    await fill(page, { Description: "picked", Policies: "read-o", "Expires after": "8h" });
    await button(page, "Add builtin/global-read-only").waitFor();
    assert.equal(await button(page, "Add global-management").count(), 0);
    await page.getByLabel("Policies", { exact: true }).press("Enter");
    for (const name of ["Add on-call", "Add global-management", "Remove global-management"]) await press(page, name);
    await assertAccessible(page);
    await press(page, "Save");
    await shows(page, "dialog pre");
    const token = (await dc1.get("acl/tokens")).find(({ Description }) => Description === "picked");
    assert.deepEqual([...token.Policies, ...token.Roles].map(({ Name }) => Name), ["builtin/global-read-only", "on-call"]);
    await shows(page, ".grant", /^picked.*Created .*, expires /);
    const times = await page.locator(".grant", { hasText: "picked" }).locator("time").evaluateAll((all) => all.map(({ dateTime }) => dateTime));
    assert.deepEqual(times, [token.CreateTime, token.ExpirationTime]);
  },
};
