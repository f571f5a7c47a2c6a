// Runs the tests of this folder against one cluster, or takes screenshots of it.

import { Cluster } from "../cluster.mjs";
import { loaded, navigate, runTests, shows, visit } from "../harness.mjs";
import { fillShop, flap, register } from "../shop.mjs";
import access from "./access.mjs";
import bulk from "./bulk.mjs";
import health from "./health.mjs";
import history from "./history.mjs";
import keys from "./keys.mjs";
import maintenance from "./maintenance.mjs";
import mesh from "./mesh.mjs";
import oidc from "./oidc.mjs";
import outage from "./outage.mjs";
import overview from "./overview.mjs";
import pages, { PAGES } from "./pages.mjs";

const TESTS = { ...health, ...overview, ...access, ...oidc, ...mesh, ...history, ...keys, ...bulk, ...maintenance, ...pages, ...outage };

async function withShop(work) {
  const cluster = new Cluster();
  try {
    await cluster.ready();
    await fillShop(cluster);
    await work(cluster);
  } finally {
    await cluster.stop();
  }
}

/** These tests provoke refusals and outages, and Chromium logs each failed request. */
export const runSecuredTests = () => withShop((cluster) => runTests(TESTS, cluster, /Failed to load resource/));

async function photograph(page, folder, name) {
  await loaded(page);
  for (const width of [1280, 390]) {
    await page.setViewportSize({ width, height: 720 });
    for (const colorScheme of ["light", "dark"]) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: `${folder}/secured-${name.replace(/\W+/g, "-")}-${colorScheme}-${width}.png` });
    }
  }
}

export function takeSecuredScreenshots(folder) {
  return withShop(async ({ dc1, servers }) => {
    await flap(dc1, "queue");
    await register(dc1, "cart", Array(4).fill("passing"));
    await dc1.put("protection/cart", { Threshold: 0.5 });
    await register(dc1, "cart", ["passing", "critical", "critical", "critical"]);
    await photograph(await visit(dc1, "", { token: null }), folder, "login");
    const page = await visit(dc1, "");
    const tour = async (paths, prefix = "") => {
      for (const [path, text] of Object.entries(paths)) {
        await navigate(page, path);
        await shows(page, ".page", text);
        await photograph(page, folder, prefix + path);
      }
    };
    await tour({ "services/cart": "Protection is active", ...PAGES });
    await Promise.all(servers.slice(1).map((server) => server.kill()));
    await tour({ cluster: "Quorum lost", overview: "server-3" }, "outage-");
  });
}
