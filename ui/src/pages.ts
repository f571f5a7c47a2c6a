// All pages. A new one is a line here and a file in pages/.

import { Access } from "./pages/access";
import { AuthMethods } from "./pages/auth_methods";
import { CheckPage } from "./pages/check";
import { Cluster } from "./pages/cluster";
import { ConfigEntries } from "./pages/config";
import { Events } from "./pages/events";
import { Explain } from "./pages/explain";
import { Intentions } from "./pages/intentions";
import { Keys } from "./pages/keys";
import { NodePage } from "./pages/node";
import { Nodes } from "./pages/nodes";
import { Overview } from "./pages/overview";
import { Peers } from "./pages/peers";
import { Queries } from "./pages/queries";
import { ServicePage } from "./pages/service";
import { Services } from "./pages/services";
import { Sessions } from "./pages/sessions";
import { aclEnabled } from "./permissions";

export interface Page {
  /** The first part of its address behind the datacenter. */
  path: string;
  title: string;
  /** Its icon, and the key behind "g" that leads there; none: it is not in the menu. */
  icon?: string;
  letter?: string;
  /** What it shows of everything, and of one thing. */
  all: unknown;
  one?: unknown;
  /** The row of "counts" that stands beside it. */
  count?: string;
  /** The heading of the menu section that it starts. */
  section?: string;
}

export const PAGES: Page[] = [
  { path: "overview", title: "Overview", icon: "overview", letter: "o", all: Overview },
  { path: "services", title: "Services", icon: "services", letter: "s", all: Services, one: ServicePage, count: "services" },
  { path: "nodes", title: "Nodes", icon: "nodes", letter: "n", all: Nodes, one: NodePage, count: "nodes" },
  { path: "kv", title: "Key/Value", icon: "keys", letter: "k", all: Keys, one: Keys, count: "keys" },
  { path: "sessions", title: "Sessions", icon: "sessions", letter: "l", all: Sessions, count: "sessions" },
  { path: "events", title: "Events", icon: "events", letter: "e", all: Events },
  { path: "queries", title: "Prepared queries", icon: "search", letter: "q", all: Queries },
  { path: "intentions", title: "Intentions", icon: "intentions", letter: "i", all: Intentions, section: "Service mesh" },
  { path: "config", title: "Config entries", icon: "config", letter: "f", all: ConfigEntries },
  { path: "troubleshoot", title: "Troubleshoot", icon: "troubleshoot", letter: "t", all: Explain },
  { path: "cluster", title: "Cluster", icon: "cluster", letter: "c", all: Cluster, section: "Administration" },
  { path: "peers", title: "Peers", icon: "peers", letter: "p", all: Peers },
  { path: "acls", title: "Access control", icon: "access", letter: "a", all: Access },
  { path: "auth-methods", title: "Auth methods", icon: aclEnabled ? "login" : undefined, all: AuthMethods },
  { path: "checks", title: "Check", all: Overview, one: CheckPage },
];
