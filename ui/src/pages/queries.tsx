// Prepared queries: their definitions and current results.

import { h } from "preact";
import { encodePath, post, put, remove } from "../api";
import { InstanceTable } from "../instances";
import { Dialog } from "../parts";
import { here } from "../place";
import type { Instance } from "../records";
import { View } from "../view";
import { DialogButton, Field } from "../widgets/form";
import { PageHead, searched } from "../widgets/page";
import { RecordEditor } from "../widgets/record_editor";
import { Table } from "../widgets/table";
import { plural } from "../words";

interface Query {
  ID: string;
  Name: string;
  Template: { Type: string };
  Service: { Service: string; Failover: { NearestN: number; Datacenters: string[] | null; Targets: { Peer: string; Datacenter: string }[] | null } };
}

const SERVICE = { Service: "", Tags: [], OnlyPassing: false, Near: "", Failover: { NearestN: 0, Datacenters: [], Targets: [] } };
const TEMPLATE = { Service: SERVICE, DNS: { TTL: "" } };
const ALL_FIELDS = {
  ...{ ...TEMPLATE, ID: "", Name: "", Session: "", Token: "" },
  Template: { Type: "", Regexp: "", RemoveEmptyTags: false },
  Service: { ...SERVICE, SamenessGroup: "", IgnoreCheckIDs: [], NodeMeta: null, ServiceMeta: null, Connect: false, Peer: "" },
};

/** The API ignores unknown fields, so a misspelled one would vanish on saving. */
function refuseUnknownFields(value: object, known: object, path = "") {
  for (const [name, inner] of Object.entries(value)) {
    const field = Object.entries(known).find(([other]) => other.toLowerCase() === name.toLowerCase());
    if (!field) throw new Error(`Unknown field "${path}${name}".`);
    if (field[1]?.constructor === Object && inner instanceof Object) refuseUnknownFields(inner, field[1], `${path}${name}.`);
  }
}

function failover({ NearestN, Datacenters, Targets }: Query["Service"]["Failover"]) {
  const targets = (Targets ?? []).map(({ Peer, Datacenter }) => (Peer ? "peer " + Peer : Datacenter));
  return [NearestN && `nearest ${NearestN}`, ...(Datacenters ?? []), ...targets].filter(Boolean).join(", ");
}

class Execution extends View<{ query: Query; onClose: () => void }, { name?: string }> {
  render() {
    const { query, onClose } = this.props;
    const { name = query.Template.Type ? query.Name : query.ID } = this.state;
    const result = name ? this.read<{ Nodes: Instance[] | null; Datacenter: string; PeerName?: string; Failovers: number }>(`query/${encodePath(name)}/execute?stale`) : null;
    const found = result?.value;
    return (
      <Dialog title={`Result of ${query.Name || query.ID}`} onClose={onClose}>
        {query.Template.Type && <Field label="Name to look up" value={name} onText={(text) => this.setState({ name: text })} />}
        {found && <p>Answered by <b>{found.PeerName || found.Datacenter}</b> after {plural(found.Failovers, "failover")}.</p>}
        {result && <InstanceTable source={result} instances={found?.Nodes ?? []} />}
      </Dialog>
    );
  }
}

export class Queries extends View<object, { open?: { ID?: string; Name: string } }> {
  private editor({ ID, Name }: { ID?: string; Name: string }) {
    const path = `query/${ID}`;
    const save = async (text: string) => {
      refuseUnknownFields(JSON.parse(text), ALL_FIELDS);
      return ID ? put(path, text) : post("query", text);
    };
    return (
      <RecordEditor
        key="editor"
        title={ID ? Name || ID : "New prepared query"}
        path={ID && path}
        template={{ Name, ...TEMPLATE }}
        writable={this.can("query", "write", Name)}
        save={save}
        remove={() => remove(path)}
        onClose={() => this.setState({ open: undefined })}
      />
    );
  }

  render() {
    const feed = this.see<Query>("queries");
    const Name = ["", here().query.get("q") ?? ""].find((name) => this.can("query", "write", name));
    return (
      <section class="page">
        <PageHead title="Prepared queries" search>
          {Name !== undefined && <button class="primary" onClick={() => this.setState({ open: { Name } })}>New query</button>}
        </PageHead>
        <Table
          label="prepared queries"
          source={feed}
          items={searched(feed.rows.values(), (query) => `${query.Name} ${query.Service.Service} ${query.ID}`)}
          id={(query) => query.ID}
          columns={["Name", "Service", "Failover", ""]}
          cells={(query) => [
            [<button class="link" onClick={() => this.setState({ open: query })}>{query.Name || query.ID}</button>, " ", query.Template.Type && <span class="badge">template</span>],
            query.Service.Service,
            failover(query.Service.Failover),
            <DialogButton label="Execute" dialog={(close) => <Execution query={query} onClose={close} />} />,
          ]}
        />
        {this.state.open && this.editor(this.state.open)}
      </section>
    );
  }
}
