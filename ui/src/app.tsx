// The frame around the pages: the menu, what one hears of the connection, and the keys.

import { h, render } from "preact";
import "./app.css";
import "./widgets/widgets.css";
import { get } from "./api";
import { Banners } from "./banners";
import { DatacenterLinks, UnknownDatacenter } from "./datacenters";
import { Icon } from "./icons";
import { live } from "./live";
import { Identity } from "./login";
import { PAGES } from "./pages";
import type { Page } from "./pages";
import { Dialog, Notes } from "./parts";
import { aclEnabled } from "./permissions";
import { datacenter, go, here, isLocal, onMove, startMoving, to } from "./place";
import { SLOW_MS } from "./poll";
import { finishOidcLogin, isOidcCallback } from "./session";
import { View } from "./view";
import { PageHead } from "./widgets/page";

const KEYS: [string, string][] = [
  ["/", "Search"],
  ["↑ ↓", "Move in a list; Enter opens"],
  ["← →", "Close and open a folder"],
  ["Ctrl S", "Save a key"],
  ["Esc", "Leave a field or dialog"],
  ["?", "Show shortcuts"],
];

function isTyping(target: EventTarget | null) {
  return target instanceof HTMLElement && (target.isContentEditable || /^(INPUT|TEXTAREA|SELECT)$/.test(target.tagName));
}

const NOT_FOUND: Page = {
  path: "",
  title: "Page not found",
  all: () => (
    <section class="page">
      <PageHead title="Page not found" />
      <p>There is no page at this address. <a href={to("overview")}>Go to the overview</a></p>
    </section>
  ),
};

class App extends View<{}, { help: boolean; menu: boolean }> {
  state = { help: false, menu: false };
  private going = 0; // when "g" was pressed
  private address = location.pathname;

  private name(page: Page) {
    document.title = `${(page.path === "services" ? here().rest[0] : here().rest.filter((part) => part && part !== "edit").pop()) || page.title} – Discovery`;
  }

  componentDidMount() {
    super.componentDidMount();
    live.listeners.add(() => this.setState({}));
    onMove(() => this.setState({ menu: false }));
    document.addEventListener("keydown", this.press);
  }

  componentDidUpdate(props: {}, state: { help: boolean; menu: boolean }) {
    super.componentDidUpdate(props, state);
    if (this.address === location.pathname) return;
    this.address = location.pathname;
    // Who hears the page is told where it leads now; who types goes on typing.
    if (!isTyping(document.activeElement)) document.querySelector<HTMLElement>("main h1")?.focus({ preventScroll: true });
  }

  private readonly press = (event: KeyboardEvent) => {
    if (event.ctrlKey || event.metaKey || event.altKey || isTyping(event.target) || document.querySelector("dialog[open]")) return;
    const search = document.querySelector<HTMLInputElement>("[data-search]");
    const page = PAGES.find(({ letter }) => letter === event.key);
    if (this.going > Date.now() - 1500 && page) {
      this.going = 0;
      go(to(page.path));
    } else if (event.key === "g") {
      this.going = Date.now();
      return;
    } else if (event.key === "/" && search) {
      search.focus();
      search.select();
    } else if (event.key === "?") {
      this.setState({ help: true });
    } else if (event.key === "ArrowDown" && !(event.target as Element).closest?.(".list-body")) {
      const first = document.querySelector<HTMLElement>('.list-body a[tabindex="0"]');
      if (!first) return;
      first.focus();
    } else {
      return;
    }
    event.preventDefault();
  };

  private link() {
    const outage = this.outage();
    const state = outage ? "lost" : outage === null ? live.link : "connecting";
    return (
      <div class={"link-state " + state} role="status">
        <i aria-hidden="true" />
        <span>{live.link === "lost" ? "Disconnected" : { lost: "Stale data", live: "Live", connecting: "Connecting" }[state]}</span>
      </div>
    );
  }

  render() {
    const place = here();
    // Consul's links have auth methods below "acls".
    const wanted = place.page === "acls" && place.rest[0] === "auth-methods" ? "auth-methods" : place.page || "overview";
    const page = PAGES.find(({ path }) => path === wanted) ?? NOT_FOUND;
    const known = [...(this.read<string[]>("catalog/datacenters", SLOW_MS).value ?? [])].sort();
    const counts = this.see<number>("counts").rows;
    this.name(page);
    const Shown = (page.one && place.rest.join("") ? page.one : page.all) as any;
    const item = ({ path, title, icon, count, section }: Page) => (
      <li key={path}>
        {section && <p class="nav-section">{section}</p>}
        <a href={to(path)} aria-current={path === page.path ? "page" : null}>
          <Icon of={icon ?? ""} />
          <span>{title}</span>
          {count && <b>{counts.get(count)?.toLocaleString() ?? ""}</b>}
        </a>
      </li>
    );
    return (
      <div class={this.outage() ? "frame stale" : "frame"}>
        <a class="skip" href="#content" onClick={(event: Event) => { event.preventDefault(); document.querySelector<HTMLElement>("main h1")?.focus(); }}>
          Skip to content
        </a>
        <nav aria-label="Pages" class={this.state.menu ? "open" : ""}>
          <a class="brand" href={to("overview")} aria-label={place.datacenter + ", overview"}>
            <svg viewBox="0 0 24 24" aria-hidden="true">
              <circle cx="12" cy="12" r="3" />
              <path d="M12 3a9 9 0 0 1 9 9M12 21a9 9 0 0 1-9-9" />
            </svg>
            <span>{place.datacenter}</span>
          </a>
          <button class="quiet menu" aria-label="Menu" aria-expanded={String(this.state.menu)} onClick={() => this.setState({ menu: !this.state.menu })}>
            <Icon of="menu" />
          </button>
          {known.length > 1 && <DatacenterLinks names={known} page={page.icon ? page.path : "overview"} />}
          <ul>{PAGES.filter(({ icon }) => icon).map(item)}</ul>
          {aclEnabled && <Identity />}
          <div class="nav-foot">
            {this.link()}
            <button class="quiet" onClick={() => this.setState({ help: true })} aria-label="Keyboard shortcuts">
              <kbd>?</kbd>
            </button>
          </div>
        </nav>
        <main id="content">
          <Banners />
          <Shown key={page.path === "kv" ? "kv" : location.pathname} />
        </main>
        <Notes />
        {this.state.help && (
          <Dialog title="Keyboard" onClose={() => this.setState({ help: false })}>
            <dl class="shortcuts">
              {[...KEYS, ...PAGES.filter(({ letter }) => letter).map(({ letter, title }): [string, string] => ["g " + letter, title])].map(([keys, does]) => (
                <div key={keys}>
                  <dt>{keys.split(" ").map((one) => <kbd key={one}>{one}</kbd>)}</dt>
                  <dd>{does}</dd>
                </div>
              ))}
            </dl>
          </Dialog>
        )}
      </div>
    );
  }
}

async function start() {
  // Empty if the agent cannot tell; each request then reports its own error.
  const known = isLocal ? [] : await get<string[]>("catalog/datacenters").catch((): string[] => []);
  const root = document.getElementById("app")!;
  root.textContent = "";
  if (known.length > 0 && !known.includes(datacenter)) {
    render(<UnknownDatacenter known={known} />, root);
    return;
  }
  startMoving();
  render(<App />, root);
  live.start();
}
if (isOidcCallback) finishOidcLogin();
else start();
