// The findings of `discoveryd doctor`: problems of the cluster itself, each with its remedy.

import { h } from "preact";
import { read, unlessMissing } from "./api";
import { Mark } from "./icons";
import { to } from "./place";
import { plural } from "./words";

export interface Finding {
  Check: string;
  Severity: "critical" | "warning" | "advice";
  Node?: string;
  Message: string;
  Remedy: string;
}

export const DOCTOR_MS = 5000;

/** These checks report what has failed, and the others mostly what will. */
const OUTAGES = ["leader", "server"];
const urgency = ({ Check, Severity }: Finding) => 2 * Number(Severity === "critical") + Number(OUTAGES.includes(Check));

/** Backticks enclose commands and settings. */
const withCode = (text: string) => text.split(/`([^`]*)`/).map((part, at) => (at % 2 ? <code>{part}</code> : part));

/** The most urgent findings first. An older agent has no such route, and so no findings. */
export async function readFindings(signal: AbortSignal) {
  const report = await unlessMissing(read<{ Findings: Finding[] | null }>("operator/doctor", signal));
  return { value: (report?.value.Findings ?? []).sort((a, b) => urgency(b) - urgency(a)) };
}

export const needsAction = ({ Severity }: Finding) => Severity !== "advice";

const AT_ONCE = 4;

function list(findings: Finding[]) {
  return (
    <ul>
      {findings.map(({ Check, Severity, Node, Message, Remedy }) => (
        <li class={"finding " + Severity}>
          {Severity !== "advice" && <Mark of={Severity} />}
          <div>
            <p><b>{withCode(Message)}</b> {Node && <a href={to("nodes", Node)}>{Node}</a>} <span class="kind">{Check}</span></p>
            <p class="remedy">{withCode(Remedy)}</p>
          </div>
        </li>
      ))}
    </ul>
  );
}

/** A long list is folded, so that it cannot push the failing services off the screen. */
export function Findings({ findings }: { findings: Finding[] }) {
  if (findings.length === 0) return null;
  const urgent = findings.filter(needsAction);
  const advice = findings.filter((finding) => !needsAction(finding));
  const shown = Math.max(AT_ONCE, urgent.filter(({ Severity }) => Severity === "critical").length);
  return (
    <section class="doctor" aria-label="Cluster warnings">
      {list(urgent.slice(0, shown))}
      {urgent.length > shown && <details key="more"><summary>{plural(urgent.length - shown, "more warning")}</summary>{list(urgent.slice(shown))}</details>}
      {advice.length > 0 && <details key="advice"><summary>{plural(advice.length, "recommendation")}</summary>{list(advice)}</details>}
    </section>
  );
}
