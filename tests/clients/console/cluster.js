// The first page while a broker dies and comes back. This program says when, and waits for the news on its input.
const assert = require("node:assert/strict");
const { walk } = require("../walk.js");
const { withPage, says, json } = require("./lib.js");

walk(() =>
  withPage(async (page) => {
    await page.goto("/");
    await says(page, "The cluster is healthy");
    console.log("kill");
    await says(page, "is offline");
    await page.goto("/topics/single");
    await says(page, "Records are missing from this list");
    const { records, unavailable } = await json(page, "/topics/single");
    assert.ok(records.length > 0 && unavailable.length > 0 && records.length + unavailable.length === 6);
    assert.equal((await page.request.get("/topics/single/download")).status(), 502);
    await page.goto("/groups/reader");
    await says(page, "for which no leader responds");
    await page.goto("/");
    console.log("start");
    await says(page, "The cluster is healthy");
    console.log("kill the majority");
    const other = await page.context().newPage();
    await other.goto("/groups");
    await says(other, "This list may be incomplete");
    await other.goto("/topics");
    await says(other, "single");
    await other.close();
    console.log("kill the console's broker");
    await says(page, "The server does not respond");
    assert.equal(await page.textContent("h1"), "The current state is unknown");
  }),
);
