// A secured cluster: three servers and a client in dc1, a server in the secondary dc2, and the peer "partner".
// It uses the default ports on several loopback addresses, so it needs the network namespace that tests/ui/run creates.

import assert from "node:assert/strict";
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { networkInterfaces, tmpdir } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import { DAEMON } from "./agent.mjs";

/** Only a hang takes this long. */
export const TIMEOUT_MS = Number(process.env.DISCOVERY_UI_TIMEOUT_MS ?? 60_000);

/** Retries until `condition` returns something truthy. */
export async function until(condition) {
  for (const end = Date.now() + TIMEOUT_MS; ; await pause(50)) {
    try {
      const result = await condition();
      assert(result, `never true: ${condition}`);
      return result;
    } catch (error) {
      if (Date.now() > end) throw error;
    }
  }
}

class ClusterAgent {
  constructor(folder, name, address, token, flags) {
    Object.assign(this, { name, address, token, url: `http://${address}:8500` });
    this.flags = ["agent", "-ui", `-node=${name}`, `-bind=${address}`, `-client=${address}`, `-data-dir=${folder}/data-${name}`, ...flags];
    this.flags.push("-hcl=performance { rpc_hold_timeout = \"3s\" } autopilot { server_stabilization_time = \"1s\" }");
    this.start();
  }

  start() {
    this.process ??= spawn(DAEMON, this.flags, { stdio: "ignore" });
  }

  async kill() {
    if (this.process?.kill("SIGKILL")) await once(this.process, "exit");
    this.process = null;
  }

  async request(method, path, body) {
    const headers = { "X-Consul-Token": this.token, "Content-Type": "application/json" };
    const response = await fetch(`${this.url}/v1/${path}`, { method, headers, body: typeof body === "object" ? JSON.stringify(body) : body });
    const text = await response.text();
    assert(response.ok, `${method} ${path}: ${response.status} ${text}`);
    return text && response.headers.get("Content-Type")?.includes("json") ? JSON.parse(text) : text;
  }
  get = (path) => this.request("GET", path);
  put = (path, body) => this.request("PUT", path, body);
  post = (path, body) => this.request("POST", path, body);
  delete = (path) => this.request("DELETE", path);

  cli(...args) {
    return spawnSync(DAEMON, args, { encoding: "utf8", env: { CONSUL_HTTP_ADDR: this.url, CONSUL_HTTP_TOKEN: this.token } }).stdout;
  }
}

export class Cluster {
  constructor() {
    assert.deepEqual(Object.keys(networkInterfaces()), ["lo"], "start this with tests/ui/run");
    const folder = (this.folder = mkdtempSync(`${tmpdir()}/ui-cluster-`));
    const secrets = `${folder}/secrets`;
    const addresses = ["127.0.1.1", "127.0.1.2", "127.0.1.3"];
    execFileSync(DAEMON, ["secure", secrets, ...addresses]);
    execFileSync(DAEMON, ["tls", "cert", "create", "-server", "-dc=dc2", "-ca=ca.pem", "-key=ca-key.pem"], { cwd: secrets });
    const root = (this.root = readFileSync(`${secrets}/management.token`, "utf8").trim());
    const primary = '-hcl=primary_datacenter = "dc1"';
    this.servers = addresses.map((address, i) => new ClusterAgent(folder, `server-${i + 1}`, address, root, [`-config-file=${secrets}/server-${i + 1}/agent.hcl`, primary]));
    this.dc1 = this.servers[0];
    this.client = new ClusterAgent(folder, "client-1", "127.0.1.4", root, [`-config-file=${secrets}/client/agent.hcl`, "-retry-interval=1s", `-hcl=acl { tokens { agent = "${root}" } }`]);

    const secondary = readFileSync(`${secrets}/server-1/agent.hcl`, "utf8")
      .replace("retry_join", 'retry_interval_wan = "1s"\nretry_join_wan')
      .replace("initial_management", "replication")
      .replace("enable_token_persistence", "enable_token_replication")
      .replaceAll("server-1/agent", "dc2-server-consul-0");
    writeFileSync(`${secrets}/dc2.hcl`, secondary);
    this.dc2 = new ClusterAgent(folder, "server-4", "127.0.2.1", root, [`-config-file=${secrets}/dc2.hcl`, "-datacenter=dc2", "-bootstrap-expect=1", primary]);
    this.partner = new ClusterAgent(folder, "partner-1", "127.0.3.1", "", ["-server", "-bootstrap", "-datacenter=partner", "-hcl=ports { grpc_tls = 8503 }"]);
  }

  /** Starts any server that was killed, and waits until both datacenters work. */
  async ready() {
    for (const server of [...this.servers, this.dc2]) server.start();
    await until(async () => (await this.dc1.get("operator/autopilot/health")).FailureTolerance === 1);
    await until(async () => (await this.dc1.get("catalog/nodes?dc=dc2")).length > 0);
    await until(() => this.client.get("catalog/node/client-1"));
  }

  /** Creates a token with a policy of its own. */
  async token(name, Rules) {
    await this.dc1.put("acl/policy", { Name: name, Rules });
    const token = await this.dc1.put("acl/token", { Description: name, Policies: [{ Name: name }] });
    await until(() => this.dc1.get(`acl/token/${token.AccessorID}?stale`));
    return token;
  }

  async stop() {
    await Promise.all([...this.servers, this.client, this.dc2, this.partner].map((server) => server.kill()));
    rmSync(this.folder, { recursive: true });
  }
}
