import { h } from "preact";
import { Browse } from "../browse";
import type { Item } from "../browse";
import { Flapping, ServiceBadge, serviceCondition } from "../health";
import { Mark } from "../icons";
import { Command, Empty, Health, When } from "../parts";
import { isLocal } from "../place";
import { ProtectionBadge } from "../protection";
import type { ServiceRow } from "../rows";
import { quotedUrl } from "../shell";

const SELECTORS = [
  "Service.Service", "Service.ID", "Service.Tags", "Service.Meta.", "Service.Port", "Service.Address", "Service.Kind",
  "Node.Node", "Node.Address", "Node.Meta.", "Checks.Status", "Checks.Name", "Checks.Output",
];

const REGISTER = `curl -X PUT ${quotedUrl("agent/service/register")} \\
  -d '{"Name": "web", "Port": 8080}'`;

function cells({ name, row, condition }: Item<ServiceRow>) {
  return [
    <span class="name">
      <Mark of={condition} />
      <span class="cut">{name}</span>
      <ServiceBadge condition={condition} />
      {condition !== "passing" && <ProtectionBadge service={name} />}
      <Flapping until={row.flapping_until} />
      {row.kind && <span class="kind">{row.kind.replace("connect-", "")}</span>}
    </span>,
    <Health tally={row} one="instance" />,
    <span class="tags" title={row.tags?.join(", ")}>{(row.tags ?? []).map((tag) => <span key={tag}>{tag}</span>)}</span>,
    condition !== "passing" ? <When at={row.since} /> : "",
  ];
}

export function Services() {
  return (
    <Browse
      topic="services"
      title="Services"
      one="service"
      page="services"
      columns={[
        { title: "Name", sort: "name" },
        { title: "Passing", sort: "state", class: "wide-2" },
        { title: "Tags", class: "wide-3" },
        { title: "Since", sort: "since", class: "right" },
      ]}
      cells={cells}
      condition={serviceCondition}
      states={[["critical", "Down"], ["degraded", "Degraded"], ["warning", "Warning"], ["maintenance", "Maintenance"], ["passing", "Passing"]]}
      selectors={SELECTORS}
      addresses={["Node.Address", "Service.Address"]}
      empty={
        <Empty title="No services to show">
          <p>With ACLs, listing a service needs read permission on the service and on its node.</p>
          {isLocal && <Command title="Register a service" text={REGISTER} />}
        </Empty>
      }
    />
  );
}
