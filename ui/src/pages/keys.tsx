import { h } from "preact";
import type { Child } from "preact";
import { loggedIn } from "../api";
import { deleteFolder, importAll } from "../bulk";
import { FolderHistory } from "../history/folder";
import { Icon } from "../icons";
import { stringifyWithFlags } from "../json";
import { KeySearch } from "../key_search";
import { List } from "../list";
import { Command, Copy, Dialog, Problem, attempt, say } from "../parts";
import { folderAddress, go, here, keyAddress, note, to, withSearch } from "../place";
import { Search } from "../search";
import { quotedUrl } from "../shell";
import { MAX_MOVED, download, list, move, readExport, toExport } from "../store";
import type { Entry, Exported } from "../store";
import { View } from "../view";
import { Filtered } from "../widgets/page";
import { plural } from "../words";
import { Editor, NewKey } from "./editor";

const MAX_OPEN = 40; // the agent lets a page watch some more things than that

interface Leaf {
  key: string;
  level: number;
  open?: boolean;
}

/** What an address says: the key that is edited, or the folder that is looked at or gets a new key. */
function chosen() {
  const parts = here().rest;
  const last = parts[parts.length - 1];
  const before = parts.slice(0, -1).join("/");
  if (last === "create") return { folder: before && before + "/", create: true };
  if (last === "edit" && before) return { key: before, folder: before.slice(0, before.lastIndexOf("/") + 1) };
  const path = parts.join("/");
  if (path === "" || path.endsWith("/") || here().query.has("prefix")) return { folder: path };
  return { key: path, folder: path.slice(0, path.lastIndexOf("/") + 1) };
}

function above(folder: string) {
  const folders: string[] = [];
  for (let end = folder.indexOf("/"); end >= 0; end = folder.indexOf("/", end + 1)) folders.push(folder.slice(0, end + 1));
  return folders;
}

type Asked = "delete" | "move" | "import" | "";

export class Keys extends View<{}, { open: string[]; at: string; asked: Asked; found: Entry[]; name: string; rows: Exported[]; file: string }> {
  state = { open: above(chosen().folder), at: chosen().folder, asked: "" as Asked, found: [] as Entry[], name: "", rows: [] as Exported[], file: "" };

  componentDidUpdate(props: {}, state: any) {
    super.componentDidUpdate(props, state);
    const { folder } = chosen(); // who comes to a place sees where it is
    if (folder !== this.state.at) this.setState({ at: folder, open: [...new Set([...this.state.open, ...above(folder)])].slice(-MAX_OPEN) });
  }

  private toggle(folder: string) {
    const { open } = this.state;
    this.setState({ open: open.includes(folder) ? open.filter((one) => !one.startsWith(folder)) : [...open, folder].slice(-MAX_OPEN) });
  }

  /** The rows of the tree, as far as it is open. */
  private leaves(folder: string, level: number, out: Leaf[]) {
    const names = [...this.see<number>("keys", folder).rows.keys()].filter((name) => name !== folder);
    const isFolder = (name: string) => name.endsWith("/");
    names.sort((a, b) => Number(isFolder(b)) - Number(isFolder(a)) || (a < b ? -1 : 1));
    for (const key of names) {
      const open = isFolder(key) ? this.state.open.includes(key) : undefined;
      out.push({ key, level, open });
      if (open) this.leaves(key, level + 1, out);
    }
    return out;
  }

  /** Reads all keys of the folder, and asks what is to be done with them. */
  private ask(asked: Asked, folder: string) {
    attempt(async () => this.setState({ found: await list(folder), name: folder, asked }));
  }
  private readonly close = () => this.setState({ asked: "", found: [], rows: [], file: "" });

  private erase(folder: string) {
    const { found } = this.state;
    this.close();
    attempt(async () => {
      if (await deleteFolder(folder, found)) go(folderAddress(folder.slice(0, folder.lastIndexOf("/", folder.length - 2) + 1)));
    });
  }

  private rename(event: Event, folder: string) {
    event.preventDefault();
    const { found, name } = this.state;
    const target = name.endsWith("/") ? name : name + "/";
    attempt(async () => {
      await move(found, (key) => target + key.slice(folder.length));
      this.close();
      go(folderAddress(target));
      say(`${plural(found.length, "key")} moved to ${target}`);
    });
  }

  private async readFile(event: Event) {
    const file = (event.target as HTMLInputElement).files?.[0];
    if (file) await attempt(async () => this.setState({ rows: readExport(await file.text()), file: file.name }));
  }

  private bring() {
    const { rows, found } = this.state;
    this.close();
    attempt(() => importAll(rows, found));
  }

  private dialog(folder: string): Child {
    const { asked, found, name, rows, file } = this.state;
    if (asked === "delete") {
      return (
        <Dialog title={`Delete ${plural(found.length, "key")}?`} onClose={this.close}>
          <p>
            Everything below <code>{folder || "the root"}</code> will be deleted. You can undo this for 15 seconds.
          </p>
          <div class="buttons">
            <button onClick={this.close}>Cancel</button>
            <button class="danger" onClick={() => this.erase(folder)}>Delete</button>
          </div>
        </Dialog>
      );
    }
    if (asked === "move") {
      return (
        <Dialog title="Move this folder" onClose={this.close}>
          <form onSubmit={(event: Event) => this.rename(event, folder)}>
            <label>
              New name
              <input type="text" value={name} onInput={(event: Event) => this.setState({ name: (event.target as HTMLInputElement).value })} />
            </label>
            <p class="soft">{found.length > MAX_MOVED ? `One transaction can move ${MAX_MOVED} keys, and this folder has ${found.length}.` : `${plural(found.length, "key")} will be moved in one transaction.`}</p>
            <div class="buttons">
              <button type="button" onClick={this.close}>Cancel</button>
              <button class="primary" disabled={!name || name === folder || found.length > MAX_MOVED}>Move</button>
            </div>
          </form>
        </Dialog>
      );
    }
    if (asked === "import") {
      const old = new Map(found.map((entry) => [entry.Key, entry.Value ?? ""]));
      const changed = rows.filter((row) => old.has(row.key) && old.get(row.key) !== row.value).length;
      return (
        <Dialog title="Import keys" onClose={this.close}>
          <label>
            File from “kv export”
            <input type="file" accept=".json,application/json" onChange={(event: Event) => this.readFile(event)} />
          </label>
          <p class="soft">
            {file ? `${plural(rows.length, "key")} in ${file}: ${rows.filter((row) => !old.has(row.key)).length} new, ${changed} with a different value.` : "You can review the changes before anything is written."}
          </p>
          <div class="buttons">
            <button onClick={this.close}>Cancel</button>
            <button class="primary" disabled={rows.length === 0} onClick={() => this.bring()}>{changed ? `Import and change ${changed}` : "Import"}</button>
          </div>
        </Dialog>
      );
    }
    return null;
  }

  private folderPane(folder: string, isEmpty: boolean): Child {
    const writable = this.can("key", "write-prefix", folder);
    return (
      <div class="pane">
        <div class="pane-head">
          <h2 class="cut">{folder || "All keys"}</h2>
          {folder && <Copy text={folder} what="the folder name" />}
        </div>
        {isEmpty && <p class="soft">No keys to show.</p>}
        {isEmpty && writable && <Command title="Create a key from a shell" text={`curl -X PUT ${quotedUrl("kv/config/color")} -d blue`} />}
        <div class="buttons start">
          <button onClick={() => attempt(async () => download((folder.replace(/\W+/g, "-") || "keys") + ".json", stringifyWithFlags(toExport(await list(folder)), "\t")))}>Export</button>
          {writable && <button onClick={() => this.ask("import", "")}>Import</button>}
          {writable && folder.endsWith("/") && <button onClick={() => this.ask("move", folder)}>Move</button>}
          {writable && folder.endsWith("/") && <button class="danger" onClick={() => this.ask("delete", folder)}>Delete</button>}
        </div>
        <FolderHistory key={"history " + folder} folder={folder} />
      </div>
    );
  }

  render() {
    const { key, folder, create } = chosen();
    const top = this.see<number>("keys", "");
    const search = here().query.get("q") ?? "";
    const searches = search.trim() !== "";
    const leaves = searches ? [] : this.leaves("", 1, []);
    const leftOut = searches ? 0 : ["", ...this.state.open].reduce((sum, one) => sum + this.see("keys", one).leftOut, 0);
    const isEmpty = top.ready && top.rows.size === 0;
    return (
      <section class={"page filled keys" + (key || create ? " has-key" : "") + (searches ? " searches" : "")}>
        <header class="page-head">
          <h1 tabIndex={-1}>Key/Value</h1>
          <span class="gap" />
          <a class="button quiet-link narrow-only" href={withSearch(folderAddress(folder))}>
            <Icon of="back" /> {searches ? "Results" : "All keys"}
          </a>
          <Search label="Search key names" value={search} onText={(q) => note({ q })} suggest={() => []} />
          {!create && (this.can("key", "write", folder) || (isEmpty && loggedIn())) && <a class="button primary" href={to("kv", ...folder.split("/").filter(Boolean), "create")}>New key</a>}
        </header>
        <Filtered when={top.filtered} />
        {top.error && <Problem text={top.error} />}
        {leftOut > 0 && <p class="soft intro">The tree leaves out {plural(leftOut, "entry", "entries")} of large folders. Search finds every key.</p>}
        <div class={isEmpty && !searches ? "split no-tree" : "split"}>
          {searches && <KeySearch key="search" text={search} current={key} />}
          {!isEmpty && !searches && (
            <List
              label="Keys"
              kind="tree"
              tree
              items={leaves}
              columns={[{ title: "Key" }]}
              row={(leaf) => ({
                key: leaf.key,
                href: leaf.open === undefined ? keyAddress(leaf.key) : folderAddress(leaf.key),
                level: leaf.level,
                open: leaf.open,
                current: leaf.key === key || (!key && leaf.key === folder),
                toggle: leaf.open === undefined ? undefined : () => this.toggle(leaf.key),
                cells: [
                  <span class={leaf.open === undefined ? "leaf" : "leaf folder"} style={{ paddingLeft: (leaf.level - 1) * 1.1 + "rem" }}>
                    <span
                      class={leaf.open ? "twist open" : "twist"}
                      onClick={(event: Event) => {
                        if (leaf.open === undefined) return;
                        event.preventDefault();
                        this.toggle(leaf.key);
                      }}
                    >
                      {leaf.open !== undefined && <Icon of="open" />}
                    </span>
                    <Icon of={leaf.open === undefined ? "key" : "folder"} />
                    <span class="cut">{leaf.key.slice(leaf.key.lastIndexOf("/", leaf.key.length - 2) + 1)}</span>
                  </span>,
                ],
              })}
            />
          )}
          {create ? <NewKey key={"new " + folder} folder={folder} /> : key ? <Editor key={key} name={key} /> : this.folderPane(folder, isEmpty)}
        </div>
        {this.dialog(folder)}
      </section>
    );
  }
}
