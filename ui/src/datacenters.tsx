import { h } from "preact";
import { Problem } from "./parts";
import { datacenter, datacenterAddress } from "./place";

/** Links to the given datacenters. Following one loads the interface anew. */
export function DatacenterLinks({ names, page }: { names: string[]; page: string }) {
  return (
    <span class="datacenters">
      {names.map((name) => (
        <a key={name} href={datacenterAddress(name, page)} aria-current={name === datacenter ? "true" : null}>{name}</a>
      ))}
    </span>
  );
}

/** Shown instead of any page, so that nothing can be read or written under a wrong name. */
export function UnknownDatacenter({ known }: { known: string[] }) {
  return (
    <main>
      <section class="page">
        <header class="page-head">
          <h1>Unknown datacenter</h1>
        </header>
        <Problem text={`This agent knows no datacenter named "${datacenter}".`} />
        <p>Datacenters: <DatacenterLinks names={known} page="overview" /></p>
      </section>
    </main>
  );
}
