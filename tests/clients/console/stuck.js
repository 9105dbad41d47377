// The group billing has read all three records of orders-0. In orders-1, it is stuck at offset 1.
// More records, but newer ones, wait in 18 other partitions for the same consumer.
const assert = require("node:assert/strict");
const { walk } = require("../walk.js");
const { withPage, says, json } = require("./lib.js");

walk(() =>
  withPage(
    async (page) => {
      await page.goto("/");
      assert.doesNotMatch(await page.textContent("h1"), /healthy/);
      await says(page, "The group billing is stuck at offset 1 in partition 1 of orders");
      await page.click("text=View the record");
      await says(page, "poison");
      await page.waitForLoadState();
      const shown = await page.textContent("article time");
      assert.match(shown, /\.\d{3} -0[78]:00$/);

      // A copied time means the same with and without its zone.
      for (const time of [shown, shown.slice(0, 19)]) {
        await page.goto("/groups/billing/move?partition=0");
        await page.fill("[name=to]", time);
        await page.click("button:has-text('Preview')");
        await says(page, "would read 2 records again");
      }
      await page.goto("/clients?find=biller");
      await says(page, "rdkafka");

      await page.goto("/groups/billing");
      assert.doesNotMatch(await page.textContent("main"), /Add consumers/);
      assert.equal((await json(page, "/groups/billing")).warnings.length, 1);
      await page.click("text=Skip it…");
      await says(page, "It would skip 1 record.");
      console.log("stop the consumer");
      while ((await json(page, "/groups/billing")).members > 0);
      await page.click("button:has-text('Reset the offsets')");
      await page.waitForURL("**/groups/billing");
      const { partitions } = await json(page, "/groups/billing");
      assert.deepEqual(partitions.map((it) => it.committed), [3, ...Array(19).fill(2)]);
    },
    { timezoneId: "America/Los_Angeles" },
  ),
);
