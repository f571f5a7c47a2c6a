import { h } from "preact";
import { Browse } from "../browse";
import type { BaseRow, Item } from "../browse";
import { Mark } from "../icons";
import { Command, Empty, Health, When } from "../parts";
import { isLocal } from "../place";
import { quotedUrl } from "../shell";

export interface ServiceRow extends BaseRow {
  kind?: string;
}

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
      {row.kind && <span class="kind">{row.kind.replace("connect-", "")}</span>}
    </span>,
    <Health tally={row} one="instance" />,
    <span class="tags">{(row.tags ?? []).slice(0, 12).map((tag) => <span key={tag}>{tag}</span>)}</span>,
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
        { title: "Healthy", sort: "state", class: "wide-2" },
        { title: "Tags", class: "wide-3" },
        { title: "Since", sort: "since", class: "right" },
      ]}
      cells={cells}
      selectors={SELECTORS}
      empty={
        <Empty title="No services yet">
          <p>Register the first one, and it is here in the same moment:</p>
          {isLocal && <Command title="Register a service" text={REGISTER} />}
        </Empty>
      }
    />
  );
}
