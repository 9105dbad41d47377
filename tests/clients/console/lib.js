// A page of the console in Chromium, and looking at it as a person does.
const assert = require("node:assert/strict");
const { readFileSync } = require("node:fs");
const { chromium } = require("playwright-core");

const CONSOLE = process.env.CONSOLE;
const axe = readFileSync(require.resolve("axe-core/axe.min.js"), "utf8");

/** Opens a browser, passes a page to `work`, and fails if a script of the console did. */
async function withPage(work, options = {}) {
  const browser = await chromium.launch({
    executablePath: process.env.CHROMIUM,
    args: ["--disable-gpu", "--disable-dev-shm-usage"],
  });
  try {
    const context = await browser.newContext({ baseURL: CONSOLE, bypassCSP: false, ignoreHTTPSErrors: true, ...options });
    const page = await context.newPage();
    page.setDefaultTimeout(30_000);
    const failures = [];
    page.on("pageerror", (error) => failures.push(error.message));
    page.on("dialog", (dialog) => failures.push(`a dialog: ${dialog.message()}`));
    await work(page);
    assert.deepEqual(failures, []);
  } finally {
    await browser.close();
  }
}

/** Waits until the page says `text`. */
const says = (page, text) => page.locator("main", { hasText: text }).waitFor();

/** Nothing on the page keeps people with a screen reader or a keyboard out. */
async function isForEverybody(page) {
  const found = await page.evaluate(`(() => { ${axe}; return axe.run({ resultTypes: ["violations"] }) })()`);
  const serious = found.violations.filter((it) => ["serious", "critical"].includes(it.impact));
  assert.deepEqual(serious.map((it) => `${it.id}: ${it.nodes.map((node) => node.html).join(" ")}`), [], page.url());
}

module.exports = { withPage, says, isForEverybody };
