// Rows of the update stream that several pages share.

import type { Condition } from "./words";

export interface BaseRow extends Partial<Record<Condition, number>> {
  since?: number;
  flapping_until?: number;
  address?: string;
  kind?: string;
  tags?: string[];
  meta?: string[];
}

export interface ServiceRow extends BaseRow {
  proxy_for?: string;
  /** Its nodes that fail a node check; at most 64. */
  failing_nodes?: string[];
}
