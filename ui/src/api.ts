// The agent's HTTP API, as far as single calls go.

import { parseWithFlags } from "./json";
import { datacenter } from "./place";

/** Every request names the datacenter that is shown, except those about the agent itself. */
export function apiPath(path: string) {
  if (path.startsWith("agent/") || path === "catalog/datacenters" || /[?&]dc=/.test(path)) return "/v1/" + path;
  return `/v1/${path}${path.includes("?") ? "&" : "?"}dc=${encodeURIComponent(datacenter)}`;
}

const SECRET = "discovery-token"; // shared by all tabs: no cookie, and nothing in the address
addEventListener("storage", ({ key }) => (key === SECRET || key === null) && location.reload());

/** What goes with every request. */
export function headers(secret = localStorage.getItem(SECRET)): Record<string, string> {
  return secret ? { "X-Consul-Token": secret } : {};
}

export function loggedIn() {
  return localStorage.getItem(SECRET) !== null;
}

/** Null forgets the token. The page must be loaded anew afterwards, so that nothing stays of what somebody else was shown. */
export function keepToken(secret: string | null) {
  if (secret === null) localStorage.removeItem(SECRET);
  else localStorage.setItem(SECRET, secret);
}

export class Refusal extends Error {
  constructor(
    readonly status: number,
    text: string,
  ) {
    super(text || `The agent responded with status ${status}.`);
  }
}

export const message = (error: unknown) => (error instanceof Error ? error.message : String(error));

/** Turns a 404 into undefined. */
export function unlessMissing<T>(request: Promise<T>) {
  return request.catch((error) => (error instanceof Refusal && error.status === 404 ? undefined : Promise.reject(error)));
}

export async function call(method: string, path: string, body?: BodyInit, { secret, signal }: { secret?: string; signal?: AbortSignal } = {}): Promise<Response> {
  // The browser or the agent would normalize such a path to that of something else.
  if (/\/\/|\/\.\.?(\/|$)/.test(path.split("?")[0])) throw new Refusal(400, 'A name cannot contain "//", or "." or ".." between slashes.');
  let answer: Response;
  try {
    answer = await fetch(apiPath(path), { method, headers: headers(secret), cache: "no-store", body, signal });
  } catch {
    throw new Refusal(0, signal?.aborted ? "The request timed out." : "The agent is unreachable." + (method === "GET" ? "" : " The request may or may not have been applied."));
  }
  if (answer.ok) return answer;
  throw new Refusal(answer.status, (await answer.text()).trim());
}

export async function get<T>(path: string): Promise<T> {
  return parseWithFlags<T>(await (await call("GET", path)).text());
}
export async function read<T>(path: string, signal: AbortSignal) {
  const answer = await call("GET", path, undefined, { signal });
  return { value: parseWithFlags<T>(await answer.text()), filtered: answer.headers.get("X-Consul-Results-Filtered-By-ACLs") === "true" };
}

export const afterWrite = new Set<() => void>();

async function write<T>(method: string, path: string, body?: BodyInit): Promise<T> {
  const text = await (await call(method, path, body)).text();
  afterWrite.forEach((listener) => listener());
  return JSON.parse(text || "null") as T;
}
export const put = <T>(path: string, body?: BodyInit) => write<T>("PUT", path, body);
export const post = <T>(path: string, body: BodyInit) => write<T>("POST", path, body);
export const remove = <T>(path: string) => write<T>("DELETE", path);

/** A name or key as a part of a path. */
export function encodePath(text: string) {
  return text.split("/").map(encodeURIComponent).join("/");
}

export interface Self {
  Config: { Datacenter: string; PrimaryDatacenter?: string; NodeName: string; NodeID: string; Server: boolean; Version: string };
  DebugConfig?: { DNSPort?: number; DNSDomain?: string };
  Member?: { Addr?: string; Tags?: Record<string, string> };
  Stats?: Record<string, Record<string, string>>;
}

let self: Promise<Self> | null = null;
/** Who the agent is; asked once. */
export function whoIsIt(): Promise<Self> {
  self ??= get<Self>("agent/self?releases").catch((error) => {
    self = null;
    throw error;
  });
  return self;
}
