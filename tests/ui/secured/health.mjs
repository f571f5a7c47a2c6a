// Service states, maintenance, flapping and the protection threshold.

import assert from "node:assert/strict";
import { until } from "../cluster.mjs";
import { assertAccessible, fill, gone, navigate, press, shows, submit, visit } from "../harness.mjs";
import { flap, register } from "../shop.mjs";

export default {
  async "down sorts before degraded, and a node has its own status"({ dc1 }) {
    const page = await visit(dc1, "");
    await shows(page, "h1", "1 service down, 1 service degraded");
    await navigate(page, "services");
    await shows(page, ".row:nth-child(1)", /^paymentsdown/);
    await shows(page, ".row:nth-child(2)", /^checkoutdegraded/);
    await navigate(page, "nodes");
    await shows(page, ".row:has(.mark.passing)", "app-1");
    await dc1.put("catalog/register", { Node: "app-1", Address: "10.2.0.11", Check: { Name: "disk", Status: "warning" } });
    await shows(page, ".row:has(.mark.warning)", "app-1");
    await navigate(page, "nodes/app-1");
    await shows(page, ".plain li:has(.mark.warning)", "mail-1");
    await dc1.put("catalog/deregister", { Node: "app-1", CheckID: "disk" });
  },

  async "maintenance is switched on the agent's own instances"({ dc1 }) {
    await dc1.put("agent/service/register", { Name: "cache" });
    const page = await visit(dc1, "services/cache");
    await press(page, "Start maintenance");
    await fill(page, { Reason: "new disk & cable" });
    await submit(page, "Start maintenance");
    await shows(page, ".checks", "new disk & cable");
    await press(page, "End maintenance");
    await submit(page, "End maintenance");
    await gone(page, ".checks", "new disk");
  },

  async "a flapping check is marked while it passes"({ dc1 }) {
    await flap(dc1, "queue");
    const page = await visit(dc1, "services/web");
    await shows(page, ".instance", "web-1");
    assert.equal(await page.getByText("flapping").count(), 0);
    for (const path of ["", "services", "services/queue", "nodes/app-1", "checks/app-1/queue-1"]) {
      await navigate(page, path);
      await shows(page, ".badge", "flapping");
    }
  },

  async "protection is set up and shown while it is active"({ dc1 }) {
    await register(dc1, "cart", Array(4).fill("passing"));
    const page = await visit(dc1, "services/cart");
    await press(page, "Set threshold");
    await fill(page, { "Threshold (%)": "half" });
    await press(page, "Save");
    await shows(page, ".problem", "percentage");
    await fill(page, { "Threshold (%)": "75%" });
    await submit(page, "Save");
    await register(dc1, "cart", ["passing", "critical", "critical", "critical"]);
    await shows(page, ".conflict", /Protection is active.*1 of 4.*75%.*2 failing instances/);
    await until(async () => (await page.locator(".instance:has(.mark.critical)", { hasText: "protected" }).count()) === 2);
    await assertAccessible(page);
    for (const path of ["", "services"]) {
      await navigate(page, path);
      await shows(page, ".badge", "protection active");
    }
    await navigate(page, "services/cart");
    await press(page, "Remove threshold");
    await submit(page, "Remove threshold");
    await gone(page, ".conflict");
    await gone(page, ".badge", "protected");
  },
};
