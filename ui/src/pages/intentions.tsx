import { h } from "preact";
import { describeMatch } from "../mesh/chain";
import { IntentionEditor } from "../mesh/intention_editor";
import type { Editing } from "../mesh/intention_editor";
import type { Intention } from "../mesh/intention_store";
import { ConfigView } from "../mesh/primary";
import { defaultIntention } from "../permissions";
import { explainAddress, isLocal, to } from "../place";
import { PageHead, searched } from "../widgets/page";
import { Table } from "../widgets/table";

function serviceLink(name: string, peer?: string) {
  const text = name === "*" ? "All services (*)" : name;
  if (peer) return [<span>{text}</span>, " ", <span class="badge">peer {peer}</span>];
  return name === "*" ? text : <a href={to("services", name)}>{name}</a>;
}

const actionBadge = (action: string) => <span class={action === "allow" ? "badge allowed" : "badge denied"}>{action}</span>;

function decision({ Action, Permissions = [], JWT }: Intention) {
  const jwt = <span class="badge">JWT</span>;
  return [Action && actionBadge(Action), Permissions.map((one) => <p>{actionBadge(one.Action)} <code>{describeMatch(one.HTTP)}</code> {one.JWT && jwt}</p>), JWT && jwt];
}

/** All intentions, or those that apply to `service`. */
export class IntentionList extends ConfigView<{ service?: string }, { editing?: Editing }> {
  private mayEdit(destination: string) {
    return this.isPrimary() && this.can("intention", "write", destination);
  }

  private actions(intention: Intention, editable: boolean) {
    const { SourceName, SourcePeer, DestinationName } = intention;
    return [
      !SourcePeer && SourceName !== "*" && DestinationName !== "*" && <a href={explainAddress(SourceName, DestinationName)}>Explain</a>,
      editable && <button aria-label={`Edit ${SourceName} to ${DestinationName}`} onClick={() => this.setState({ editing: { intention, exists: true } })}>Edit</button>,
    ];
  }

  render() {
    const { service } = this.props;
    const { editing } = this.state;
    const feed = this.see<Intention>("intentions");
    const applies = (one: Intention) => !service || [one.DestinationName, one.SourcePeer ? "" : one.SourceName].some((name) => name === service || name === "*");
    const items = searched(feed.rows.values(), (one) => [one.DestinationName, one.SourceName, one.SourcePeer, one.Action, one.Description].join(" ")).filter(applies);
    items.sort((a, b) => (b.Precedence ?? 0) - (a.Precedence ?? 0));
    const editable = new Set(items.filter((one) => this.mayEdit(one.DestinationName)));
    const blank = { SourceName: "", DestinationName: service ?? "", Action: "allow" };
    const create = (this.mayEdit(service ?? "") || editable.size > 0) && <button class="primary" onClick={() => this.setState({ editing: { intention: blank, exists: false } })}>New intention</button>;
    return (
      <div>
        {!service && <PageHead title="Intentions" search>{create}</PageHead>}
        <div class="tools intro">
          <p class="soft gap">The matching intention with the highest precedence decides. {isLocal && <span>If none matches, the default is <b>{defaultIntention}</b>.</span>}</p>
          {service && create}
        </div>
        {this.primaryNotice("intentions")}
        <Table
          label="intentions"
          source={feed}
          items={items}
          id={(one) => JSON.stringify([one.SourcePeer, one.SourceName, one.DestinationName])}
          columns={["Source", "Destination", "Action", "Precedence", "Description", ""]}
          cells={(one) => [serviceLink(one.SourceName, one.SourcePeer), serviceLink(one.DestinationName), decision(one), one.Precedence, one.Description, this.actions(one, editable.has(one))]}
        />
        {editing && <IntentionEditor key="editor" {...editing} onClose={() => this.setState({ editing: undefined })} />}
      </div>
    );
  }
}

export function Intentions() {
  return <section class="page"><IntentionList /></section>;
}
