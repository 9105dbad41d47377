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
    args: ["--disable-gpu", "--disable-dev-shm-usage", "--no-proxy-server", "--host-resolver-rules=MAP kafka.test 127.0.0.1"],
  });
  try {
    const context = await browser.newContext({ baseURL: CONSOLE, bypassCSP: false, ignoreHTTPSErrors: true, ...options });
    const page = await context.newPage();
    context.setDefaultTimeout(110_000); // only detects a hang, just before the test's limit for a step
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

/** Nothing on the page keeps people with a screen reader or a keyboard out, and it fits a phone. */
async function isForEverybody(page) {
  await page.waitForLoadState();
  const found = await page.evaluate(`(() => { ${axe}; return axe.run({ resultTypes: ["violations"] }) })()`);
  const serious = found.violations.filter((it) => ["serious", "critical"].includes(it.impact));
  assert.deepEqual(serious.map((it) => `${it.id}: ${it.nodes.map((node) => node.html).join(" ")}`), [], page.url());
  const viewport = page.viewportSize();
  await page.setViewportSize({ width: 390, height: 800 });
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 390, page.url());
  await page.setViewportSize(viewport);
}

/** Returns a page as JSON. */
const json = async (page, url) => (await page.request.get(url, { headers: { accept: "application/json" } })).json();

async function logIn(page, user, password) {
  await page.fill("[name=user]", user);
  await page.fill("[name=password]", password);
  await page.click("button:has-text('Log in')");
}

module.exports = { withPage, says, isForEverybody, json, logIn };
