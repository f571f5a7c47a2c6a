// Key history, and the value editor.

import assert from "node:assert/strict";
import { until } from "../cluster.mjs";
import { assertAccessible, fill, gone, navigate, press, shows, submit, visit } from "../harness.mjs";

export default {
  async "key history is enabled, rolled back by check-and-set, purged and disabled"({ dc1 }) {
    await dc1.put("kv/app/limit?flags=7", "ten");
    const page = await visit(dc1, "kv/app/limit/edit?history");
    await shows(page, ".pane", "History is off");
    await page.getByRole("link", { name: "folder" }).click();
    await press(page, "Enable history");
    await fill(page, { "Maximum age": "a month" });
    await press(page, "Save");
    await shows(page, ".problem", "a month");
    await fill(page, { "Maximum age": "48h" });
    await submit(page, "Save");
    await dc1.put("kv/app/limit", "zero");
    await page.getByRole("link", { name: "app/limit" }).click();
    await press(page, "Roll back to this");
    await shows(page, "dialog .comparison", /- zero\s\+ ten/);
    await dc1.put("kv/app/limit", "five");
    await shows(page, ".versions", "five");
    await press(page, "Roll back");
    await shows(page, "dialog .problem", "changed");
    assert.equal(await dc1.get("kv/app/limit?raw"), "five");
    await submit(page, "Cancel");
    await press(page.locator(".versions li").last(), "Roll back to this");
    await submit(page, "Roll back");
    const [{ Value, Flags }] = await dc1.get("kv/app/limit");
    assert.deepEqual([atob(Value), Flags], ["ten", 7]);
    await press(page, "Purge history");
    await submit(page, "Purge history");
    await shows(page, ".pane", "No earlier versions");
    await navigate(page, "kv/app/");
    await press(page, "Disable history");
    await submit(page, "Disable history");
    await shows(page, ".pane", "are not kept");
  },

  async "key history restores a deleted key and a deleted folder"({ dc1 }) {
    await dc1.put("kv-history/policy/flags/");
    for (const name of ["a", "b", "c/d"]) await dc1.put("kv/flags/" + name, name);
    await dc1.delete("kv/flags/?recurse");
    const page = await visit(dc1, "kv");
    await page.locator(".pane").getByRole("link", { name: "flags/" }).click();
    await shows(page, "tr", /flags\/c\/d deleted/);
    await press(page, "Roll back folder");
    await shows(page, "dialog", "3 keys to restore");
    await assertAccessible(page);
    await dc1.put("kv/flags/late", "x");
    await press(page, "Roll back");
    await shows(page, "dialog .problem", "changed");
    await shows(page, "dialog", "1 key to delete");
    await submit(page, "Roll back");
    assert.deepEqual((await dc1.get("kv/flags/?recurse")).map(({ Value }) => atob(Value)), ["a", "b", "c/d"]);
    await page.getByLabel("Deleted keys only").check();
    await gone(page, "tr", "flags/a");
    await page.getByRole("link", { name: "flags/late" }).click();
    await press(page, "Roll back to this");
    await submit(page, "Roll back");
    assert.equal(await dc1.get("kv/flags/late?raw"), "x");
  },

  async "the key editor keeps large numbers, 64-bit flags and unsaved input"({ dc1 }) {
    await dc1.put("kv/ids.json?flags=18446744073709551557", '{"id":12345678901234567891,"ratio":1.0}');
    const page = await visit(dc1, "kv/ids.json/edit");
    await press(page, "Format");
    await page.getByRole("link", { name: "Nodes" }).click(); // the question whether to discard is answered with no
    await press(page, "Save");
    await shows(page, ".note", "Saved");
    assert.equal(await dc1.get("kv/ids.json?raw"), '{\n  "id": 12345678901234567891,\n  "ratio": 1.0\n}\n');
    await page.reload();
    await press(page, "Move");
    await fill(page, { "New name": "moved.json" });
    await submit(page, "Move");
    assert.match(dc1.cli("kv", "get", "-detailed", "moved.json"), /Flags +18446744073709551557/);
  },

  async "history: it names who wrote and who deleted a key"(cluster) {
    const { dc1 } = cluster;
    const { SecretID, AccessorID } = await cluster.token("cleanup-job", 'key_prefix "blame/" { policy = "write" }');
    const reader = await cluster.token("blame-reader", 'key_prefix "blame/" { policy = "read" }');
    await dc1.put("kv-history/policy/blame/");
    await dc1.put("kv/blame/password", "x");
    dc1.cli("kv", "delete", "-token=" + SecretID, "blame/password");
    const page = await visit(dc1, "kv/blame/?q=passw");
    await shows(page, "tr", new RegExp(`blame/password deleted.*cleanup-job ${AccessorID}`));
    await page.locator(".found .row", { hasText: "deleted" }).click();
    await shows(page, ".versions li:first-child", `Deleted by cleanup-job ${AccessorID}`);
    await shows(page, ".versions li:last-child", "Written by Initial Management Token");
    await assertAccessible(page);
    const limited = await visit(dc1, "kv/blame/password/edit", { token: reader.SecretID });
    await shows(limited, ".versions", `Deleted by ${AccessorID}`);
  },

  async "history: a folder goes back past several pushes, by change, time or index"({ dc1 }) {
    await dc1.put("kv-history/policy/push/");
    const push = (value) => dc1.put("txn", ["a", "b"].map((name) => ({ KV: { Verb: "set", Key: "push/" + name, Value: btoa(value) } })));
    const values = async () => (await dc1.get("kv/push/?recurse")).map(({ Value }) => atob(Value));
    await push("good");
    const [good] = await dc1.get("kv-history/versions/push/a");
    const page = await visit(dc1, "kv/push/", { timezoneId: "Asia/Tokyo" });
    await until(() => Date.now() > Date.parse(good.Time) + 2000); // versions carry whole seconds
    const firstBad = (await push("bad")).Results[0].KV.ModifyIndex;
    await push("worse");
    const rollBack = async (choice, fields = {}) => {
      await press(page, "Roll back folder");
      await page.getByLabel("State to restore").selectOption(choice);
      await fill(page, fields);
      await shows(page, "dialog", "2 keys to restore");
      await submit(page, "Roll back");
    };
    await rollBack(String(firstBad));
    assert.deepEqual(await values(), ["good", "good"]);
    await rollBack("index", { Index: String(firstBad) });
    assert.deepEqual(await values(), ["bad", "bad"]);
    const inTokyo = new Date(Date.parse(good.Time) + 1000 + 9 * 3600_000).toISOString().slice(0, 19);
    await rollBack("time", { "Local time": inTokyo.replace(/:00$/, "") });
    assert.deepEqual(await values(), ["good", "good"]);
  },

  async "history: a rollback beyond one transaction is split on request"({ partner }) {
    await partner.put("kv-history/policy/large/");
    for (let n = 0; n < 34; ++n) await partner.put("kv/large/" + n, "x".repeat(500_000));
    await partner.delete("kv/large/?recurse");
    const page = await visit(partner, "../partner/kv/large/");
    await press(page, "Roll back folder");
    await shows(page, "dialog .problem", "split");
    await shows(page, "dialog", "List earlier changes");
    await page.getByLabel("Split into several transactions").check();
    await shows(page, "dialog", "34 keys to restore");
    await submit(page, "Roll back");
    await shows(page, ".note", /Folder rolled back in \d+ transactions/);
    assert.equal((await partner.get("kv/large/?keys")).length, 34);
  },
};
