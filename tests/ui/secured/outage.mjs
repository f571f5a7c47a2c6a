// Loss of the quorum, of all servers, and of another datacenter.

import assert from "node:assert/strict";
import { assertAccessible, fill, gone, navigate, press, shows, visit } from "../harness.mjs";
import { flap, register } from "../shop.mjs";

export default {
  async "a hidden tab releases its connection and catches up"({ dc1 }) {
    const page = await visit(dc1, "kv");
    const hide = (value) => {
      Object.defineProperty(document, "hidden", { value, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    };
    await shows(page, ".link-state", "Live");
    await page.evaluate(hide, true);
    await shows(page, ".link-state", "Connecting");
    await dc1.put("kv/while-hidden", "x");
    await page.evaluate(hide, false);
    await shows(page, ".row", "while-hidden");
  },

  async "a lost quorum shows on every page with the age of the data, until it is back"(cluster) {
    const { dc1, dc2, client, servers, root } = cluster;
    await flap(dc1, "replayed");
    const pages = await Promise.all([dc1, dc2, client].map((agent) => visit(agent, "")));
    const [page, , onClient] = pages;
    for (const one of pages) await shows(one, ".trouble", "payments");
    await shows(page, ".trouble", /replayed.*flapping/);
    await Promise.all(servers.slice(1).map((server) => server.kill()));
    for (const one of pages) {
      await shows(one, ".banner", /No leader in dc1.*Data is from/);
      await shows(one, "h1", "Current health is unknown");
      await shows(one, ".link-state", "Stale data");
      await shows(one, ".trouble", "payments");
    }
    const noticed = Date.now();
    for (const name of ["server-2", "server-3"]) await shows(page, ".trouble", name);
    await assertAccessible(page);

    const late = await visit(dc1, "", { token: null });
    await fill(late, { "Token (secret ID)": root });
    await press(late, "Log in");
    await shows(late, ".trouble", "payments");
    assert(Date.parse(await late.locator(".banner time").getAttribute("datetime")) < noticed, "the age counts from the outage, not from loading the page");
    for (const [path, text] of [["intentions", "Storefront"], ["kv/config/checkout.json/edit", "retries"], ["cluster", "Quorum lost: 1 of 3 voters alive, 2 needed"]]) {
      await navigate(late, path);
      await shows(late, ".page", text);
      await shows(late, ".banner", "No leader in dc1");
    }

    await dc1.kill();
    await shows(page, ".banner", /connection to the agent is lost.*Data is from/);
    await shows(pages[1], ".banner", /servers of dc1 are unreachable.*Data is from/);
    await shows(onClient, ".banner.critical", "Data is from");

    await cluster.ready();
    await register(dc1, "recovered", ["passing"]);
    for (const one of pages) {
      await shows(one, ".field", "recovered");
      await gone(one, ".banner, .problem");
      await shows(one, ".link-state", "Live");
    }
    await shows(late, ".page", "3 of 3 voters alive");
    // Changes replayed from the log did not happen at the restart.
    assert.equal(await page.locator(".troubles li", { hasText: "payments" }).locator("time").count(), 0);
    assert.equal(await page.locator(".trouble", { hasText: "replayed" }).count(), 0);
  },

  // This leaves the cluster without the server, so it comes last.
  async "doctor: a killed server shows on the overview"({ dc1, servers }) {
    const page = await visit(dc1, "cluster");
    await shows(page, ".page", "4 of 4 agents run discoveryd");
    await servers[2].kill();
    await navigate(page, "overview");
    await shows(page, ".finding:not(.advice)", "failure-tolerance");
  },
};
