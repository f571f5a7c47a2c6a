// Searches the web interface of a running agent for a deleted key, and prints its newest version once that has the text. For tests/e2e/drill.py.
//   node tests/ui/show_deletion.mjs URL KEY TEXT      with the token in CONSUL_HTTP_TOKEN

import { browser, visit } from "./harness.mjs";

const [url, key, text] = process.argv.slice(2);
try {
  const page = await visit({ url, token: process.env.CONSUL_HTTP_TOKEN }, "kv/?q=" + encodeURIComponent(key));
  await page.locator(".found .row", { hasText: "deleted" }).click();
  console.log(await page.locator(".versions li:first-child", { hasText: text }).textContent());
} finally {
  await browser.close();
}
