"""AMQP clients of the queues that `tidelog queue create` creates."""

import json
import os
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pika
from checks import connect, drain, error_of, eventually, tidelog
from confluent_kafka import Producer

plain = Producer({"bootstrap.servers": os.environ["BOOTSTRAP"]})
channel = connect()


def create(queue, *options):
    tidelog("topic", "create", f"{queue}-source", "--partitions", "1")
    tidelog("queue", "create", queue, "--topic", f"{queue}-source", "--backoff", "1ms", *options)


def produce(queue, *values):
    for value in values:
        plain.produce(f"{queue}-source", value, key=value[0])
    plain.flush()


def counts(name):
    return next(queue for queue in json.loads(tidelog("queue", "list", "--output", "json")) if queue["queue"] == name)


def dropped(*reasons):
    with urllib.request.urlopen(os.environ["HTTP_URL"] + "/metrics") as response:
        lines = response.read().decode().splitlines()
    series = tuple(f'tidelog_amqp_dropped_messages_total{{reason="{reason}"' for reason in reasons)
    return sum(float(line.split()[-1]) for line in lines if line.startswith(series))


class Worker:
    def __init__(self, queue, prefetch):
        self.channel, self.received = connect(), []
        self.channel.basic_qos(prefetch_count=prefetch)
        self.channel.basic_consume(queue, lambda _, __, properties, body: self.received.append((body.decode(), properties)))

    def bodies(self):
        self.channel.connection.process_data_events()
        return [body for body, _ in self.received]


tidelog("topic", "create", "wide", "--partitions", "3")
tidelog("queue", "create", "work", "--topic", "wide", "--backoff", "1ms")
assert "use the default exchange" in error_of(lambda: connect().queue_bind("work", "amq.direct"))[1]
for value in ["got", "accepted", "requeued", "rejected"]:
    plain.produce("wide", value, partition=1)
plain.flush()
assert channel.queue_declare("work", durable=True).method.message_count == 4
assert channel.basic_get("work", auto_ack=True)[2] == b"got"
worker, seen = connect(), []
worker.basic_qos(prefetch_count=1)
for method, _, body in worker.consume("work"):  # ends when the queue is deleted
    seen.append((body.decode(), method.redelivered))
    if body == b"accepted" or method.redelivered:
        worker.basic_ack(method.delivery_tag)
    else:
        worker.basic_reject(method.delivery_tag, requeue=body == b"requeued")
    if len(seen) == 4:
        assert tidelog("consume", "work-dead", "--from-beginning", "--count", "1") == "rejected\n"
        eventually(lambda: tidelog("queue", "list").split("work\twide\t10\t")[1].startswith("0\t0\t0\t0"))
        plain.produce("wide", "late", partition=2)
        plain.flush()
    if len(seen) == 5:
        tidelog("queue", "delete", "work", "--yes")
assert sorted(seen) == [("accepted", False), ("late", False), ("rejected", False), ("requeued", False), ("requeued", True)]

# The records of a key go to one consumer at a time.
create("keyed", "--order", "key")
assert error_of(lambda: connect().basic_consume("keyed", print, exclusive=True))[0] == 406
workers = [Worker("keyed", 1) for _ in range(3)]
produce("keyed", "a1", "a2", "a3", "b1")
for first in ["a1", "b1"]:
    eventually(lambda: [first] in [worker.bodies() for worker in workers])
assert sorted(worker.bodies() for worker in workers) == [[], ["a1"], ["b1"]]

# After its lock has expired, a record goes to another consumer. The first one's verdict no longer counts.
create("slow", "--lock", "2s")
stuck = Worker("slow", 10)
produce("slow", "job")
eventually(stuck.bodies)
eventually(lambda: counts("slow")["ready"] == 1)  # although no consumer asks for it
tidelog("config", "set", "group", "slow", "share.record.lock.duration.ms=600000")  # only the first lock expires
healthy = Worker("slow", 10)
eventually(healthy.bodies)
assert [(body, properties.headers["queue.attempt"]) for body, properties in healthy.received] == [("job", "2")]
produce("slow", "next", "last")
eventually(lambda: len(healthy.bodies()) == 3)
assert stuck.bodies() == ["job"]
stuck.channel.basic_reject(1, requeue=False)
stuck.channel.close()
healthy.channel.basic_ack(0, multiple=True)
healthy.channel.close()
assert [counts("slow")[state] for state in ["ready", "in_work", "failed", "dead"]] == [0] * 4

# Published messages keep their order and their properties, and later requests of the channel see them.
tidelog("queue", "create", "inbox", "--topic", "wide")
hasty = connect().connection.channel()  # without confirms
for number in range(300):
    hasty.basic_publish("", "inbox", str(number), pika.BasicProperties(correlation_id=f"c{number}"))
assert hasty.queue_declare("inbox", passive=True).method.message_count == 300
assert hasty.basic_get("inbox", auto_ack=True)[1].correlation_id == "c0"
assert drain(hasty, "inbox") == [str(number) for number in range(1, 300)]
channel.basic_publish("", "inbox", "later", pika.BasicProperties(headers={"queue.delay.ms": "1h", "CC": ["inbox"]}))
channel.basic_publish("", "inbox", "now", mandatory=True)
assert [counts("inbox")[state] for state in ["ready", "delayed"]] == [1, 1]
assert channel.queue_purge("inbox").method.message_count == 2
assert [counts("inbox")[state] for state in ["ready", "delayed"]] == [0, 0]

# The source topic's settings apply: compaction needs a key.
tidelog("topic", "create", "table", "--config", "cleanup.policy=compact")
tidelog("queue", "create", "changes", "--topic", "table")
try:
    channel.basic_publish("", "changes", "lost")
    raise AssertionError("it was confirmed")
except pika.exceptions.NackError:
    pass

# A deletion takes the queue's own topic with it, but not while another queue reads that topic.
tidelog("queue", "create", "own")
channel.basic_publish("", "own", "kept")
channel.queue_declare("own-messages", durable=True)
assert "delete own-messages first" in error_of(lambda: connect().queue_delete("own"))[1]
assert "delete own-messages first" in tidelog("queue", "delete", "own", "--yes", fails=True)
channel.queue_delete("own-messages")
assert error_of(lambda: connect().queue_delete("own", if_empty=True))[0] == 406
assert channel.queue_delete("own").method.message_count == 1
assert [line.split("\t")[0] for line in tidelog("topic", "list").splitlines() if line.startswith("own")] == ["own-dead"]
assert "own" not in tidelog("queue", "list") + tidelog("group", "list")

# Another queue may have the name of a queue's group for redrives.
tidelog("queue", "create", "twin")
tidelog("queue", "create", "twin-redrive")
tidelog("queue", "send", "twin-redrive", "finished", "waiting")
assert channel.basic_get("twin-redrive", auto_ack=True)[2] == b"finished"
channel.basic_publish("", "twin", "failed")
channel.basic_reject(channel.basic_get("twin")[0].delivery_tag, requeue=False)
eventually(lambda: counts("twin")["dead"] == 1)
tidelog("queue", "redrive", "twin", fails=True)  # it can't store its progress, so it must write nothing
assert drain(channel, "twin") == []
assert "delete twin first" in tidelog("queue", "delete", "twin-redrive", "--yes", fails=True)
channel.queue_delete("twin")
assert drain(channel, "twin-redrive") == ["waiting"]

# A queue with its own topic takes the dead letters of an AMQP queue, which can be redriven from there.
tidelog("queue", "create", "parked")
channel.queue_declare("fragile", durable=True, arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "parked"})
for body in ["first", "second"]:
    channel.basic_publish("", "fragile", body)
    channel.basic_reject(channel.basic_get("fragile")[0].delivery_tag, requeue=False)
eventually(lambda: counts("parked")["ready"] == 2)
tidelog("queue", "redrive", "fragile", "--from", "parked")
assert (drain(channel, "fragile"), drain(channel, "parked")) == (["first", "second"], [])

# Without ACLs, so does a queue on an existing topic.
create("borrowed")
channel.queue_declare("brittle", durable=True, arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "borrowed"})
channel.basic_publish("", "brittle", "kept")
channel.basic_reject(channel.basic_get("brittle")[0].delivery_tag, requeue=False)
eventually(lambda: counts("borrowed")["ready"] == 1)

# But not if that topic is an AMQP queue, where the letter would circle. It waits for another queue.
channel.queue_declare("circle", durable=True, arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "audit"})
tidelog("queue", "create", "audit", "--topic", "circle")
channel.basic_publish("", "circle", "once")
channel.basic_reject(channel.basic_get("circle")[0].delivery_tag, requeue=False)
eventually(lambda: counts("circle")["failed"] == 1)
assert tidelog("consume", "circle", "--from-beginning", "--no-follow") == "once\n"
channel.queue_delete("audit")
tidelog("queue", "create", "audit")
eventually(lambda: counts("audit")["ready"] == 1)
channel.queue_declare("audit-messages", durable=True)
channel.basic_publish("", "circle", "again")
channel.basic_reject(channel.basic_get("circle")[0].delivery_tag, requeue=False)
eventually(lambda: counts("circle")["failed"] == 1)
assert counts("audit")["ready"] == 1
channel.queue_delete("audit-messages")
eventually(lambda: counts("audit")["ready"] == 2)

# It also waits while the topic is missing.
tidelog("topic", "delete", "borrowed-source", "--yes")
channel.basic_publish("", "brittle", "waits")
channel.basic_reject(channel.basic_get("brittle")[0].delivery_tag, requeue=False)
eventually(lambda: counts("brittle")["failed"] == 1)
assert "delete that queue, and create it again" in tidelog("queue", "describe", "brittle")
tidelog("topic", "create", "borrowed-source", "--partitions", "1")
eventually(lambda: "waits" in tidelog("consume", "borrowed-source", "--from-beginning", "--no-follow"))

# Letters outlast the replacement of their queue: one that its topic rejects, and one beyond the delivery limit of an idle queue.
to_parked = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "parked"}
channel.queue_declare("idle", durable=True, arguments={**to_parked, "x-queue-type": "quorum", "x-delivery-limit": 0})
channel.basic_publish("", "fragile", "x" * 2_000_000)
channel.basic_reject(channel.basic_get("fragile")[0].delivery_tag, requeue=False)
eventually(lambda: counts("fragile")["failed"] == 1)
assert "dead letters wait" in tidelog("queue", "describe", "fragile")
channel.queue_delete("parked")
channel.basic_publish("", "idle", "poison")
channel.basic_reject(channel.basic_get("idle")[0].delivery_tag, requeue=True)
eventually(lambda: counts("idle")["failed"] == 1)
tidelog("queue", "create", "parked")
tidelog("config", "set", "topic", "parked-messages", "max.message.bytes=3000000")
eventually(lambda: counts("parked")["ready"] == 2)

# So do those of a route that is declared meanwhile, even if the queue was deleted as a topic.
create("replaced")
tidelog("topic", "delete", "replaced", "--yes")
channel.queue_declare("late", durable=True, arguments={**to_parked, "x-dead-letter-routing-key": "replaced"})
channel.basic_publish("", "late", "kept")
channel.basic_reject(channel.basic_get("late")[0].delivery_tag, requeue=False)
eventually(lambda: counts("late")["failed"] == 1)
assert "dead letters wait: its dead-letter queue replaced does not exist" in tidelog("queue", "describe", "late")
channel.queue_declare("replaced", durable=True)
eventually(lambda: drain(channel, "replaced") == ["kept"])
channel.queue_delete("replaced")
assert "new dead letters are dropped" in tidelog("queue", "describe", "late")

# A letter that waits for a full AMQP queue counts as dropped only when that queue is deleted.
overflows = dropped("maxlen")
channel.queue_declare("full", durable=True, arguments={"x-max-length": 1, "x-overflow": "reject-publish"})
channel.queue_declare("spills", durable=True, arguments={**to_parked, "x-dead-letter-routing-key": "full"})
for queue in ["full", "spills"]:
    channel.basic_publish("", queue, "one")
channel.basic_reject(channel.basic_get("spills")[0].delivery_tag, requeue=False)
eventually(lambda: counts("spills")["failed"] == 1)
before = dropped("deleted", "rejected")
channel.queue_delete("full")
eventually(lambda: dropped("deleted", "rejected") == before + 1)
assert dropped("maxlen") == overflows

# Full queues that share a dead-letter exchange pass a letter on once each.
channel.exchange_declare("everyone", "fanout")
to_everyone = {"x-dead-letter-exchange": "everyone"}
crowded = {**to_everyone, "x-max-length": 1, "x-overflow": "reject-publish-dlx"}
for queue in ["crowded-1", "crowded-2", "crowded-3"]:
    channel.queue_declare(queue, durable=True, arguments=crowded)
    channel.basic_publish("", queue, "fills")
    channel.queue_bind(queue, "everyone")
for queue in ["roomy", "origin"]:
    channel.queue_declare(queue, durable=True, arguments=to_everyone)
channel.queue_bind("roomy", "everyone")
channel.basic_publish("", "origin", "one")
channel.basic_reject(channel.basic_get("origin")[0].delivery_tag, requeue=False)
eventually(lambda: counts("roomy")["ready"] > 0 and counts("origin")["failed"] == 0)
assert drain(channel, "roomy") == ["one"] * 4

# If none of them has room, the letter waits.
channel.queue_delete("roomy")
channel.basic_publish("", "origin", "two")
channel.basic_reject(channel.basic_get("origin")[0].delivery_tag, requeue=False)
eventually(lambda: counts("origin")["failed"] == 1)
eventually(lambda: "two" in drain(channel, "crowded-1"))

# Several clients may delete a queue at the same time.
tidelog("queue", "create", "popular")
with ThreadPoolExecutor() as pool:
    list(pool.map(lambda other: other.queue_delete("popular"), [connect() for _ in range(4)]))
assert "popular" not in tidelog("queue", "list")
print("done")
