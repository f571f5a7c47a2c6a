// Why one service can or cannot reach another.

import { h } from "preact";
import { Mark } from "../icons";
import { Explainer, GRADES } from "../mesh/explain";
import type { Finding, Grade } from "../mesh/explain";
import { IntentionEditor, ServiceNames } from "../mesh/intention_editor";
import type { Editing } from "../mesh/intention_editor";
import type { Intention } from "../mesh/intention_store";
import { ConfigView } from "../mesh/primary";
import { explainAddress, go, here } from "../place";
import { Field } from "../widgets/form";
import { LoadState, PageHead } from "../widgets/page";
import type { Condition } from "../words";

const VERDICTS: Record<Grade, [Condition, string]> = {
  ok: ["passing", "can reach"],
  note: ["passing", "can reach"],
  warn: ["warning", "may not always reach"],
  error: ["warning", "could not be traced to"],
  fail: ["critical", "cannot reach"],
};

export class Explain extends ConfigView<object, { source?: string; destination?: string; editing?: Editing }> {
  private fixButton(SourceName: string, DestinationName: string) {
    const feed = this.see<Intention>("intentions");
    if (!feed.ready || !this.isPrimary() || !this.can("intention", "write", DestinationName)) return null;
    const found = [...feed.rows.values()].find((one) => !one.SourcePeer && one.SourceName === SourceName && one.DestinationName === DestinationName);
    const editing = { intention: found ?? { SourceName, DestinationName, Action: "allow" }, exists: found !== undefined };
    return <button onClick={() => this.setState({ editing })}>{found ? "Edit intention" : "Create intention"}</button>;
  }

  private result(source: string, destination: string) {
    const polled = this.poll<Finding[]>(explainAddress(source, destination), async (signal) => ({ value: await new Explainer(source, destination, signal).run() }));
    if (!polled.value) return <LoadState of={polled} />;
    const findings = [...polled.value].sort((a, b) => GRADES.indexOf(b.grade) - GRADES.indexOf(a.grade));
    const [condition, verdict] = VERDICTS[findings[0].grade];
    return (
      <div>
        <h2 class="section verdict" aria-live="polite"><Mark of={condition} quiet /> <span>{source}</span> {verdict} <span>{destination}</span></h2>
        <ul class="findings">
          {findings.map(({ grade, topic, text, deniedBy }) => (
            <li class={grade === "fail" ? "decisive" : ""}>
              <span class={"badge " + (grade === "note" ? "" : VERDICTS[grade][0])}>{grade}</span>
              <span class="soft">{topic}</span>
              <p>{text}</p>
              {deniedBy && this.fixButton(source, deniedBy)}
            </li>
          ))}
        </ul>
      </div>
    );
  }

  render() {
    const [from, to] = ["source", "destination"].map((name) => here().query.get(name) ?? "");
    const { source = from, destination = to, editing } = this.state;
    const submit = (event: Event) => {
      event.preventDefault();
      this.setState({ source: undefined, destination: undefined });
      go(explainAddress(source.trim(), destination.trim()));
    };
    return (
      <section class="page">
        <PageHead title="Troubleshoot a connection" />
        <p class="soft intro">Checks upstreams, routes, health, intentions and certificates without sending traffic. Only this agent's Envoy proxies are inspected.</p>
        <form class="fields first" onSubmit={submit}>
          <Field label="From service" required list="services" value={source} onText={(text) => this.setState({ source: text })} />
          <Field label="To service" required list="services" value={destination} onText={(text) => this.setState({ destination: text })} />
          <button class="primary">Explain</button>
          <ServiceNames id="services" />
        </form>
        {from && to && this.result(from, to)}
        {editing && <IntentionEditor key="editor" {...editing} onClose={() => this.setState({ editing: undefined })} />}
      </section>
    );
  }
}
