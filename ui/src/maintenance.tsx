// Maintenance mode of a node or instance. The agent that serves the page switches its own. For other nodes the maintenance check is
// written to the catalog, with a type that their agents leave in place (lib/agent/local/local_sync.cc).

import { h } from "preact";
import { Refusal, encodePath, put, whoIsIt } from "./api";
import { Command, Waiting } from "./parts";
import { isLocal } from "./place";
import { SLOW_MS } from "./poll";
import type { Check, Instance, Member, Service } from "./records";
import { quote } from "./shell";
import { View } from "./view";
import { DialogButton, Field, FormDialog } from "./widgets/form";

const CENTRAL = "central-maintenance";
const ALIVE = 1;

interface Props {
  node: string;
  service?: Service;
  /** Including those of the node. */
  checks: Check[];
  sidecar?: Instance;
}

const checkId = (service?: Service) => (service ? "_service_maintenance:" + service.ID : "_node_maintenance");
const maintenanceOf = (checks: Check[], service?: Service) => checks.find(({ CheckID }) => CheckID === checkId(service));

/** A check operation needs the same permission as the agent's endpoint. Unlike a registration, it cannot create or change the node. */
async function switchInCatalog(Node: string, targets: (Service | undefined)[], enable: boolean, reason: string) {
  const operations = targets.map((service) => {
    const Name = service ? "Service Maintenance Mode" : "Node Maintenance Mode";
    const check = { Node, CheckID: checkId(service), Name, Type: CENTRAL, Status: "critical", Notes: reason || "Started in the web interface.", ServiceID: service?.ID, ServiceName: service?.Service };
    return { Check: { Verb: enable ? "set" : "delete", Check: check } };
  });
  try {
    await put("txn", JSON.stringify(operations));
  } catch (error) {
    throw error instanceof Refusal && error.status === 409 ? new Error(JSON.parse(error.message).Errors[0].What) : error;
  }
}

/** `enable` is fixed while the dialog is open, so that someone else's change cannot reverse what its button does. */
class MaintenanceDialog extends View<Props & { enable: boolean; onClose: () => void }, { reason?: string }> {
  private readonly enable = this.props.enable;

  /** The sidecar follows a check of the agent, but not one in the catalog, so it gets its own. */
  private sidecarToSwitch() {
    const { sidecar } = this.props;
    const check = sidecar && maintenanceOf(sidecar.Checks, sidecar.Service);
    return (this.enable ? !check : check?.Type === CENTRAL) ? sidecar?.Service : undefined;
  }

  /** Why the catalog cannot be used; empty if it can, and undefined until that is known. */
  private obstacle() {
    const { node, service, checks } = this.props;
    const serf = checks.find(({ CheckID }) => CheckID === "serfHealth");
    const sidecar = this.sidecarToSwitch();
    if (sidecar && this.permission("service", "write", sidecar.Service).value === false) return `Your token cannot write the sidecar ${sidecar.Service}.`;
    if (!this.enable) return serf && maintenanceOf(checks, service)?.Type !== CENTRAL ? "It was started on the node's agent, which would restore it." : "";
    if (!isLocal) return serf?.Status === "passing" ? "Only the agents of its datacenter know whether its agent supports central maintenance." : "";
    const members = this.read<Member[]>("agent/members?releases", SLOW_MS);
    if (!members.value) return members.error ?? undefined;
    const member = members.value.find(({ Name }) => Name.toLowerCase() === node.toLowerCase());
    return member?.Status === ALIVE && !member.Tags.discoveryd ? "Its agent is Consul or older than discoveryd 0.3, and would undo maintenance that is started here." : "";
  }

  render() {
    const { node, service, onClose } = this.props;
    const { reason = "" } = this.state;
    const { enable } = this;
    const agent = this.poll("agent", async () => ({ value: (await whoIsIt()).Config.NodeName }), SLOW_MS);
    const own = isLocal && agent.value === node;
    const obstacle = own ? "" : agent.ready || agent.error ? this.obstacle() : undefined;
    const label = enable ? "Start maintenance" : "End maintenance";
    const path = service ? "agent/service/maintenance/" + encodePath(service.ID) : "agent/maintenance";
    const sidecar = this.sidecarToSwitch();
    const submit = () => (own ? put(`${path}?${new URLSearchParams({ enable: String(enable), reason })}`) : switchInCatalog(node, sidecar ? [service, sidecar] : [service], enable, reason));
    const command = ["discoveryd maint", enable ? "-enable" : "-disable", service && quote("-service=" + service.ID), enable && reason && quote("-reason=" + reason)];
    return (
      <FormDialog title={label} verb={label} onClose={onClose} onSubmit={obstacle === "" && submit}>
        <p>During maintenance, DNS and queries for healthy instances omit <b>{service?.ID ?? "every service on " + node}</b>.</p>
        {enable && <Field label="Reason" value={reason} onText={(text) => this.setState({ reason: text })} />}
        <div key="how">
          {obstacle === undefined && <Waiting />}
          {obstacle && [<p class="soft">{obstacle}</p>, <Command title={"Run this on " + node} text={command.filter(Boolean).join(" ")} />]}
          {obstacle === "" && !own && enable && (
            <p class="soft">
              This is stored in the catalog, and ends when {service ? "the instance is deregistered or " : ""}the node leaves the cluster. To keep it across a reboot,
              run <code>{command.filter(Boolean).join(" ")}</code> on {node} instead.
            </p>
          )}
        </div>
      </FormDialog>
    );
  }
}

export class Maintenance extends View<Props> {
  render() {
    const { node, service, checks } = this.props;
    if (!(service ? this.can("service", "write", service.Service) : this.can("node", "write", node))) return null;
    const enable = !maintenanceOf(checks, service);
    return <DialogButton label={enable ? "Start maintenance" : "End maintenance"} dialog={(close) => <MaintenanceDialog {...this.props} enable={enable} onClose={close} />} />;
  }
}
