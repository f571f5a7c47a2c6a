import { h } from "preact";
import { Flapping } from "./health";
import { Mark } from "./icons";
import { Empty, When } from "./parts";
import { to } from "./place";
import type { Check } from "./records";
import { BADNESS, conditionOf } from "./words";

/** Checks, the worst first, each with what it says; `named`: and which service it is about. */
export function Checks({ checks, since, flapping, named }: { checks: Check[]; since: Record<string, number>; flapping: Record<string, number>; named?: boolean }) {
  if (checks.length === 0) {
    return (
      <Empty title="No checks">
        <p>Without a health check, the status is always passing.</p>
      </Empty>
    );
  }
  const sorted = [...checks].sort((a, b) => BADNESS[conditionOf(b)] - BADNESS[conditionOf(a)] || a.Name.localeCompare(b.Name));
  return (
    <ul class="checks">
      {sorted.map((check) => (
        <li key={check.Node + check.CheckID}>
          <Mark of={conditionOf(check)} />
          <div>
            <a href={to("checks", check.Node, check.CheckID)}>{check.Name || check.CheckID}</a>
            <span class="soft"> {[check.Type, check.Interval && "every " + check.Interval, named ? check.ServiceID && "of " + check.ServiceID : check.ServiceID ? "" : "node check"].filter(Boolean).join(" · ")}</span>{" "}
            <Flapping until={flapping[check.CheckID]} />
            {check.Notes && <p class="soft">{check.Notes}</p>}
            {check.Output && <pre tabIndex={0} aria-label={"Output of " + (check.Name || check.CheckID)}>{check.Output.trim()}</pre>}
          </div>
          <When at={since[check.CheckID]} />
        </li>
      ))}
    </ul>
  );
}
