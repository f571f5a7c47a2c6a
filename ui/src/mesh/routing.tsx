// Draws a discovery chain: routes, splits, targets and failover.

import { h } from "preact";
import { datacenter, datacenterAddress, to } from "../place";
import { View } from "../view";
import { Graph } from "../widgets/graph";
import type { Card, Edge } from "../widgets/graph";
import { LoadState } from "../widgets/page";
import { describeMatch, describeNode, describeTarget } from "./chain";
import type { Chain, Target } from "./chain";

function targetCard(id: string, target: Target, detail: string): Card {
  const href = target.Peer ? to("peers", target.Peer, target.Service) : datacenterAddress(target.Datacenter ?? datacenter, "services", target.Service);
  const name = describeTarget(target);
  return { id, head: <a class="cut" href={href}>{name}</a>, detail: <span class="cut">{detail}</span>, tooltip: `${name}\n${detail}` };
}

function layOut(chain: Chain) {
  const [routes, splits, targets, failovers]: Card[][] = [[], [], [], []];
  const edges: Edge[] = [];
  const step = (id: string, text: string, next: string): Card => ({ id, head: <b class="cut">{text}</b>, detail: <span class="cut">→ {describeNode(chain, next)}</span>, tooltip: text });

  function addResolver(from: string, key: string) {
    const resolver = chain.Nodes[key].Resolver;
    edges.push({ from, to: key });
    if (!resolver || targets.some(({ id }) => id === key)) return;
    const target = chain.Targets[resolver.Target];
    targets.push(targetCard(key, target, target.Subset?.Filter || "all instances"));
    resolver.Failover?.Targets.forEach((name, i) => {
      failovers.push(targetCard(`${key} ${i}`, chain.Targets[name], `failover ${i + 1} of ${target.ServiceSubset || target.Service}`));
      edges.push({ from: key, to: `${key} ${i}`, kind: "conditional" });
    });
  }

  const hasSplits = Object.values(chain.Nodes).some((node) => node.Splits);
  (chain.Nodes[chain.StartNode].Routes ?? [{ Definition: {}, NextNode: chain.StartNode }]).forEach(({ Definition, NextNode }, i) => {
    const route = `route ${i}`;
    routes.push(step(route, describeMatch(Definition.Match?.HTTP), NextNode));
    if (!hasSplits) return addResolver(route, NextNode);
    // A route without a splitter gets a card too, so that no edge passes behind a column.
    (chain.Nodes[NextNode].Splits ?? [{ Weight: 100, NextNode }]).forEach((split, j) => {
      splits.push(step(`${route} ${j}`, `${split.Weight ?? 0}% of route ${i + 1}`, split.NextNode));
      edges.push({ from: route, to: `${route} ${j}` });
      addResolver(`${route} ${j}`, split.NextNode);
    });
  });
  const columns = Object.entries({ Routes: routes, Splits: splits, Targets: targets, Failover: failovers }).map(([title, cards]) => ({ title, cards }));
  return { columns: columns.filter(({ cards }) => cards.length > 0), edges };
}

export class Routing extends View<{ service: string }> {
  render() {
    const { service } = this.props;
    const feed = this.see<Chain>("chain", service);
    const chain = feed.rows.get("chain");
    return (
      <div>
        <LoadState of={feed} />
        {chain && (
          <p class="soft intro">
            Protocol <b>{chain.Protocol}</b>. {chain.Default ? "No router, splitter or resolver is configured." : "The first matching route applies."}{" "}
            <a href={`${to("config")}?${new URLSearchParams({ q: service })}`}>Config entries</a>
          </p>
        )}
        {chain && <Graph {...layOut(chain)} />}
      </div>
    );
  }
}
