import { h } from "preact";
import { DatacenterTable } from "../datacenters";
import { Mark } from "../icons";
import { isLocal, to } from "../place";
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
  LastTerm: number;
  LastIndex: number;
}

export interface Autopilot {
  Servers: Record<string, Server>;
  Voters: string[] | null;
  FailureTolerance: number;
}

interface Member {
  Name: string;
  Addr: string;
  Status: number;
  Tags: Record<string, string>;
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

export class Cluster extends View {
  private members() {
    if (!isLocal) return <p class="soft more">Only agents of this datacenter can list its members.</p>;
    const members = this.read<Member[]>("agent/members");
    return (
      <Table
        label="members"
        source={members}
        items={[...(members.value ?? [])].sort((a, b) => b.Status - a.Status || a.Name.localeCompare(b.Name))}
        id={(member) => member.Name}
        columns={["Name", "Address", "Type", "Status"]}
        cells={(member) => [
          [<Mark of={member.Status === 1 ? "passing" : member.Status === 4 ? "critical" : "maintenance"} quiet />, " ", <a href={to("nodes", member.Name)}>{member.Name}</a>],
          <code>{member.Addr}</code>,
          member.Tags.role === "consul" ? "server" : "client",
          STATUS[member.Status],
        ]}
      />
    );
  }

  render() {
    // Only the leader knows the current position of every log.
    const state = this.read<Autopilot>("operator/autopilot/state" + (this.outage()?.cause === "leader" ? "?stale" : ""));
    return (
      <section class="page">
        <PageHead title="Cluster" />
        <h2 class="section">Servers</h2>
        {state.value && !state.error && quorum(state.value)}
        <Table
          label="servers"
          source={state}
          items={Object.values(state.value?.Servers ?? {}).sort((a, b) => a.Name.localeCompare(b.Name))}
          id={(server) => server.Address}
          columns={["Name", "Address", "Role", "Status", "Term", "Last index"]}
          cells={(server) => [
            [<Mark of={server.NodeStatus !== "alive" ? "critical" : server.Healthy ? "passing" : "warning"} />, " ", server.Name ? <a href={to("nodes", server.Name)}>{server.Name}</a> : "unknown"],
            <code>{server.Address}</code>,
            server.Status,
            server.NodeStatus,
            server.LastTerm.toLocaleString(),
            server.LastIndex.toLocaleString(),
          ]}
        />
        <h2 class="section">Datacenters</h2>
        <DatacenterTable />
        <h2 class="section">Members</h2>
        {this.members()}
      </section>
    );
  }
}
