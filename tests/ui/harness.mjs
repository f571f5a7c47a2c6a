// The browser and the test runner.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { TIMEOUT_MS } from "./cluster.mjs";

const require = createRequire(new URL("../../ui/package.json", import.meta.url));
export const axe = readFileSync(require.resolve("axe-core/axe.min.js"), "utf8");

// Chromium would render its address bar's popups for every window, which is a third of the cost of opening one.
// The flag replaces Playwright's own, so the last line repeats what matters of that.
const DISABLED_FEATURES = [
  "WebUIOmniboxPopup", "WebUIOmniboxAimPopup", "PreloadTopChromeWebUI", "InitialWebUI", "SpareRendererForSitePerProcess",
  "AvoidUnnecessaryBeforeUnloadCheckSync", "DestroyProfileOnBrowserClose", "HttpsUpgrades", "MediaRouter", "PaintHolding", "Translate",
];
const args = ["--no-sandbox", "--disable-gpu", "--disable-features=" + DISABLED_FEATURES.join()];
export const browser = await require("playwright-core").chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium", args });

/** Console errors and uncaught exceptions of the current test. */
export const complaints = [];
export const results = { passed: 0, failed: 0 };

export async function openUrl(url, options = {}) {
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, ...options });
  context.setDefaultTimeout(TIMEOUT_MS);
  const page = await context.newPage();
  page.on("console", (message) => ["error", "warning"].includes(message.type()) && complaints.push(`${page.url()}: ${message.text()}`));
  page.on("pageerror", (error) => complaints.push(`${page.url()}: ${error.stack}`));
  await page.goto(url);
  return page;
}

/** Opens a page of dc1, logged in with the management token unless `token` is another one or null. */
export function visit(server, path, { token = server.token, ...options } = {}) {
  const origins = token ? [{ origin: server.url, localStorage: [{ name: "discovery-token", value: token }] }] : [];
  return openUrl(`${server.url}/ui/dc1/${path}`, { storageState: { cookies: [], origins }, ...options });
}

/** Moves to another page of dc1 without loading the interface again. */
export function navigate(page, path) {
  return page.evaluate(async (path) => {
    history.pushState(null, "", "/ui/dc1/" + path);
    dispatchEvent(new PopStateEvent("popstate"));
    await new Promise((resolve) => setTimeout(resolve));
  }, path);
}

export const loaded = (page) => page.waitForFunction(() => document.querySelector("main h1") && !document.querySelector(".waiting, .connecting"));
export const shows = (scope, selector, hasText) => scope.locator(selector, { hasText }).first().waitFor({ state: "attached" });
export const gone = (scope, selector, hasText) => scope.locator(selector, { hasText }).first().waitFor({ state: "detached" });
export const button = (scope, name) => scope.getByRole("button", { name, exact: true });
export const press = (scope, name) => button(scope, name).first().click();

export async function fill(scope, fields) {
  for (const [label, text] of Object.entries(fields)) await scope.getByLabel(label, { exact: true }).fill(text);
}

/** Presses a button of the open dialog, and waits for the dialog to close. */
export async function submit(page, name) {
  await press(page.getByRole("dialog"), name);
  await gone(page, "dialog");
}

/** Passes the agent's JSON responses for `url` through `edit`. */
export function editResponse(page, url, edit) {
  // A request may still be under way when the test ends.
  return page.route(url, (route) => route.fetch().then(async (response) => route.fulfill({ response, json: edit(await response.json()) })).catch(() => {}));
}

export async function assertAccessible(page) {
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe);
  const { violations } = await page.evaluate(() => window.axe.run(document, { resultTypes: ["violations"] }));
  assert.deepEqual(violations.map(({ id, nodes }) => `${page.url()}: ${id} ${nodes[0].html} ${nodes[0].failureSummary}`), []);
  const overflowing = await page.locator("html, nav, .page, .pane, dialog").evaluateAll((all) => all.filter((one) => one.scrollWidth > one.clientWidth).map((one) => one.tagName));
  assert.deepEqual(overflowing, [], `${page.url()} scrolls sideways`);
}

/** Runs the tests that the command line selects. Console messages fail a test unless they match `expected`. */
export async function runTests(tests, fixture, expected) {
  for (const [name, test] of Object.entries(tests).filter(([name]) => name.includes(process.argv[2] ?? ""))) {
    const begun = Date.now();
    complaints.length = 0;
    try {
      await test(fixture);
      assert.deepEqual(complaints.filter((text) => !expected?.test(text)), [], "the console is to be silent");
      ++results.passed;
      console.log(`ok      ${name} (${Date.now() - begun} ms)`);
    } catch (error) {
      ++results.failed;
      console.log(`FAILED  ${name}\n${error.stack}\n${[...new Set(complaints)].join("\n")}`);
      for (const page of browser.contexts().flatMap((context) => context.pages())) {
        console.log(`${page.url()} shows: ${(await page.locator("main").allInnerTexts()).join().replace(/\s+/g, " ").slice(0, 2000)}`);
      }
    }
    for (const context of browser.contexts()) await context.close();
  }
}
