// An agent writes config entries to its primary datacenter whatever `dc` says, and a check-and-set needs the
// primary's index. They are therefore edited only on the primary's pages.

import { h } from "preact";
import { get, whoIsIt } from "../api";
import { aclEnabled } from "../permissions";
import { datacenter, datacenterAddress, localDatacenter } from "../place";
import { SLOW_MS } from "../poll";
import { View } from "../view";

async function findPrimary() {
  // Unlike the agent's configuration, the replication status needs no permission.
  const name = aclEnabled
    ? (await get<{ SourceDatacenter: string }>("acl/replication?dc=" + localDatacenter)).SourceDatacenter
    : (await whoIsIt()).Config.PrimaryDatacenter;
  return { value: name || localDatacenter };
}

export abstract class ConfigView<P = object, S = object> extends View<P, S> {
  private primary() {
    return this.poll("primary", findPrimary, SLOW_MS).value;
  }

  protected isPrimary() {
    return this.primary() === datacenter;
  }

  protected primaryNotice(page: string) {
    const primary = this.primary();
    if (!primary || primary === datacenter) return null;
    return <p class="filtered"><span>Read-only here. This agent writes to its primary datacenter, <a href={datacenterAddress(primary, page)}>{primary}</a>.</span></p>;
  }
}
