// Cluster peers, and the services exchanged with each.

import { h, Component } from "preact";
import { encodePath, post, remove } from "../api";
import { InstanceTable } from "../instances";
import { Command, Dialog, Health, When, say } from "../parts";
import { go, here, isLocal, to } from "../place";
import { pairs } from "../records";
import type { Instance } from "../records";
import { View } from "../view";
import { Confirm, DialogButton, Field, FormDialog, splitList } from "../widgets/form";
import { Facts, LoadState, PageHead, searched } from "../widgets/page";
import { Table } from "../widgets/table";

interface Peering {
  Name: string;
  State: string;
  Meta?: Record<string, string>;
  PeerServerAddresses?: string[];
  Remote?: { Datacenter: string };
  StreamStatus: { ImportedServices: string[] | null; ExportedServices: string[] | null; LastReceive: string | null; LastSend: string | null };
}

interface Summary {
  Name: string;
  InstanceCount: number;
  ChecksPassing: number;
  ChecksWarning: number;
  ChecksCritical: number;
}

const STYLES: Record<string, string> = { ACTIVE: "passing", FAILING: "critical", TERMINATED: "critical" };

const stateOf = ({ State }: Peering) => <span class={"badge " + (STYLES[State] ?? "warning")}>{State.toLowerCase()}</span>;
const timeOf = (time: string | null) => time && <When at={Date.parse(time)} after=" ago" />;

interface SetupProps {
  dial: boolean;
  peerings: Peering[];
  onClose: () => void;
}

/** Either half of a peering. With the name of an existing peer, it renews that peering. */
class Setup extends Component<SetupProps, { name?: string; input?: string; token?: string }> {
  private readonly submit = async () => {
    const { name = "", input = "" } = this.state;
    const peer = { PeerName: name.trim(), Meta: this.props.peerings.find(({ Name }) => Name === name.trim())?.Meta };
    if (this.props.dial) {
      await post("peering/establish", JSON.stringify({ ...peer, PeeringToken: input.trim() }));
      say("Peering established");
    } else {
      const { PeeringToken } = await post<{ PeeringToken: string }>("peering/token", JSON.stringify({ ...peer, ServerExternalAddresses: splitList(input) }));
      this.setState({ token: PeeringToken });
    }
  };

  render() {
    const { dial, onClose } = this.props;
    const { name, input, token } = this.state;
    if (token) {
      return (
        <Dialog title="Token generated" onClose={onClose}>
          <p>Establish the peering with this token in the other cluster. It is a secret and works once.</p>
          <Command title="Peering token" text={token} />
        </Dialog>
      );
    }
    return (
      <FormDialog title={dial ? "Establish a peering" : "Generate a peering token"} verb={dial ? "Establish" : "Generate"} onSubmit={this.submit} onClose={() => this.state.token || onClose()}>
        <Field label="Name for the other cluster" required value={name} onText={(text) => this.setState({ name: text })} />
        <Field label={dial ? "Token from the other cluster" : "External server addresses (optional)"} required={dial} value={input} onText={(text) => this.setState({ input: text })} />
      </FormDialog>
    );
  }
}

export class Peers extends View {
  private list() {
    const peerings = this.read<Peering[]>("peerings");
    const all = peerings.value ?? [];
    const setup = (dial: boolean) => <DialogButton label={dial ? "Establish peering" : "Generate token"} dialog={(close) => <Setup dial={dial} peerings={all} onClose={close} />} />;
    return [
      <PageHead title="Peers" search>{this.can("peering", "write") && [setup(false), setup(true)]}</PageHead>,
      <Table
        label="peers"
        source={peerings}
        items={searched(all, (peer) => `${peer.Name} ${peer.State}`)}
        id={(peer) => peer.Name}
        columns={["Name", "State", "Imported", "Exported", "Last received"]}
        cells={(peer) => {
          const { ImportedServices, ExportedServices, LastReceive } = peer.StreamStatus;
          return [<a href={to("peers", peer.Name)}>{peer.Name}</a>, stateOf(peer), ImportedServices?.length ?? 0, ExportedServices?.length ?? 0, timeOf(LastReceive)];
        }}
      />,
    ];
  }

  private services(peer: string) {
    const [imported, exported] = ["services", "exported-services"].map((path) => this.read<Summary[]>(`internal/ui/${path}?stale&peer=${encodeURIComponent(peer)}`));
    const checks = (one: Summary) => <Health tally={{ passing: one.ChecksPassing, warning: one.ChecksWarning, critical: one.ChecksCritical }} one="check" />;
    return [
      <h2 class="section">Imported services</h2>,
      <Table
        label="imported services"
        source={imported}
        items={imported.value ?? []}
        id={(one) => one.Name}
        columns={["Service", "Instances", "Checks passing"]}
        cells={(one) => [<a href={to("peers", peer, one.Name)}>{one.Name}</a>, one.InstanceCount, checks(one)]}
      />,
      <h2 class="section">Exported services</h2>,
      <Table label="exported services" source={exported} items={exported.value ?? []} id={(one) => one.Name} columns={["Service"]} cells={(one) => [<a href={to("services", one.Name)}>{one.Name}</a>]} />,
    ];
  }

  private instances(peer: string, service: string) {
    const instances = this.read<Instance[]>(`health/service/${encodePath(service)}?stale&peer=${encodeURIComponent(peer)}`);
    return [<h2 class="section">Instances of {service}</h2>, <InstanceTable source={instances} instances={instances.value ?? []} />];
  }

  private detail(name: string, service?: string) {
    const path = "peering/" + encodePath(name);
    const polled = this.read<Peering>(path);
    const peer = polled.value;
    const facts = peer && {
      State: stateOf(peer),
      Datacenter: peer.Remote?.Datacenter,
      Servers: peer.PeerServerAddresses?.join(", ") ?? "The peer dials this cluster",
      Received: timeOf(peer.StreamStatus.LastReceive),
      Sent: timeOf(peer.StreamStatus.LastSend),
      Metadata: pairs(peer.Meta ?? null).join(", "),
    };
    return [
      <PageHead title={"Peer " + name}>
        {peer && this.can("peering", "write") && (
          <Confirm label="Delete peering" action={() => remove(path).then(() => go(to("peers")))}>Both clusters lose the services that they import from each other. Peering again needs a new token.</Confirm>
        )}
      </PageHead>,
      <LoadState of={polled} />,
      peer && peer.State !== "ACTIVE" && <p class="conflict">The peering is not active. Imported services show their last known health.</p>,
      facts && <Facts facts={facts} />,
      <div key="services">{service ? this.instances(name, service) : this.services(name)}</div>,
    ];
  }

  render() {
    const [name, service] = here().rest;
    // The peering endpoints ignore `dc`.
    const elsewhere = [<PageHead title="Peers" />, <p class="soft">To manage the peers of this datacenter, open the interface on one of its agents.</p>];
    return <section class="page">{!isLocal ? elsewhere : name ? this.detail(name, service) : this.list()}</section>;
  }
}
