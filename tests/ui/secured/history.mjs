// Key history, and the value editor.

import assert from "node:assert/strict";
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
};
