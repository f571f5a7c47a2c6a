// The agent's HTTP API, as far as single calls go.

import { datacenter } from "./place";

/** Every request names the datacenter that is shown, except those about the agent itself. */
export function apiPath(path: string) {
  if (path.startsWith("agent/") || path === "catalog/datacenters") return "/v1/" + path;
  return `/v1/${path}${path.includes("?") ? "&" : "?"}dc=${encodeURIComponent(datacenter)}`;
}

const SECRET = "secret"; // in the storage of this tab: no cookie, and nothing in the address

/** What goes with every request. */
export function headers(secret = sessionStorage.getItem(SECRET)): Record<string, string> {
  return secret ? { "X-Consul-Token": secret } : {};
}

export function loggedIn() {
  return sessionStorage.getItem(SECRET) !== null;
}
/** The page begins anew, so that nothing stays of what somebody else was shown. */
export async function logIn(secret: string) {
  await call("GET", "acl/token/self", undefined, secret);
  sessionStorage.setItem(SECRET, secret);
  location.reload();
}
export function logOut() {
  sessionStorage.removeItem(SECRET);
  location.reload();
}

export class Refusal extends Error {
  constructor(
    readonly status: number,
    text: string,
  ) {
    super(text || `The agent answers ${status}.`);
  }
}

async function call(method: string, path: string, body?: BodyInit, secret?: string): Promise<Response> {
  // The browser or the agent would normalize such a path to that of something else.
  if (/\/\/|\/\.\.?(\/|$)/.test(path.split("?")[0])) throw new Refusal(400, 'A name cannot contain "//", or "." or ".." between slashes.');
  let answer: Response;
  try {
    answer = await fetch(apiPath(path), { method, headers: headers(secret), cache: "no-store", body });
  } catch {
    throw new Refusal(0, "The agent cannot be reached. Nothing is known of whether this was done.");
  }
  if (answer.ok) return answer;
  throw new Refusal(answer.status, (await answer.text()).trim());
}

export async function get<T>(path: string): Promise<T> {
  return (await (await call("GET", path)).json()) as T;
}
export async function put<T>(path: string, body?: BodyInit): Promise<T> {
  return (await (await call("PUT", path, body)).json()) as T;
}
export async function post<T>(path: string, body: BodyInit): Promise<T> {
  return (await (await call("POST", path, body)).json()) as T;
}
export async function remove<T>(path: string): Promise<T> {
  return (await (await call("DELETE", path)).json()) as T;
}

/** A name or key as a part of a path. */
export function encodePath(text: string) {
  return text.split("/").map(encodeURIComponent).join("/");
}

export interface Self {
  Config: { Datacenter: string; NodeName: string; NodeID: string; Server: boolean; Version: string };
  DebugConfig?: { DNSPort?: number; DNSDomain?: string };
  Member?: { Addr?: string };
  Stats?: Record<string, Record<string, string>>;
}

let self: Promise<Self> | null = null;
/** Who the agent is; asked once. */
export function whoIsIt(): Promise<Self> {
  self ??= get<Self>("agent/self").catch((error) => {
    self = null;
    throw error;
  });
  return self;
}
