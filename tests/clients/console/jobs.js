// What people open the console for. The broker has the topic ORDERS with many records, one of which has the text "needle",
// and the group GROUP, which has read some of them. QUEUE is a queue with three dead letters, and one
// more record in work, if the cluster has queues.
const assert = require("node:assert/strict");
const { walk } = require("../walk.js");
const { withPage, says, isForEverybody } = require("./lib.js");

const { ORDERS, GROUP, QUEUE } = process.env;

/** Names and values that are not what they look like. */
const ODD = `<script>alert("x")</script> & 'quotes' \u202eright to left`;

async function seesTheStatus(page) {
  await page.goto("/");
  await says(page, QUEUE ? `The queue ${QUEUE} has 3 dead letters` : "The cluster is healthy");
  await isForEverybody(page);
}

async function findsTheNeedle(page) {
  await page.goto(`/topics/${ORDERS}`);
  await page.fill("input[name=find]", "needle");
  await page.click("button:has-text('Find')");
  await page.locator("#records tbody tr", { hasText: "needle" }).waitFor();
  assert.match(page.url(), /find=needle/, "the search can be sent to a colleague");
  await page.waitForLoadState();
  await page.click("#records tbody a");
  await page.locator("tr.expanded article", { hasText: "needle" }).waitFor();
  await isForEverybody(page);
  await page.click("text=Link to this record");
  await says(page, "All records");
  await isForEverybody(page);
  await page.goBack();
  await page.locator("#records tbody tr", { hasText: "needle" }).waitFor();
}

async function searchesToTheEnd(page) {
  await page.goto(`/topics/${ORDERS}?find=${encodeURIComponent("is in no record")}`);
  await says(page, "The search is complete.");
  await says(page, "No record matches");
}

async function makesATopicAndSendsARecord(page) {
  const topic = `${ORDERS}-new`;
  await page.goto("/topics/new");
  await isForEverybody(page);
  await page.fill("[name=name]", topic);
  await page.fill("[name=partitions]", "2");
  await page.click("button:has-text('Create')");
  await says(page, "There are no records here");
  await page.click("text=Send a record");
  await page.fill("[name=key]", ODD);
  await page.fill("[name=value]", `{"text": ${JSON.stringify(ODD)}}`);
  await page.fill("[name=headers]", "trace: 4f\n");
  await isForEverybody(page);
  await page.click("button.main:has-text('Send')");
  await says(page, ODD);
  await page.click("text=Send again…");
  assert.equal(await page.inputValue("[name=key]"), ODD);
  await page.fill("[name=value]", "changed");
  await page.click("button.main:has-text('Send')");
  await page.locator("article", { hasText: "changed" }).waitFor();
  await page.goto(`/topics/${topic}`);
  assert.equal(await page.locator("#records tbody tr").count(), 2);

  await page.click("nav.tabs >> text=Settings");
  await page.click("summary:has(.name:text-is('retention.ms'))");
  await page.fill("details[open] input[name=value]", "86400000");
  await page.click("details[open] button:has-text('Change')");
  await page.locator("summary", { hasText: /^retention.ms1 day \(86400000\)/ }).waitFor();

  await page.goto(`/topics/${topic}/delete`);
  await page.fill("[name=name]", "another");
  await page.click("button.danger");
  await says(page, "Nothing was deleted");
  await page.goto(`/topics/${topic}/delete`);
  await page.fill("[name=name]", topic);
  await page.click("button.danger");
  await page.waitForURL("**/topics");
  assert.equal(await page.locator("main a", { hasText: topic }).count(), 0);
}

async function seesWhyAGroupLags(page) {
  await page.goto("/groups");
  await isForEverybody(page);
  await page.click(`main a:text-is("${GROUP}")`);
  await says(page, "The group has no members");
  await isForEverybody(page);
  await page.click("text=Reset offsets…");
  await page.fill("[name=to]", "end");
  await page.click("button:has-text('Preview')");
  await says(page, "It would skip");
  await page.click("button:has-text('Reset the offsets')");
  await says(page, "The group has no lag.");
}

async function sendsDeadLettersBack(page) {
  await page.goto("/queues");
  assert.equal(await page.textContent("td[data-label='Dead letters']"), "3");
  await page.locator("tbody tr:first-child td[data-label='Finished/s']:text-is('0')").waitFor();
  await isForEverybody(page);
  await page.click(`main a:text-is("${QUEUE}")`);
  await says(page, "exceeded the delivery limit");
  await isForEverybody(page);
  const letters = page.locator("table.records tbody tr");
  assert.equal(await letters.count(), 3);
  await Promise.all([page.waitForEvent("load"), letters.nth(1).locator("button:has-text('Redrive')").click()]);
  await page.locator("table.records tbody tr:nth-child(3)").waitFor({ state: "detached" });
  assert.deepEqual((await letters.allTextContents()).map((row) => /job \d/.exec(row)[0]), ["job 1", "job 3"]);
  await letters.nth(1).locator("text=Change…").click();
  await page.fill("[name=value]", "changed");
  await page.click("button.main:has-text('Send')");
  await page.locator("article", { hasText: "changed" }).waitFor();
  await page.goto(`/queues/${QUEUE}`);
  assert.equal(await letters.count(), 1);
  await page.click("text=Redrive all…");
  await page.click("button:has-text('Redrive 1 dead letter')");
  await says(page, "There are no dead letters.");
}

async function seesWhoWorks(page) {
  await page.goto(`/queues/${QUEUE}`);
  await says(page, "slow worker");
  await isForEverybody(page);
}

async function looksAtEverythingElse(page) {
  const pages = ["/topics", `/topics/${ORDERS}/partitions`, `/topics/${ORDERS}/readers`, "/transactions", "/registry", "/clients", "/users", "/cluster", "/settings", "/settings/1", "/api"];
  for (const address of pages) {
    const answer = await page.goto(address);
    assert.equal(answer.status(), 200, address);
    await isForEverybody(page);
  }
  await page.goto(`/topics/${ORDERS}/readers`);
  await says(page, GROUP);
}

/** Every address that is documented answers with JSON. */
async function answersPrograms(page) {
  const document = await (await page.request.get("/api/openapi.json")).json();
  const json = { headers: { accept: "application/json" } };
  const [{ partition, offset }] = (await (await page.request.get(`/topics/${ORDERS}`, json)).json()).records;
  const registered = await page.request.post("/subjects/s/versions", { data: { schema: '"int"' } });
  assert.equal(registered.status(), 200, await registered.text());
  const declared = await page.request.put(`/api/queues/shop/${QUEUE}`, { data: { durable: true } });
  assert.equal(declared.status(), QUEUE ? 204 : 404, await declared.text());
  const amqp = { list: "bindings", vhost: "shop" };
  const names = { ...amqp, subject: "s", topic: ORDERS, partition, offset, group: GROUP, queue: QUEUE, broker: 1 };
  for (const path of Object.keys(document.paths)) {
    const address = path.replace(/{(\w+)}/g, (_, name) => names[name] ?? "");
    if (address.endsWith("/") && address !== "/") continue; // this cluster has no queue
    const answer = await page.request.get(address, json);
    assert.equal(answer.status(), 200, `${address}: ${await answer.text()}`);
    const isOfLines = answer.headers()["content-type"].includes("ndjson");
    const documents = isOfLines ? (await answer.text()).trimEnd().split("\n") : [await answer.text()];
    documents.forEach((text) => JSON.parse(text));
  }
}

walk(() =>
  withPage(async (page) => {
    const jobs = [seesTheStatus, findsTheNeedle, searchesToTheEnd, makesATopicAndSendsARecord, looksAtEverythingElse, answersPrograms, seesWhyAGroupLags];
    for (const job of QUEUE ? [...jobs, seesWhoWorks, sendsDeadLettersBack] : jobs) {
      console.log(job.name);
      await job(page);
    }
  }),
);
