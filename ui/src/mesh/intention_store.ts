// Changes one source of a service-intentions entry, and leaves the rest of the entry as it is.

import { encodePath, get, post, put, remove, unlessMissing } from "../api";
import type { HttpMatch } from "./chain";

export interface HttpPermission {
  Action: string;
  HTTP?: HttpMatch;
  JWT?: object;
}

interface Rule {
  Action?: string;
  Permissions?: HttpPermission[];
  Description?: string;
}

export interface Intention extends Rule {
  /** Only if it was created through the legacy API, as `intention create` does. */
  ID?: string;
  SourceName: string;
  SourcePeer?: string;
  DestinationName: string;
  Precedence?: number;
  Meta?: Record<string, string>;
  JWT?: object;
}

interface Source extends Rule {
  Name: string;
  Peer?: string;
  LegacyID?: string;
  LegacyMeta?: Record<string, string>;
}

interface Entry {
  Sources: Source[];
  ModifyIndex: number;
}

const ruleOf = ({ Action, Permissions, Description }: Rule): Rule => ({ Action: Action || undefined, Permissions, Description: Description || undefined });
const fingerprint = (rule?: Rule) => rule && JSON.stringify(ruleOf(rule));

export const fitsLegacyApi = (intention: Intention) => !intention.Permissions && !intention.SourcePeer;

/** Writing the entry itself would remove the IDs by which other tools refer to these intentions. */
function changeById(current: Source | undefined, after?: Intention) {
  const body = JSON.stringify({ SourceName: after?.SourceName, DestinationName: after?.DestinationName, SourceType: "consul", ...ruleOf(after ?? {}), Meta: current?.LegacyMeta });
  if (!current) return post("connect/intentions", body);
  const path = "connect/intentions/" + current.LegacyID;
  return after ? put(path, body) : remove(path);
}

/** Creates (no `before`), updates or deletes (no `after`) an intention. Fails if it no longer equals `before`. */
export async function changeIntention(before?: Intention, after?: Intention) {
  const { SourceName, SourcePeer = "", DestinationName } = (after ?? before)!;
  const path = "config/service-intentions/" + encodePath(DestinationName);
  const entry = (await unlessMissing(get<Entry>(path))) ?? { Sources: [], ModifyIndex: 0 };
  const current = entry.Sources.find(({ Name, Peer = "" }) => Name === SourceName && Peer === SourcePeer);
  if (fingerprint(current) !== fingerprint(before)) {
    throw new Error(before ? "Someone else has changed this intention. Nothing was written; open it again to see their version." : "An intention for this source and destination already exists.");
  }
  if (entry.Sources.some(({ LegacyID }) => LegacyID) && (!after || fitsLegacyApi(after))) {
    await changeById(current, after);
    return;
  }
  const Sources = entry.Sources.filter((source) => source !== current);
  if (after) Sources.splice(current ? entry.Sources.indexOf(current) : Sources.length, 0, { ...current, Name: SourceName, Peer: SourcePeer, ...ruleOf(after) });
  const body = JSON.stringify({ ...entry, Kind: "service-intentions", Name: DestinationName, Sources, Hash: undefined });
  const written = await (Sources.length > 0 ? put<boolean>(`config?cas=${entry.ModifyIndex}`, body) : remove<boolean>(`${path}?cas=${entry.ModifyIndex}`));
  if (!written) throw new Error("The intentions of this destination have just changed. Nothing was written; try again.");
}
