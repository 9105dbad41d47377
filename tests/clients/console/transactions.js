// The topic payments has an aborted, a committed and an open transaction, with one record each.
const assert = require("node:assert/strict");
const { walk } = require("../walk.js");
const { withPage, says, isForEverybody } = require("./lib.js");

walk(() =>
  withPage(async (page) => {
    await page.goto("/topics/payments");
    assert.deepEqual(await page.locator("#records td:last-child").allTextContents(), ["open transaction third", "second", "aborted first"]);
    await isForEverybody(page);
    const download = async (query) => {
      const lines = (await (await page.request.get(`/topics/payments/download${query}`)).text()).trimEnd().split("\n");
      return lines.map((line) => JSON.parse(line)).map((it) => [it.value, it.transaction]);
    };
    assert.deepEqual(await download(""), [["second", undefined]]);
    assert.deepEqual(await download("?uncommitted=true"), [["first", "aborted"], ["second", undefined], ["third", "open"]]);

    await page.goto("/topics/payments/0/1");
    await says(page, "transaction marker");
    await page.click("[rel=next]");
    await says(page, "second");
    await page.click("[rel=next]");
    await says(page, "still open");
    assert.equal(await page.locator("[rel=next]").count(), 0);
    await page.goto("/topics/payments/send?like=0:0");
    await says(page, "was aborted");

    const outdated = await page.request.post("/transactions/abort", { form: { id: "payer", started_ms: 1 } });
    assert.equal(outdated.status(), 404, "a form for an earlier transaction must not abort this one");

    if (!process.env.UNTIL_REPORTED) return;
    console.log("waiting until the transaction is a minute old");
    await page.goto("/");
    await says(page, "The transaction of payer has been open for");
    await page.click("text=View the transactions");
    await page.click("text=Abort…");
    await page.click("text=Abort the transaction");
    await says(page, "No transaction is open.");
  }),
);
