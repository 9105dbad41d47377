// A worker waits for a list that does not exist yet, and gets every job of a pipeline in order.
import assert from "node:assert/strict";
import process from "node:process";
import Redis from "ioredis";

for (const protocol of [2, 3]) {
  const [producer, worker] = [0, 1].map(() => new Redis(`redis://${process.env.REDIS_ADDRESS}`, { protocol }));
  const [jobs, running] = ["jobs", "running"].map((name) => `{thumbnails}:${protocol}:${name}`);
  const sent = Array.from({ length: 200 }, (_, number) => JSON.stringify({ number, name: "ü\r\n😀" }));
  const working = (async () => {
    const received = [];
    while (received.length < sent.length) {
      received.push(await worker.brpoplpush(jobs, running, 0));
      assert.equal(await worker.lrem(running, 1, received.at(-1)), 1);
    }
    return received;
  })();
  await Promise.all(sent.map((job) => producer.lpush(jobs, job)));
  assert.deepEqual(await working, sent);
  assert.equal(await producer.exists(jobs, running), 0);

  // A pop need not wait for the reply to a push on its own connection.
  assert.deepEqual(await Promise.all([producer.rpush(jobs, "last"), producer.blpop(jobs, 0)]), [1, [jobs, "last"]]);
  await Promise.all([producer.quit(), worker.quit()]);
}
process.stdout.write("done\n");
