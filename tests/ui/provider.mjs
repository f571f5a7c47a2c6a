// An OpenID Connect provider on loopback, at which everybody is logged in as Ada.

import { generateKeyPairSync, randomUUID, sign } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import { text } from "node:stream/consumers";

const encode = (value) => Buffer.from(JSON.stringify(value)).toString("base64url");

export class Provider {
  /** Replaces parameters of the redirect back to the interface. */
  overrides = {};
  /** The URL of the latest such redirect. */
  redirect = "";
  #nonces = new Map();
  #keys = generateKeyPairSync("rsa", { modulusLength: 2048 });
  #server = http.createServer((request, response) => this.#answer(request, response));

  static async start() {
    const provider = new Provider();
    await once(provider.#server.listen(0, "127.0.0.1"), "listening");
    provider.url = `http://127.0.0.1:${provider.#server.address().port}`;
    return provider;
  }

  stop() {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  #idToken(nonce) {
    const iat = Math.floor(Date.now() / 1000);
    const body = `${encode({ alg: "RS256" })}.${encode({ iss: this.url, aud: "ui", sub: "ada", nonce, iat, exp: iat + 600 })}`;
    return `${body}.${sign("sha256", Buffer.from(body), this.#keys.privateKey).toString("base64url")}`;
  }

  async #answer(request, response) {
    const { url } = this;
    const { pathname, searchParams } = new URL(request.url, url);
    const json = (status, body) => response.writeHead(status, { "Content-Type": "application/json" }).end(JSON.stringify(body));
    if (pathname === "/authorize") {
      const code = randomUUID();
      this.#nonces.set(code, searchParams.get("nonce"));
      this.redirect = `${searchParams.get("redirect_uri")}?${new URLSearchParams({ code, state: searchParams.get("state"), ...this.overrides })}`;
      return response.writeHead(302, { Location: this.redirect }).end();
    }
    if (pathname === "/token") {
      const nonce = this.#nonces.get(new URLSearchParams(await text(request)).get("code"));
      return nonce ? json(200, { id_token: this.#idToken(nonce) }) : json(400, { error: "invalid_grant" });
    }
    if (pathname === "/keys") return json(200, { keys: [this.#keys.publicKey.export({ format: "jwk" })] });
    return json(200, { issuer: url, authorization_endpoint: url + "/authorize", token_endpoint: url + "/token", jwks_uri: url + "/keys" });
  }
}
