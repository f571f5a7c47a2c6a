// Who made a change: the accessor ID of a token, and the subject of its login, or its description if the viewer may read it.

import { h } from "preact";
import { loggedIn } from "../api";
import { aclEnabled } from "../permissions";
import { SLOW_MS } from "../poll";
import { View } from "../view";

const ANONYMOUS = "00000000-0000-0000-0000-000000000002";

interface Token {
  AccessorID: string;
  Description: string;
}

export abstract class AuthorView<P, S = object> extends View<P, S> {
  /** Empty if it is unknown. Descriptions come from the list, because reading a single token would return its secret. */
  protected authorName(id: string) {
    if (id === ANONYMOUS) return "anonymous";
    if (!aclEnabled) return "";
    if (this.can("acl", "read")) return this.see<Token>("tokens").rows.get(id)?.Description ?? "";
    const own = loggedIn() ? this.read<Token>("acl/token/self?stale", SLOW_MS).value : undefined;
    return own?.AccessorID === id ? own.Description : "";
  }
}

export class Author extends AuthorView<{ id: string; subject?: string }> {
  render() {
    const { id, subject } = this.props;
    const name = subject || this.authorName(id);
    return <span class="author">{name && <b>{name}</b>} {id !== ANONYMOUS && <code title="Accessor ID of the token">{id}</code>}</span>;
  }
}
