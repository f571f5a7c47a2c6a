// Delete, Undo, Import and rollback of many or large keys.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { assertAccessible, press, shows, submit, visit } from "../harness.mjs";

const contents = async (server, folder) => (await server.get(`kv/${folder}?recurse`)).map(({ Key, Value, Flags }) => [Key, Value, Flags]);

async function deleteFolder(server, folder) {
  const page = await visit(server, "kv/" + folder);
  await press(page, "Delete");
  await submit(page, "Delete");
  return page;
}

export default {
  async "bulk: Undo restores many values and large ones"({ dc1 }) {
    for (let n = 0; n < 100; ++n) await dc1.put(`kv/undo/${n}?flags=${n}`, String(n).padEnd(5000));
    await dc1.put("kv/undo/large?flags=7", "x".repeat(512 * 1024));
    const before = await contents(dc1, "undo/");
    const page = await deleteFolder(dc1, "undo/");
    await shows(page, ".note", "101 keys deleted");
    await press(page, "Undo");
    await shows(page, ".note", "101 keys restored");
    assert.deepEqual(await contents(dc1, "undo/"), before);
    await dc1.delete("kv/undo/?recurse");
  },

  async "bulk: Undo stays after an error and names what it could not restore"({ dc1 }) {
    for (const name of ["a", "b", "c"]) await dc1.put("kv/retry/" + name, "old");
    const page = await deleteFolder(dc1, "retry/");
    await shows(page, ".note", "3 keys deleted");
    await page.route("**/v1/txn*", (route) => route.abort(), { times: 1 });
    await press(page, "Undo");
    await shows(page, ".note", /0 keys restored, 3 not.*unreachable/);
    await dc1.put("kv/retry/a", "old"); // as if the failed request had written it
    await dc1.put("kv/retry/b", "new");
    await press(page, "Undo");
    await shows(page, ".note", "2 keys restored, 1 not: retry/b.");
    await assertAccessible(page);
    assert.deepEqual((await contents(dc1, "retry/")).map(([, value]) => atob(value)), ["old", "new", "old"]);
    const [file] = await Promise.all([page.waitForEvent("download"), press(page, "Download these")]);
    assert.deepEqual(JSON.parse(readFileSync(await file.path(), "utf8")), [{ key: "retry/b", flags: 0, value: btoa("old") }]);
    await dc1.delete("kv/retry/b");
    await press(page, "Undo");
    await shows(page, ".note", "3 keys restored");
    assert.equal(await dc1.get("kv/retry/b?raw"), "old");
  },

  async "bulk: a delete that leaves a key out can be undone"({ dc1 }) {
    for (const name of ["a", "b"]) await dc1.put("kv/part/" + name, "old");
    const page = await visit(dc1, "kv/part/");
    await press(page, "Delete");
    await shows(page, "dialog", "2 keys");
    await dc1.put("kv/part/b", "new");
    await submit(page, "Delete");
    await shows(page, ".note", "1 key deleted, 1 not: part/b.");
    await press(page, "Undo");
    await shows(page, ".note", "1 key restored");
    assert.deepEqual((await contents(dc1, "part/")).map(([, value]) => atob(value)), ["old", "new"]);
  },

  async "bulk: Import splits refused batches and names the keys that it cannot write"({ dc1 }) {
    const row = (name, bytes) => ({ key: "import/" + name, flags: 1, value: btoa("v".repeat(bytes)) });
    const rows = [...Array.from({ length: 130 }, (_, n) => row(n, 5000)), row("large", 400_000), row("oversized", 600_000), row("last", 1)];
    const page = await visit(dc1, "kv");
    // An agent with a lower limit than the default.
    await page.route("**/v1/txn*", (route) => (route.request().postData().length > 100_000 ? route.fulfill({ status: 413, body: "too large" }) : route.continue()));
    await press(page, "Import");
    await page.locator("dialog input[type=file]").setInputFiles({ name: "keys.json", mimeType: "application/json", buffer: Buffer.from(JSON.stringify(rows)) });
    await shows(page, "dialog", "133 keys");
    await submit(page, "Import");
    await shows(page, ".note", /132 keys imported, 1 not: import\/oversized.*too large/);
    assert.equal((await contents(dc1, "import/")).length, 132);
    await dc1.delete("kv/import/?recurse");
  },

  async "bulk: a folder rollback shows locked keys and names those that it skips"({ dc1 }) {
    await dc1.put("kv-history/policy/held/");
    const { ID } = await dc1.put("session/create", {});
    await dc1.put("kv/held/a", "old");
    await dc1.put("txn", [{ KV: { Verb: "set", Key: "held/a", Value: btoa("new") } }, { KV: { Verb: "lock", Key: "held/lock", Session: ID } }]);
    const page = await visit(dc1, "kv/held/");
    await press(page, "Roll back folder");
    await shows(page, "dialog", "1 key locked by a session");
    await press(page, "Roll back");
    await shows(page, "dialog .problem", "is locked");
    await page.getByLabel("Skip keys that are locked").check();
    await shows(page, "dialog", "1 key to skip");
    await submit(page, "Roll back");
    await shows(page, ".note", "1 key skipped: held/lock");
    assert.equal(await dc1.get("kv/held/a?raw"), "old");
    await dc1.put("session/destroy/" + ID);
  },
};
