// Logging in and out: with a token's secret, or through an OpenID Connect provider.

import { Refusal, call, keepToken, message } from "./api";
import { datacenter, home } from "./place";

/** In local storage: the datacenter whose auth method issued the token. Absent for a token that was pasted. */
const ISSUER = "discovery-token-issuer";
/** In this tab's storage: the login that waits for the provider, and an error for the next page to show. */
const PENDING = "discovery-login";
const FAILURE = "discovery-login-failure";

const CALLBACK = home + "oidc/callback";

interface Pending {
  method: string;
  datacenter: string;
  nonce: string;
  state: string;
  returnTo: string;
}

function take(name: string) {
  const value = sessionStorage.getItem(name);
  sessionStorage.removeItem(name);
  return value;
}

/** Why the login or logout that led to this page failed. */
export const sessionFailure = take(FAILURE);

export async function logIn(secret: string) {
  if (!/^[\x20-\x7e]+$/.test(secret)) throw new Error("This is not a token's secret ID.");
  await call("GET", "acl/token/self?stale", undefined, { secret });
  localStorage.removeItem(ISSUER);
  keepToken(secret);
  location.reload();
}

/** Destroys a token that a login here has created. A pasted one may be in use elsewhere, and is only forgotten. */
export async function logOut() {
  const issuer = localStorage.getItem(ISSUER);
  try {
    if (issuer) await call("POST", "acl/logout?dc=" + encodeURIComponent(issuer), undefined, { signal: AbortSignal.timeout(10_000) });
  } catch (error) {
    const isGone = error instanceof Refusal && error.message.includes("ACL not found");
    if (!isGone) sessionStorage.setItem(FAILURE, `This browser has forgotten the token, but it may stay valid until it expires or is deleted: ${message(error)}`);
  }
  localStorage.removeItem(ISSUER);
  keepToken(null);
  location.reload();
}

/** Sent without a token, because the stored one may have expired. */
async function oidc<T>(step: string, dc: string, body: object): Promise<T> {
  return (await call("POST", `acl/oidc/${step}?dc=${encodeURIComponent(dc)}`, JSON.stringify(body), { secret: "" })).json();
}

export async function beginOidcLogin(method: string) {
  // crypto.randomUUID() would need HTTPS.
  const nonce = Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");
  const { AuthURL } = await oidc<{ AuthURL: string }>("auth-url", datacenter, { AuthMethod: method, RedirectURI: location.origin + CALLBACK, ClientNonce: nonce });
  const url = new URL(AuthURL);
  const state = url.searchParams.get("state");
  if (!/^https?:$/.test(url.protocol) || !state) throw new Error("The provider's authorization URL is invalid.");
  const pending: Pending = { method, datacenter, nonce, state, returnTo: location.href };
  sessionStorage.setItem(PENDING, JSON.stringify(pending));
  location.assign(url);
}

export const isOidcCallback = location.pathname === CALLBACK;

/** Exchanges the provider's code for a token, and goes back to the page on which the login began. */
export async function finishOidcLogin() {
  const answer = new URLSearchParams(location.search);
  history.replaceState(null, "", home);
  const pending: Pending | null = JSON.parse(take(PENDING) ?? "null");
  try {
    // Anyone can craft such a link, so nothing of it is used or shown unless the state matches.
    if (!pending || answer.get("state") !== pending.state) throw new Error("the response does not belong to a login that was started in this tab.");
    const code = answer.get("code");
    if (!code || answer.has("error")) throw new Error(`the provider answered: ${[answer.get("error") ?? "no code", answer.get("error_description")].filter(Boolean).join(": ")}`);
    const { SecretID } = await oidc<{ SecretID: string }>("callback", pending.datacenter, { AuthMethod: pending.method, ClientNonce: pending.nonce, State: pending.state, Code: code });
    localStorage.setItem(ISSUER, pending.datacenter);
    keepToken(SecretID);
  } catch (error) {
    sessionStorage.setItem(FAILURE, "Login failed: " + message(error));
  }
  location.replace(pending?.returnTo ?? home);
}
