// The calls of introductory articles, and the patterns of RabbitMQ's tutorials 1 to 7. The argument names the library.
const assert = require("node:assert/strict");
const amqp = require(process.argv[2]);

const url = process.env.AMQP_URL;
const connections = [];

async function open(kind = "createChannel") {
  connections.push(await amqp.connect(url));
  return connections.at(-1)[kind]();
}

// Starts a consumer. The result has a promise of its first `count` messages.
async function consume(channel, queue, count, options = { noAck: true }, handle = () => {}) {
  const messages = [];
  let done;
  const all = new Promise((resolve) => (done = resolve));
  const take = (message) => {
    handle(message);
    if (messages.push(message) === count) done(messages);
  };
  await channel.consume(queue, take, options);
  return { all, messages };
}

const texts = (messages) => messages.map((message) => message.content.toString());

async function consumerThatNeverAcknowledges() {
  for (const producer of ["a", "b"]) {
    const channel = await open();
    await channel.assertQueue("messages", { durable: false });
    for (let index = 0; index < 50; index++) channel.sendToQueue("messages", Buffer.from(producer + index));
  }
  const channel = await open();
  const received = texts(await (await consume(channel, "messages", 100, {})).all);
  assert.equal(new Set(received).size, 100);
  assert.equal((await channel.checkQueue("messages")).messageCount, 0);
}

async function publisherThatClosesAtOnce() {
  const declare = async (channel) => (await channel.assertQueue("jobs", { durable: true }), channel);
  const connection = await amqp.connect(url);
  const [publisher, worker] = await Promise.all([connection.createChannel().then(declare), open().then(declare)]);
  publisher.sendToQueue("jobs", Buffer.alloc(10_000, "x"), { persistent: true }); // larger than a frame of 0.5
  await publisher.close();
  await connection.close();
  const jobs = await consume(worker, "jobs", 1, {}, (message) => worker.ack(message));
  assert.deepEqual(texts(await jobs.all), ["x".repeat(10_000)]);
}

async function workQueue() {
  const [slow, fast, publisher] = [await open(), await open(), await open("createConfirmChannel")];
  await publisher.assertQueue("tasks", { durable: true, arguments: { "x-queue-type": "quorum" } });
  await Promise.all([slow.prefetch(1), fast.prefetch(1)]);
  const stuck = await consume(slow, "tasks", 1, {});
  for (const task of "abcd") publisher.sendToQueue("tasks", Buffer.from(task), { persistent: true });
  await publisher.waitForConfirms();
  assert.deepEqual(texts(await stuck.all), ["a"]);
  const handle = (message) => (fast.ack(message), message.content.toString() === "d" && slow.close());
  const done = await (await consume(fast, "tasks", 4, {}, handle)).all;
  assert.deepEqual(texts(done), ["b", "c", "d", "a"]);
  assert.ok(done[3].fields.redelivered);
}

async function routing(type, bindings, expected) {
  const channel = await open();
  await channel.assertExchange(`logs-${type}`, type, { durable: false });
  const { queue } = await channel.assertQueue("", { exclusive: true });
  for (const key of bindings) await channel.bindQueue(queue, `logs-${type}`, key);
  const received = await consume(channel, queue, expected.length);
  for (const key of ["info", "kern.info", "error", "app.error"]) channel.publish(`logs-${type}`, key, Buffer.from(key));
  assert.deepEqual(texts(await received.all), expected);
}

async function remoteCall(replyQueue) {
  const [server, client] = [await open(), await open()];
  const { queue } = await server.assertQueue("", { autoDelete: true, durable: false });
  await consume(server, queue, 1, {}, (request) => {
    const { replyTo, correlationId } = request.properties;
    server.sendToQueue(replyTo, Buffer.from(String(2 * Number(request.content))), { correlationId });
    server.ack(request);
  });
  const replyTo = replyQueue ?? (await client.assertQueue("", { exclusive: true })).queue;
  const replies = await consume(client, replyTo, 1);
  client.sendToQueue(queue, Buffer.from("21"), { replyTo, correlationId: "first" });
  const [reply] = await replies.all;
  assert.deepEqual([reply.content.toString(), reply.properties.correlationId], ["42", "first"]);
}

async function main() {
  await consumerThatNeverAcknowledges();
  await publisherThatClosesAtOnce();
  await workQueue();
  await routing("fanout", [""], ["info", "kern.info", "error", "app.error"]);
  await routing("direct", ["error"], ["error"]);
  await routing("topic", ["kern.*", "#.error"], ["kern.info", "error", "app.error"]);
  await remoteCall();
  await remoteCall("amq.rabbitmq.reply-to");
  await Promise.all(connections.map((connection) => connection.close()));
  console.log("done");
}

main();
