// The records and paths of /v1/kv-history.

import { encodePath } from "../api";
import type { Flags } from "../json";
import { exact } from "../words";

export interface Policy {
  Prefix: string;
  MaxVersions: number;
  MaxAge: string;
  MaxBytes: number;
  Versions: number;
  Bytes: number;
  OldestIndex: number;
}

export interface Version {
  Key: string;
  Value: string | null;
  Flags: Flags;
  Deleted: boolean;
  Index: number;
  Time?: string;
  /** The accessor ID of the token that wrote or deleted it. */
  Author?: string;
  Subject?: string;
}

export interface Rollback {
  To: number;
  Transactions?: number;
  Set: string[] | null;
  Deleted: string[] | null;
  Skipped?: string[] | null;
  Locked?: string[] | null;
  OldestIndex?: number;
}

export const POLICIES = "kv-history/policies?stale";

export const historyPath = (resource: "policy" | "versions" | "rollback", key: string) => `kv-history/${resource}/${encodePath(key)}`;
export const policyFor = (key: string, policies: Policy[] = []) => policies.find(({ Prefix }) => key.startsWith(Prefix));
export const timeOf = ({ Time }: Version) => (Time ? exact(Date.parse(Time)) : "time unknown");
