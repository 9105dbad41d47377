"""AMQP and Kafka clients on the same queue."""

import os
import time

import pika
from checks import connect, drain, error_of, eventually, tidelog
from confluent_kafka import Consumer, Producer, TopicPartition

KAFKA = {"bootstrap.servers": os.environ["BOOTSTRAP"]}
reader = Consumer(KAFKA | {"group.id": "reader"})
channel = connect()

channel.queue_declare("orders", durable=True)
properties = pika.BasicProperties(content_type="text/plain", headers={"shop": "north", "items": [1, {"a": True}]})
channel.basic_publish("", "orders", "from amqp", properties)
assert drain(channel, "orders") == ["from amqp"]
reader.assign([TopicPartition("orders", 0, 0)])
record = reader.poll(60)
headers = dict(record.headers())
assert record.value() == b"from amqp"
assert (headers["shop"], headers["items"], headers["amqp.content-type"]) == (b"north", b'[1,{"a":true}]', b"text/plain")

# Only committed records are delivered.
producer = Producer(KAFKA | {"transactional.id": "shop", "compression.type": "zstd"})
producer.init_transactions()
for value, end in [("aborted", producer.abort_transaction), ("committed", producer.commit_transaction)]:
    producer.begin_transaction()
    producer.produce("orders", value, key="k", headers={"shop": "south", "amqp.correlation-id": "7"})
    producer.flush()
    end()
method, properties, body = next(channel.consume("orders"))
assert (body, properties.correlation_id, properties.headers) == (b"committed", "7", {"shop": "south", "x-kafka-key": "k"})
channel.basic_ack(method.delivery_tag)
channel.cancel()

# Aborted records are not counted, and push nothing out of a queue with a length limit.
for queue, arguments in [("limited", {"x-max-length": 3}), ("counted", {})]:
    channel.queue_declare(queue, durable=True, arguments=arguments)
    channel.basic_publish("", queue, "first")
    for count, end in [(20, producer.abort_transaction), (1, producer.commit_transaction)]:
        producer.begin_transaction()
        for _ in range(count):
            producer.produce(queue, "record")
        producer.flush()
        end()
    channel.basic_publish("", queue, "last")
    eventually(lambda: channel.queue_declare(queue, passive=True).method.message_count == 3)
    assert drain(channel, queue) == ["first", "record", "last"]

# Messages overtake an open transaction, whose records are neither counted nor purged.
channel.queue_declare("strict", durable=True, arguments={"x-max-length": 2, "x-overflow": "reject-publish"})
for end, expected in [(producer.abort_transaction, []), (producer.commit_transaction, ["open"])]:
    producer.begin_transaction()
    producer.produce("strict", "open")
    producer.flush()
    for body in "ab":
        channel.basic_publish("", "strict", body)
    try:
        channel.basic_publish("", "strict", "c")
        raise AssertionError("a message beyond the limit was confirmed")
    except pika.exceptions.NackError:
        assert channel.queue_declare("strict", passive=True).method.message_count == 2
    assert channel.basic_get("strict", auto_ack=True)[2] == b"a"
    assert channel.queue_purge("strict").method.message_count == 1
    end()
    assert not expected or eventually(lambda: drain(channel, "strict")) == expected
for body in "de":
    channel.basic_publish("", "strict", body)
assert "can't be compacted" in tidelog("topic", "alter", "limited", "--set", "cleanup.policy=compact", fails=True)

# Properties must fit into one frame.
producer.begin_transaction()
producer.produce("orders", "large", key="k" * 300_000, headers={"shop": "east"})
producer.commit_transaction()
assert eventually(lambda: channel.basic_get("orders", auto_ack=True)[1]).headers == {"shop": "east", "x-omitted-headers": 1}

# A queue on an existing topic delivers its records, and leaves the topic behind.
plain = Producer(KAFKA)
tidelog("topic", "create", "events", "--partitions", "1")
plain.produce("events", "old")
plain.flush()
channel.queue_declare("events", durable=True)
assert drain(channel, "events") == ["old"]
for queue in ["events", "orders"]:
    channel.queue_delete(queue)
assert {"events", "orders"} & set(plain.list_topics().topics) == {"events"}

tidelog("topic", "create", "wide", "--partitions", "3")
code, text = error_of(lambda: connect().queue_declare("wide", durable=True))
assert code == 406 and "has 3 partitions" in text, text

# A TTL counts from the arrival of a record, whatever its timestamp.
for queue, ttl in [("brief", 1), ("lasting", 3_600_000)]:
    channel.queue_declare(queue, durable=True, arguments={"x-message-ttl": ttl})
plain.produce("brief", "future", timestamp=int(time.time() + 3000) * 1000)
plain.produce("lasting", "past", timestamp=1000)
plain.flush()
channel.basic_publish("", "brief", "behind")
assert eventually(lambda: channel.queue_declare("brief", passive=True).method.message_count == 0)
assert drain(channel, "lasting") == ["past"]

# Retention stops at the oldest unacknowledged message.
channel.queue_declare("short", durable=True)
tidelog("topic", "alter", "short", "--set", "retention.ms=1", "--set", "segment.bytes=1048576")
for index in range(12):
    channel.basic_publish("", "short", f"{index:<600000}")
tags = [channel.basic_get("short")[0].delivery_tag for _ in range(12)]
for tag in tags[:6] + tags[7:]:
    channel.basic_ack(tag)
eventually(lambda: reader.get_watermark_offsets(TopicPartition("short", 0))[0] > 0)
channel.close()
assert [body.strip() for body in drain(connect(), "short")] == ["6"]
reader.close()
print("done")
