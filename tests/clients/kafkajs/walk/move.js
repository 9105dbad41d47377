// Prints some records of a topic as a member of a group, commits them, and leaves: node move.js TOPIC GROUP COUNT
const { newConsumer } = require("./lib.js");

async function main([topic, groupId, count]) {
  const consumer = newConsumer({ groupId });
  let remaining = Number(count);
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await new Promise((done) =>
    consumer.run({
      autoCommit: false,
      eachMessage: async ({ partition, message }) => {
        if (remaining === 0) return;
        console.log(`${message.value}`);
        await consumer.commitOffsets([{ topic, partition, offset: `${Number(message.offset) + 1}` }]);
        if (--remaining === 0) done();
      },
    })
  );
  await consumer.disconnect();
}

main(process.argv.slice(2));
