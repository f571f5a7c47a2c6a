import { h } from "preact";
import { Checks } from "../checks";
import { isFlapping } from "../health";
import { Mark } from "../icons";
import { Maintenance } from "../maintenance";
import { Copy, Empty, Words } from "../parts";
import { here, to } from "../place";
import { pairs } from "../records";
import type { NodeDetail } from "../records";
import { RoundTrips } from "../round_trips";
import { View } from "../view";
import { LoadState } from "../widgets/page";
import { BADNESS, conditionOf, plural, worst } from "../words";

export class NodePage extends View {
  render() {
    const name = here().rest[0];
    const feed = this.see<NodeDetail>("node", name);
    const detail = feed.rows.get("node");
    const services = (detail?.Services ?? []).map((service) => ({
      service,
      condition: worst((detail?.Checks ?? []).filter((check) => !check.ServiceID || check.ServiceID === service.ID).map(conditionOf)),
    }));
    // What is well with its services is seen beside it.
    const checks = (detail?.Checks ?? []).filter((check) => !check.ServiceID || check.Status !== "passing" || isFlapping(detail?.FlappingUntil[check.CheckID]));
    const unseen = (detail?.Checks.length ?? 0) - checks.length;
    services.sort((a, b) => BADNESS[b.condition] - BADNESS[a.condition] || a.service.ID.localeCompare(b.service.ID));
    return (
      <section class="page">
        <header class="page-head">
          <div class="title">
            <a class="up" href={to("nodes")}>
              Nodes
            </a>
            <h1 tabIndex={-1}>{name}</h1>
          </div>
          {detail && (
            <span class="address">
              <code>{detail.Node.Address}</code>
              <Copy text={detail.Node.Address} what="the address" />
            </span>
          )}
        </header>
        <LoadState of={feed} />
        {!feed.ready ? null : !detail ? (
          <Empty title={`Node “${name}” not found`}>
            <p>
              It is not registered, or your token cannot read it. <a href={to("nodes")}>All nodes</a>
            </p>
          </Empty>
        ) : (
          <div class="columns-2">
            <div>
              <h2 class="section">Checks</h2>
              <Checks checks={checks} since={detail.Since} flapping={detail.FlappingUntil} named />
              {unseen > 0 && <p class="soft more">{plural(unseen, "check")} of its services {unseen === 1 ? "is" : "are"} passing.</p>}
              <div class="buttons start">
                <a class="button" href={`${to("sessions")}?${new URLSearchParams({ node: detail.Node.Node })}`}>Sessions on this node</a>
                <Maintenance node={detail.Node.Node} checks={detail.Checks} />
              </div>
              <RoundTrips node={detail.Node.Node} />
            </div>
            <div class="beside">
              <h2 class="section">Services</h2>
              {services.length === 0 && <p class="soft">None.</p>}
              <ul class="plain">
                {services.map(({ service, condition }) => (
                  <li key={service.ID}>
                    <Mark of={condition} />
                    <a href={to("services", service.Service)}>{service.ID}</a>
                    {service.Port ? <span class="soft">:{service.Port}</span> : null}
                  </li>
                ))}
              </ul>
              <Words title="Metadata" words={pairs(detail.Node.Meta)} />
              {detail.Node.ID && (
                <div class="words">
                  <h3>ID</h3>
                  <code class="soft">{detail.Node.ID}</code>
                </div>
              )}
            </div>
          </div>
        )}
      </section>
    );
  }
}
