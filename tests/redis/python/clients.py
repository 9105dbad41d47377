"""redis-py, FastStream, and other protocols on the same queue."""

import asyncio
import os
import subprocess

import boto3
import pika
import pytest
import redis
from faststream.redis import ListSub, RedisBroker
from kafka import KafkaConsumer

URL = f"redis://{os.environ['REDIS_ADDRESS']}"


def tidelog(line):
    return subprocess.check_output([os.environ["TIDELOG"], *line.split()], text=True)


@pytest.mark.parametrize("protocol", [2, 3])
def test_redis_py_moves_finishes_and_recovers_jobs(protocol):
    client = redis.Redis.from_url(f"{URL}/{protocol}", protocol=protocol, client_name="worker")
    assert client.pipeline().lpush("jobs", "a").lpush("jobs", "b", "c").execute() == [1, 3]
    assert [client.blmove("jobs", "running", 1, "RIGHT", "LEFT") for _ in range(2)] == [b"a", b"b"]
    assert client.lrem("running", 1, "b") == 1
    assert client.lrange("running", 0, -1) == [b"a"]
    assert client.rpoplpush("running", "jobs") == b"a"
    assert list(client.scan_iter()) == [b"jobs"]
    assert client.rpop("jobs", 5) == [b"c", b"a"]
    assert client.brpop(["jobs"], 0.01) is None
    with pytest.raises(redis.ResponseError, match="needs a real Redis"):
        client.set("a", 1)


@pytest.mark.parametrize("batch", [False, True])
def test_faststream_consumes_a_list(batch):
    async def consume():
        broker, received, name = RedisBroker(URL), asyncio.Queue(), f"events-{batch}"

        @broker.subscriber(list=ListSub(name, batch=batch))
        async def handle(body):
            for item in body if batch else [body]:
                received.put_nowait(item)

        async with broker:
            await broker.start()
            await broker.publish({"n": 0}, list=name)
            await broker.publish_batch({"n": 1}, {"n": 2}, list=name)
            return [await asyncio.wait_for(received.get(), 60) for _ in range(3)]

    assert asyncio.run(consume()) == [{"n": 0}, {"n": 1}, {"n": 2}]


def test_amqp_sqs_kafka_and_the_command_line_share_a_list():
    client = redis.Redis.from_url(URL)
    client.lpush("shared", "for pika", "for boto3", "for the command line")
    assert "shared" in tidelog("queue list")
    channel = pika.BlockingConnection(pika.URLParameters(f"amqp://{os.environ['AMQP_ADDRESS']}")).channel()
    channel.confirm_delivery()
    channel.queue_declare("shared", durable=True)
    _, properties, body = channel.basic_get("shared", auto_ack=True)
    assert (body, properties.headers) == (b"for pika", {})

    keys = {"aws_access_key_id": "any", "aws_secret_access_key": "any"}
    sqs = boto3.resource("sqs", "us-east-1", endpoint_url=f"http://{os.environ['SQS_ADDRESS']}", **keys)
    queue = sqs.get_queue_by_name(QueueName="shared")
    [message] = queue.receive_messages(MessageAttributeNames=["All"], VisibilityTimeout=600)
    assert (message.body, message.message_attributes) == ("for boto3", None)
    assert tidelog("queue receive shared") == "for the command line\n"

    channel.basic_publish("", "shared", b"from pika")
    queue.send_message(MessageBody="from boto3")
    assert client.lrange("shared", 0, -1) == [b"from boto3", b"from pika"]
    assert client.rpop("shared", 5) == [b"from pika", b"from boto3"]
    history = KafkaConsumer("shared", bootstrap_servers=os.environ["TIDELOG_BOOTSTRAP"], auto_offset_reset="earliest")
    assert [next(history).value for _ in range(2)] == [b"for pika", b"for boto3"]
