// A discoveryd of the release build, and what lies between it and a browser.

import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import http from "node:http";
import net from "node:net";
import { once } from "node:events";
import { setTimeout as pause } from "node:timers/promises";

export const DAEMON = new URL(`../../build/${process.env.DISCOVERY_PRESET ?? "quick"}/discoveryd`, import.meta.url).pathname;
const PATIENCE_MS = 20_000;

const FIRST_PORT = 10_000;
const PORTS = 20_000; // below Linux's ephemeral range, from which any connection could take one
let portIndex = Math.floor(Math.random() * PORTS);

/** A port that is not in use, and that no earlier call has returned. */
async function freePort() {
  for (let attempt = 0; attempt < PORTS; attempt++) {
    const port = FIRST_PORT + (portIndex++ % PORTS);
    const server = net.createServer().listen(port, "127.0.0.1");
    try {
      await once(server, "listening");
    } catch (error) {
      if (error.code === "EADDRINUSE") continue;
      throw error;
    }
    await once(server.close(), "close");
    return port;
  }
  throw new Error("no free port");
}

export class Agent {
  static async start(...flags) {
    const agent = new Agent();
    agent.flags = ["agent", "-dev", "-grpc-port=-1", "-log-level=err", ...flags];
    for (const name of ["http", "dns", "server", "serf-lan", "serf-wan"]) {
      const port = await freePort();
      if (name === "http") agent.port = port;
      if (name === "serf-wan") agent.wanPort = port;
      agent.flags.push(`-${name}-port=${port}`);
    }
    await agent.begin();
    return agent;
  }

  /** Starts it, perhaps once more, where it was before. */
  async begin() {
    this.process = spawn(DAEMON, this.flags, { stdio: ["ignore", "ignore", "inherit"] });
    for (const end = Date.now() + PATIENCE_MS; ; await pause(10)) {
      try {
        await this.ask("GET", "/v1/status/leader");
        return;
      } catch (error) {
        if (Date.now() > end || this.process.exitCode !== null) throw error;
      }
    }
  }
  async kill() {
    const gone = once(this.process, "exit");
    this.process.kill("SIGKILL");
    await gone;
  }

  ask(method, path, body) {
    return new Promise((resolve, reject) => {
      const request = http.request({ host: "127.0.0.1", port: this.port, method, path }, (answer) => {
        let text = "";
        answer.on("data", (piece) => (text += piece));
        answer.on("end", () => (answer.statusCode < 300 ? resolve(text) : reject(new Error(`${method} ${path}: ${answer.statusCode} ${text}`))));
      });
      request.on("error", reject);
      request.end(body === undefined || typeof body === "string" ? body : JSON.stringify(body));
    });
  }
  put(path, body) {
    return this.ask("PUT", path, body);
  }

  /** The processor time that it has taken, in milliseconds. */
  cpu() {
    const fields = readFileSync(`/proc/${this.process.pid}/stat`, "utf8").split(") ")[1].split(" ");
    return (Number(fields[11]) + Number(fields[12])) * 10;
  }
}

/** A way to the agent on which everything takes half of `delay` in each direction. */
export async function slowWay(port, delay) {
  const later = (from, to) => {
    from.on("data", (piece) => setTimeout(() => to.writable && to.write(piece), delay / 2));
    from.on("close", () => setTimeout(() => to.destroy(), delay / 2));
    from.on("error", () => {});
  };
  const server = net.createServer((near) => {
    const far = net.connect(port, "127.0.0.1");
    far.setNoDelay(true);
    near.setNoDelay(true);
    later(near, far);
    later(far, near);
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  return { port: server.address().port, close: () => server.close() };
}
