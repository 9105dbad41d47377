// sqs-consumer gets every message, and gets a failed one again.
import assert from "node:assert/strict";
import console from "node:console";
import { on } from "node:events";
import { SQS, QueueDoesNotExist } from "@aws-sdk/client-sqs";
import { Consumer } from "sqs-consumer";

const sqs = new SQS();
await assert.rejects(sqs.getQueueUrl({ QueueName: "node" }), QueueDoesNotExist);
const { QueueUrl } = await sqs.createQueue({ QueueName: "node" });
await sqs.sendMessageBatch({ QueueUrl, Entries: ["a", "flaky", "b"].map((it) => ({ Id: it, MessageBody: it })) });

const consumer = Consumer.create({
  queueUrl: QueueUrl,
  batchSize: 10,
  messageSystemAttributeNames: ["ApproximateReceiveCount"],
  terminateVisibilityTimeout: true,
  async handleMessage(message) {
    assert(message.Body !== "flaky" || message.Attributes.ApproximateReceiveCount === "3");
    return message;
  },
});
const processed = [];
consumer.start();
for await (const [message] of on(consumer, "message_processed")) {
  if (processed.push(message.Body) === 3) break;
}
consumer.stop({ abort: true });
assert.deepEqual(processed.sort(), ["a", "b", "flaky"]);
const { Attributes } = await sqs.getQueueAttributes({ QueueUrl, AttributeNames: ["All"] });
assert.deepEqual([Attributes.ApproximateNumberOfMessages, Attributes.ApproximateNumberOfMessagesNotVisible], ["0", "0"]);
console.log("done");
