// Sends each of the RECORDS records in partition 5 of the topic odd again, and then a new one with a schema.
const assert = require("node:assert/strict");
const { walk } = require("../walk.js");
const { withPage, says, isForEverybody } = require("./lib.js");

const RECORDS = Number(process.env.RECORDS);

async function sendsAgain(page) {
  for (let offset = 0; offset < RECORDS; offset++) {
    await page.goto(`/topics/odd/5/${offset}`);
    await page.click("text=Send again…");
    await page.waitForURL(/like=/);
    await page.click("button.main:has-text('Send')");
    await page.waitForURL(`**/5/${RECORDS + offset}`);
  }
  await isForEverybody(page);
}

async function copiesAValue(page) {
  await page.goto("/topics/odd");
  await page.click("a.open:text-is('2')");
  await page.click("tr.expanded button.copy");
  await says(page, "Copied");
  assert.equal(await page.evaluate(() => navigator.clipboard.readText()), "\n\r\nmixed\rline\nends \r\n");
}

async function sendsWithASchema(page) {
  await page.goto("/topics/odd/send");
  assert.equal(await page.isVisible(".without-schema"), false);
  await page.click("text=Start with a sample value");
  assert.equal(await page.inputValue("[name=value]"), "0");
  await page.fill("[name=value]", '{"not": "an int"}');
  await page.click("button.main:has-text('Send')");
  await page.locator("label:has([name=value]) .error").waitFor();
  assert.equal(await page.inputValue("[name=value]"), '{"not": "an int"}');
  await page.selectOption("[name=value_format]", "text");
  assert.equal(await page.isVisible(".without-schema"), true);
  await page.selectOption("[name=value_format]", { index: 0 });
  await page.fill("[name=value]", "42");
  await page.click("button.main:has-text('Send')");
  await page.click("text=schema id 1");
  await says(page, "BACKWARD");
  await isForEverybody(page);
}

walk(() =>
  withPage(
    async (page) => {
      await page.request.post("/subjects/odd-value/versions", { data: { schema: '"int"' } });
      for (const step of [sendsAgain, copiesAValue, sendsWithASchema]) {
        console.log(step.name);
        await step(page);
      }
    },
    { permissions: ["clipboard-read", "clipboard-write"] },
  ),
);
