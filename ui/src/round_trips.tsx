// Round-trip times from one node to the others, estimated from network coordinates.

import { h } from "preact";
import { SLOW_MS } from "./poll";
import { View } from "./view";
import { Facts } from "./widgets/page";

interface Coordinate {
  Vec: number[];
  Height: number;
  Adjustment: number;
}

function seconds(a: Coordinate, b: Coordinate) {
  const distance = Math.hypot(...a.Vec.map((x, i) => x - b.Vec[i])) + a.Height + b.Height;
  const adjusted = distance + a.Adjustment + b.Adjustment;
  return adjusted > 0 ? adjusted : distance;
}

export class RoundTrips extends View<{ node: string }> {
  render() {
    const all = this.read<{ Node: string; Coord: Coordinate }[]>("coordinate/nodes?stale", SLOW_MS).value ?? [];
    const own = all.find(({ Node }) => Node === this.props.node);
    if (!own || all.length < 2) return null;
    const others = all.filter((other) => other !== own).map(({ Node, Coord }) => ({ Node, time: seconds(own.Coord, Coord) }));
    const times = others.sort((a, b) => a.time - b.time).map(({ Node, time }) => `${(1000 * time).toFixed(2)} ms to ${Node}`);
    return (
      <div>
        <h2 class="section">Estimated round-trip time</h2>
        <Facts facts={{ Minimum: times[0], Median: times[times.length >> 1], Maximum: times[times.length - 1] }} />
      </div>
    );
  }
}
