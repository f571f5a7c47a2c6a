// Maintenance mode of a node or instance. Only its own agent can switch it, so other nodes get the command to run.

import { h } from "preact";
import { encodePath, put, whoIsIt } from "./api";
import { Command } from "./parts";
import { isLocal } from "./place";
import { SLOW_MS } from "./poll";
import type { Check, Service } from "./records";
import { quote } from "./shell";
import { View } from "./view";
import { DialogButton, Field, FormDialog } from "./widgets/form";

export class Maintenance extends View<{ node: string; service?: Service; checks: Check[] }, { reason?: string }> {
  render() {
    const { node, service, checks } = this.props;
    const { reason = "" } = this.state;
    if (!(service ? this.can("service", "write", service.Service) : this.can("node", "write", node))) return null;
    const agent = this.poll("agent", async () => ({ value: (await whoIsIt()).Config.NodeName }), SLOW_MS).value;
    const own = isLocal && agent === node;
    const enable = !checks.some(({ CheckID }) => CheckID === (service ? "_service_maintenance:" + service.ID : "_node_maintenance"));
    const label = enable ? "Start maintenance" : "End maintenance";
    const path = service ? "agent/service/maintenance/" + encodePath(service.ID) : "agent/maintenance";
    const command = ["discoveryd maint", enable ? "-enable" : "-disable", service && quote("-service=" + service.ID), enable && reason && quote("-reason=" + reason)];
    const dialog = (close: () => void) => (
      <FormDialog title={label} verb={label} onClose={close} onSubmit={own && (() => put(`${path}?${new URLSearchParams({ enable: String(enable), reason })}`))}>
        <p>During maintenance, DNS and queries for healthy instances omit <b>{service?.ID ?? "every service on " + node}</b>.</p>
        {enable && <Field label="Reason" value={reason} onText={(text) => this.setState({ reason: text })} />}
        {!own && <Command title={"Run this on " + node} text={command.filter(Boolean).join(" ")} />}
      </FormDialog>
    );
    return <DialogButton label={label} dialog={dialog} />;
  }
}
