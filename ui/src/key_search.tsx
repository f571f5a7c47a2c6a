// The keys whose names match a search. The names are read once and filtered in the browser, so typing sends no request.

import { h } from "preact";
import { read, unlessMissing } from "./api";
import { POLICIES, historyPath } from "./history/api";
import type { Policy, Version } from "./history/api";
import { Icon } from "./icons";
import { List } from "./list";
import { folderAddress, keyAddress, withSearch } from "./place";
import { SLOW_MS } from "./poll";
import { wordTest } from "./search";
import { View } from "./view";
import { LoadState } from "./widgets/page";
import { plural } from "./words";

const REFRESH_MS = 10_000;

const readNames = async (signal: AbortSignal) => (await unlessMissing(read<string[]>("kv/?keys&stale", signal))) ?? { value: [] };

async function readDeletedNames(signal: AbortSignal) {
  const { value } = await read<Version[]>(historyPath("versions", "") + "?recurse&keys&stale", signal);
  return { value: value.filter(({ Deleted }) => Deleted).map(({ Key }) => Key) };
}

export class KeySearch extends View<{ text: string; current?: string }> {
  render() {
    const { text, current } = this.props;
    const names = this.poll<string[]>("key names", readNames, REFRESH_MS);
    const deleted = this.read<Policy[]>(POLICIES).value?.length ? this.poll("deleted key names", readDeletedNames, SLOW_MS).value : [];
    const test = wordTest(text);
    const matching = (all: string[] = []) => all.filter((name) => test(name.toLowerCase()));
    const found = matching(names.value);
    // The two lists differ in age, so a key that was written again may be in both.
    const gone = new Set(matching(deleted));
    if (gone.size > 0) for (const name of found) gone.delete(name);
    const row = (name: string) => {
      const isFolder = name.endsWith("/");
      const leaf = (
        <span class="leaf" title={name}>
          <Icon of={isFolder ? "folder" : "key"} />
          <span class="cut tail"><span>{name}</span></span>
          {gone.has(name) && <span class="badge critical">deleted</span>}
        </span>
      );
      return { key: name, href: withSearch(isFolder ? folderAddress(name) : keyAddress(name)), current: name === current, cells: [leaf] };
    };
    return (
      <div class="found">
        <div class="found-head">
          <LoadState of={names} />
          {names.ready && <p class="soft" role="status">{plural(found.length, "key")} found{gone.size > 0 && `, and ${gone.size.toLocaleString()} deleted`}</p>}
        </div>
        <List key={text} label="Matching keys" kind="tree" dense items={found.concat([...gone])} columns={[{ title: "Key" }]} row={row} />
      </div>
    );
  }
}
