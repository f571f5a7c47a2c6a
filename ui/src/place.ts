// Where the page is: the address says all that can be sent to somebody else.

const root = document.documentElement.dataset;
export const home = root.path ?? "/ui/";

export interface Place {
  datacenter: string;
  /** The first part behind the datacenter; empty at the top. */
  page: string;
  /** What follows it, decoded. */
  rest: string[];
  query: URLSearchParams;
}

/** Browsers resolve the segments "." and "..", even if escaped, so these get a semicolon. A name's own one is escaped. */
function encode(part: string) {
  return /^\.\.?$/.test(part) ? part + ";" : encodeURIComponent(part);
}

function decode(part: string) {
  if (/^\.\.?;$/.test(part)) return part.slice(0, -1);
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

function datacenterIn(path: string) {
  return decode(path.slice(home.length).split("/")[0]) || root.datacenter || "dc1";
}

/** The datacenter that is shown, read and written. Moving to another one loads the interface anew. */
export const datacenter = datacenterIn(location.pathname);
export const localDatacenter = datacenterIn(home);
/** Whether it is the agent's own. Members, received events and check histories exist only for that one. */
export const isLocal = datacenter === localDatacenter;

export function datacenterAddress(name: string, ...parts: string[]) {
  return home + [name, ...parts].map(encode).join("/");
}

export function here(): Place {
  const parts = location.pathname.slice(home.length).split("/").map(decode);
  return {
    datacenter,
    page: parts[1] ?? "",
    rest: parts.slice(2),
    query: new URLSearchParams(location.search),
  };
}

/** The address of a page; parts are encoded. */
export function to(page: string, ...rest: string[]) {
  return datacenterAddress(datacenter, page, ...rest);
}

export function explainAddress(source: string, destination: string) {
  return `${to("troubleshoot")}?${new URLSearchParams({ source, destination })}`;
}

export function keyAddress(key: string) {
  return to("kv", ...key.split("/"), "edit");
}
export function folderAddress(folder: string) {
  return folder ? to("kv", ...folder.split("/")) : to("kv");
}

/** Carries the current search over to another address. */
export function withSearch(address: string) {
  const q = here().query.get("q");
  return q ? address + (address.includes("?") ? "&" : "?") + new URLSearchParams({ q }) : address;
}

const listeners = new Set<() => void>();
export function onMove(listener: () => void) {
  listeners.add(listener);
}
function moved() {
  listeners.forEach((listener) => listener());
}

export function go(address: string, replace = false) {
  history[replace ? "replaceState" : "pushState"](null, "", address);
  moved();
}

/** Changes what stands behind the question mark, without a new step in the history. Empty values are left out. */
export function note(values: Record<string, string>) {
  const query = new URLSearchParams(location.search);
  for (const [name, value] of Object.entries(values)) {
    if (value) query.set(name, value);
    else query.delete(name);
  }
  const text = query.toString();
  history.replaceState(null, "", location.pathname + (text && "?" + text));
  moved();
}

const hasUnsavedInput = () => document.querySelector("[data-unsaved]") !== null;

/** Links within the interface do not load it anew. */
function follow(event: MouseEvent) {
  const link = (event.target as Element).closest?.("a");
  const plain = event.button === 0 && !event.metaKey && !event.ctrlKey && !event.shiftKey && !event.altKey;
  if (!link || !plain || event.defaultPrevented || link.target || link.hasAttribute("download")) return;
  if (link.origin !== location.origin || !link.pathname.startsWith(home) || datacenterIn(link.pathname) !== datacenter) return;
  event.preventDefault();
  if (link.pathname !== location.pathname && hasUnsavedInput() && !confirm("Discard your changes?")) return;
  if (link.href !== location.href) go(link.href);
}

export function startMoving() {
  addEventListener("beforeunload", (event) => hasUnsavedInput() && event.preventDefault());
  addEventListener("popstate", moved);
  document.addEventListener("click", follow);
}
