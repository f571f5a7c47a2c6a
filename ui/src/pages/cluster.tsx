import { h } from "preact";
import { DatacenterTable } from "../datacenters";
import { Mark } from "../icons";
import { isLocal, to } from "../place";
import type { Polled } from "../poll";
import type { Member } from "../records";
import { View } from "../view";
import { PageHead } from "../widgets/page";
import { Table } from "../widgets/table";
import { plural } from "../words";

interface Server {
  Name: string;
  Address: string;
  Status: string;
  NodeStatus: string;
  Healthy: boolean;
  DiscoverydVersion?: string;
  LastTerm: number;
  LastIndex: number;
}

export interface Autopilot {
  Servers: Record<string, Server>;
  Voters: string[] | null;
  FailureTolerance: number;
}

const STATUS = ["unknown", "alive", "leaving", "left", "failed"];

function quorum({ Servers, Voters, FailureTolerance }: Autopilot) {
  const voters = Voters ?? [];
  const alive = voters.filter((id) => Servers[id]?.NodeStatus === "alive").length;
  const needed = Math.floor(voters.length / 2) + 1;
  const counts = `${alive} of ${plural(voters.length, "voter")} alive, ${needed} needed.`;
  if (alive < needed) return <p class="bad more"><b>Quorum lost:</b> {counts} Restart or reconnect the failed servers.</p>;
  return <p class="soft more">{counts} Failure tolerance: {FailureTolerance}.</p>;
}

const newestOf = (versions: (string | undefined)[]) => versions.filter(Boolean).sort((a, b) => b!.localeCompare(a!, "en", { numeric: true }))[0];

/** Consul and releases before 0.3 announce no version. */
function version(own: string | undefined, newest: string | undefined) {
  if (!newest) return <span class="soft">unknown</span>;
  return own === newest ? own : <span class="badge warning">{own || "Consul or before 0.3"}</span>;
}

function upgraded(members: Member[], newest: string | undefined) {
  const present = members.filter(({ Status }) => STATUS[Status] !== "left");
  const count = present.filter(({ Tags }) => Tags.discoveryd === newest).length;
  return newest && <p class="soft more">{count} of {plural(present.length, "agent")} {count === 1 ? "runs" : "run"} discoveryd {newest}.</p>;
}

export class Cluster extends View {
  private members(members: Polled<Member[]>, newest?: string) {
    return (
      <Table
        label="members"
        source={members}
        items={[...(members.value ?? [])].sort((a, b) => b.Status - a.Status || Number(a.Tags.discoveryd === newest) - Number(b.Tags.discoveryd === newest) || a.Name.localeCompare(b.Name))}
        id={(member) => member.Name}
        columns={["Name", "Address", "Type", "Status", "Version"]}
        cells={(member) => [
          [<Mark of={member.Status === 1 ? "passing" : member.Status === 4 ? "critical" : "maintenance"} quiet />, " ", <a href={to("nodes", member.Name)}>{member.Name}</a>],
          <code>{member.Addr}</code>,
          member.Tags.role === "consul" ? "server" : "client",
          STATUS[member.Status],
          version(member.Tags.discoveryd, newest),
        ]}
      />
    );
  }

  render() {
    // Only the leader knows the current position of every log.
    const state = this.read<Autopilot>("operator/autopilot/state?releases" + (this.outage()?.cause === "leader" ? "&stale" : ""));
    const servers = Object.values(state.value?.Servers ?? {});
    const members = isLocal ? this.read<Member[]>("agent/members?releases") : undefined;
    const newest = newestOf([...servers.map((server) => server.DiscoverydVersion), ...(members?.value ?? []).map((member) => member.Tags.discoveryd)]);
    // An older leader reports no versions of servers, but gossip has them.
    const versionOf = ({ Name, DiscoverydVersion }: Server) => DiscoverydVersion || members?.value?.find((member) => member.Name === Name)?.Tags.discoveryd;
    return (
      <section class="page">
        <PageHead title="Cluster" />
        <h2 class="section">Servers</h2>
        {state.value && !state.error && quorum(state.value)}
        <Table
          label="servers"
          source={state}
          items={servers.sort((a, b) => a.Name.localeCompare(b.Name))}
          id={(server) => server.Address}
          columns={["Name", "Address", "Role", "Status", "Version", "Term", "Last index"]}
          cells={(server) => [
            [<Mark of={server.NodeStatus !== "alive" ? "critical" : server.Healthy ? "passing" : "warning"} />, " ", server.Name ? <a href={to("nodes", server.Name)}>{server.Name}</a> : "unknown"],
            <code>{server.Address}</code>,
            server.Status,
            server.NodeStatus,
            version(versionOf(server), newest),
            server.LastTerm.toLocaleString(),
            server.LastIndex.toLocaleString(),
          ]}
        />
        <h2 class="section">Datacenters</h2>
        <DatacenterTable />
        <h2 class="section">Members</h2>
        {upgraded(members?.value ?? [], newest)}
        {members ? this.members(members, newest) : <p class="soft more">Only agents of this datacenter can list its members.</p>}
      </section>
    );
  }
}
