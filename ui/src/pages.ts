// All pages. A new one is a line here and a file in pages/.

import { Access } from "./pages/access";
import { CheckPage } from "./pages/check";
import { Cluster } from "./pages/cluster";
import { Events } from "./pages/events";
import { Keys } from "./pages/keys";
import { NodePage } from "./pages/node";
import { Nodes } from "./pages/nodes";
import { Overview } from "./pages/overview";
import { ServicePage } from "./pages/service";
import { Services } from "./pages/services";
import { Sessions } from "./pages/sessions";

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
}

export const PAGES: Page[] = [
  { path: "overview", title: "Overview", icon: "overview", letter: "o", all: Overview },
  { path: "services", title: "Services", icon: "services", letter: "s", all: Services, one: ServicePage, count: "services" },
  { path: "nodes", title: "Nodes", icon: "nodes", letter: "n", all: Nodes, one: NodePage, count: "nodes" },
  { path: "kv", title: "Keys", icon: "keys", letter: "k", all: Keys, one: Keys, count: "keys" },
  { path: "sessions", title: "Sessions", icon: "sessions", letter: "l", all: Sessions, count: "sessions" },
  { path: "events", title: "Events", icon: "events", letter: "e", all: Events },
  { path: "cluster", title: "Cluster", icon: "cluster", letter: "c", all: Cluster },
  { path: "acls", title: "Access", icon: "access", letter: "a", all: Access },
  { path: "checks", title: "Check", all: Overview, one: CheckPage },
];
