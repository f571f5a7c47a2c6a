// Login through an OpenID Connect provider.

import assert from "node:assert/strict";
import { until } from "../cluster.mjs";
import { assertAccessible, fill, press, shows, visit } from "../harness.mjs";
import { Provider } from "../provider.mjs";

const storedToken = (page) => page.evaluate(() => localStorage.getItem("discovery-token"));

export default {
  async "OIDC: a login returns to its page, refuses foreign responses, and ends with its token"({ dc1, client }) {
    const provider = await Provider.start();
    try {
      const Config = { OIDCDiscoveryURL: provider.url, OIDCClientID: "ui", OIDCClientSecret: "hush", AllowedRedirectURIs: [client.url + "/ui/oidc/callback"] };
      await dc1.put("acl/auth-method", { Name: "sso", DisplayName: "Company SSO", Type: "oidc", Config });
      await dc1.put("acl/binding-rule", { AuthMethod: "sso", BindType: "service", BindName: "ada" });
      const listed = async () => (await fetch(client.url + "/v1/internal/ui/oidc-auth-methods?stale")).json();
      await until(async () => (await listed()).length > 0);
      assert.deepEqual(await listed(), [{ Name: "sso", DisplayName: "Company SSO", Kind: "oidc" }]);

      const page = await visit(client, "services?q=pay", { token: null });
      const start = page.url();
      const logIn = async (overrides) => {
        provider.overrides = overrides;
        await press(page, "Log in…");
        await press(page, "Log in with Company SSO");
      };
      const refusals = [
        [{ error: "access_denied", error_description: "<img src=x> not in the group" }, "access_denied: <img src=x> not in the group"],
        [{ state: "forged", error_description: "call this number" }, /does not belong to a login that was started in this tab\.$/],
        [{ code: "wrong" }, /Login failed.*exchanging/],
      ];
      for (const [overrides, text] of refusals) {
        await logIn(overrides);
        await shows(page, ".banner p", text);
        assert.deepEqual([page.url(), await storedToken(page), await page.locator("img").count()], [start, null, 0]);
      }
      await assertAccessible(page);

      const [request] = await Promise.all([page.waitForRequest(/acl\/oidc\/callback/), logIn({})]);
      assert.match(request.postDataJSON().ClientNonce, /^[\da-f]{32}$/);
      await shows(page, ".row", "payments");
      assert.equal(page.url(), start);
      const { entries } = await (await page.context().newCDPSession(page)).send("Page.getNavigationHistory");
      assert.deepEqual(entries.filter(({ url }) => url.includes("code=")), []);
      const secret = await storedToken(page);
      await page.goto(provider.redirect);
      await shows(page, ".banner", "does not belong");
      assert.equal(await storedToken(page), secret);

      assert.equal((await dc1.get("acl/tokens?authmethod=sso")).length, 1);
      await press(page, "Log out");
      await shows(page, "h1", "Log in to dc1");
      assert.deepEqual(await dc1.get("acl/tokens?authmethod=sso"), []);

      // A token that was pasted is only forgotten.
      const pasted = await dc1.put("acl/token", { Description: "pasted" });
      await until(() => client.cli("acl", "token", "read", "-self", "-stale", "-token=" + pasted.SecretID));
      const logouts = [];
      page.on("request", (sent) => sent.url().includes("acl/logout") && logouts.push(sent));
      await fill(page, { "Token (secret ID)": pasted.SecretID });
      await press(page, "Log in");
      await press(page, "Log out");
      await shows(page, ".identity", "Not logged in");
      assert.equal(logouts.length, 0);
    } finally {
      provider.stop();
      await dc1.delete("acl/auth-method/sso");
    }
  },
};
