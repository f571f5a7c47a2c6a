import { h } from "preact";
import { encodePath, put } from "../api";
import { Icon } from "../icons";
import { Command, Empty, Problem, Waiting, When, attempt, say } from "../parts";
import { isLocal } from "../place";
import { quotedUrl } from "../shell";
import { toBytes, toText } from "../value";
import { View } from "../view";
import { size } from "../words";

interface EventRow {
  Event: { ID: string; Name: string; Payload: string | null; NodeFilter: string; ServiceFilter: string; TagFilter: string; LTime: number };
  at?: number;
}

function payload(base64: string | null) {
  if (!base64) return "";
  const bytes = toBytes(base64);
  return toText(bytes) ?? size(bytes.length);
}

export class Events extends View<{}, { name: string; text: string }> {
  state = { name: "", text: "" };

  private readonly fire = (event: Event) => {
    event.preventDefault();
    const { name, text } = this.state;
    attempt(async () => {
      await put(`event/fire/${encodePath(name)}`, text);
      this.setState({ name: "", text: "" });
      say(`${name} fired`);
    });
  };

  render() {
    const feed = isLocal ? this.see<EventRow>("events") : null;
    const events = [...(feed?.rows.values() ?? [])].sort((a, b) => b.Event.LTime - a.Event.LTime);
    const denied = this.state.name !== "" && this.permission("event", "write", this.state.name).value === false;
    const input = (name: "name" | "text") => (event: Event) => this.setState({ [name]: (event.target as HTMLInputElement).value } as any);
    return (
      <section class="page">
        <header class="page-head">
          <h1 tabIndex={-1}>Events</h1>
          <form class="fire" onSubmit={this.fire}>
            <input type="text" aria-label="Name of the event" placeholder="Event name" value={this.state.name} onInput={input("name")} />
            <input type="text" aria-label="Payload" placeholder="Payload" value={this.state.text} onInput={input("text")} />
            <button class="primary" disabled={!this.state.name || denied}>Fire</button>
          </form>
        </header>
        {denied && <Problem text="Your token cannot fire an event with this name." />}
        {!feed && <p class="soft">Events can be fired from here, but only agents of this datacenter receive and list them.</p>}
        {feed?.error && <Problem text={feed.error} />}
        {feed && !feed.ready && !feed.error && <Waiting />}
        {feed?.ready && events.length === 0 && (
          <Empty title="No events to show">
            <p>This page lists the recent user events that this agent received and your token can read.</p>
            <Command title="Fire one from a shell" text={`curl -X PUT ${quotedUrl("event/fire/deploy")} -d v42`} />
          </Empty>
        )}
        <ol class="events">
          {events.map(({ Event: event, at }) => {
            const to = [event.NodeFilter && "nodes " + event.NodeFilter, event.ServiceFilter && "services " + event.ServiceFilter, event.TagFilter && "tagged " + event.TagFilter].filter(Boolean).join(", ");
            return (
              <li key={event.ID}>
                <Icon of="events" />
                <b class="cut">{event.Name}</b>
                <code class="cut">{payload(event.Payload)}</code>
                <span class="soft cut">{to && "to " + to}</span>
                {at ? <When at={at} after=" ago" /> : <span class="when">earlier</span>}
              </li>
            );
          })}
        </ol>
      </section>
    );
  }
}
