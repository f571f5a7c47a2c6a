import { h } from "preact";
import { get } from "../api";
import { Mark } from "../icons";
import { Problem, Waiting, When } from "../parts";
import { isLocal, to } from "../place";
import { View } from "../view";
import { plural } from "../words";

interface Server {
  Name: string;
  Address: string;
  Status: string;
  Healthy: boolean;
  LastTerm: number;
  LastIndex: number;
}

interface Member {
  Name: string;
  Addr: string;
  Status: number;
  Tags: Record<string, string>;
}

interface Seen {
  at: number;
  servers: Server[];
  tolerance: number;
  members: Member[];
  datacenters: string[];
}

const STATUS = ["unknown", "alive", "leaving", "left", "failed"];
const MOST_MEMBERS = 500;
const PACE_MS = 1000;

async function look(): Promise<Seen> {
  const [state, members, datacenters] = await Promise.all([
    get<{ Servers: Record<string, Server>; FailureTolerance: number }>("operator/autopilot/state"),
    isLocal ? get<Member[]>("agent/members") : ([] as Member[]),
    get<string[]>("catalog/datacenters"),
  ]);
  const servers = Object.values(state.Servers).sort((a, b) => a.Name.localeCompare(b.Name));
  return { at: Date.now(), servers, tolerance: state.FailureTolerance, members: members.sort((a, b) => b.Status - a.Status), datacenters };
}

/** Logs and pools cannot be watched: they are looked at again when nodes or counts change, and when somebody asks. */
export class Cluster extends View<{}, { seen: Seen | null; error: string | null }> {
  state = { seen: null as Seen | null, error: null as string | null };
  private stamp = -1;
  private pause = 0;

  private readonly refresh = () =>
    look().then(
      (seen) => this.setState({ seen, error: null }),
      (error: Error) => this.setState({ error: error.message }),
    );

  private follow(stamp: number) {
    if (stamp === this.stamp || this.pause) return;
    this.stamp = stamp;
    this.refresh();
    this.pause = window.setTimeout(() => {
      this.pause = 0;
      this.setState({});
    }, PACE_MS);
  }

  componentWillUnmount() {
    clearTimeout(this.pause);
    super.componentWillUnmount();
  }

  render() {
    this.follow(this.see("nodes").stamp + this.see("counts").stamp);
    const { seen, error } = this.state;
    return (
      <section class="page">
        <header class="page-head">
          <h1 tabIndex={-1}>Cluster</h1>
          <button onClick={this.refresh}>Look again</button>
        </header>
        {error && <Problem text={error} />}
        {!seen && !error && <Waiting />}
        {seen && (
          <div>
            <p class="soft">
              {seen.tolerance > 0 ? plural(seen.tolerance, "server") : "No server"} may fail. Datacenters, the nearest first: {seen.datacenters.join(", ")}. <When at={seen.at} before="Seen " after=" ago" />
            </p>
            <h2 class="section">Servers</h2>
            <table class="grid">
              <tr><th>Name</th><th>Address</th><th>Role</th><th class="numbers">Term</th><th class="numbers">Last entry</th></tr>
              {seen.servers.map((server) => (
                <tr key={server.Address}>
                  <td><Mark of={server.Healthy ? "passing" : "critical"} /> {server.Name ? <a href={to("nodes", server.Name)}>{server.Name}</a> : "unknown"}</td>
                  <td><code>{server.Address}</code></td>
                  <td>{server.Status}</td>
                  <td class="numbers">{server.LastTerm.toLocaleString()}</td>
                  <td class="numbers">{server.LastIndex.toLocaleString()}</td>
                </tr>
              ))}
            </table>
            <h2 class="section">Members</h2>
            {!isLocal && <p class="soft">Only agents of this datacenter can list its members.</p>}
            <table class="grid" hidden={!isLocal}>
              <tr><th>Name</th><th>Address</th><th>Kind</th><th>Status</th></tr>
              {seen.members.slice(0, MOST_MEMBERS).map((member) => (
                <tr key={member.Name}>
                  <td><Mark of={member.Status === 1 ? "passing" : member.Status === 4 ? "critical" : "maintenance"} quiet /> <a href={to("nodes", member.Name)}>{member.Name}</a></td>
                  <td><code>{member.Addr}</code></td>
                  <td>{member.Tags.role === "consul" ? "server" : "client"}</td>
                  <td>{STATUS[member.Status]}</td>
                </tr>
              ))}
            </table>
            {seen.members.length > MOST_MEMBERS && <p class="soft">{plural(seen.members.length - MOST_MEMBERS, "more member")}; those that are not alive come first.</p>}
          </div>
        )}
      </section>
    );
  }
}
