"""Other protocols on the same queue, the command line, and Tidelog's own guarantees."""

import json
import os
import re
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer

import boto3
import pika
import pytest
import urllib3
from botocore.config import Config
from botocore.exceptions import ClientError, ReadTimeoutError
from kafka import KafkaConsumer

from kit import CONFIG, Queue, code, command, eventually, sns, text, tidelog, with_dead_letters


def amqp_channel():
    return pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"])).channel()


def test_pika_shares_the_messages_and_kafka_replays_them():
    queue = Queue()
    channel = amqp_channel()
    channel.confirm_delivery()
    channel.queue_declare(queue.name, durable=True)
    sent = queue.send("from boto3", MessageAttributes={"n": text("1")})
    _, properties, body = channel.basic_get(queue.name, auto_ack=True)
    assert (body, properties.headers, properties.message_id) == (b"from boto3", {"n": "1"}, sent["MessageId"])

    channel.basic_publish("", queue.name, b"\xff", pika.BasicProperties(headers={"n": 2}))
    [message] = queue.receive()
    assert message["Body"] == "/w=="
    assert message["MessageAttributes"] == {"n": text("2", "Number"), "tidelog.encoding": text("base64")}
    assert channel.basic_get(queue.name)[0] is None

    history = KafkaConsumer(queue.name, bootstrap_servers=os.environ["BOOTSTRAP"], auto_offset_reset="earliest")
    records = [next(history), next(history)]
    assert [(it.value, dict(it.headers)["n"]) for it in records] == [(b"from boto3", b"1"), (b"\xff", b"2")]


def test_the_command_line_counts_redrives_and_replays():
    queue, dead = with_dead_letters(1)
    queue.send("a")
    queue.send("b", DelaySeconds=900)
    assert [queue.bodies(VisibilityTimeout=0), queue.bodies()] == [["a"], []]
    assert "delayed\t1" in tidelog(f"queue describe {queue.name}")
    eventually(lambda: dead.counts() == [1, 0, 0])
    tidelog(f"queue redrive {queue.name}")
    queue.delete(*queue.receive())
    tidelog(f"queue replay {queue.name} --from start --yes")
    assert queue.bodies() == ["a", "a"]


def test_a_message_stays_if_its_dead_letter_queue_is_gone():
    queue, dead = with_dead_letters(1)
    dead.delete_queue()
    queue.send("a")
    assert [queue.bodies(VisibilityTimeout=0) for _ in range(3)] == [["a"]] * 3
    assert f"dead-letter queue {dead.name} does not exist" in tidelog(f"queue describe {queue.name}")


def test_a_tag_does_not_change_the_delivery_limit_of_an_amqp_queue():
    limit = {"x-delivery-limit": 0, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "missing"}
    amqp_channel().queue_declare("tagged", durable=True, arguments=limit)
    queue = Queue(name="tagged")
    queue.tag_queue(Tags={"team": "a"})
    queue.send("a")
    assert [queue.bodies(VisibilityTimeout=0), queue.bodies()] == [["a"], []]


def test_an_export_keeps_an_amqp_queue_that_has_a_tag(tmp_path):
    channel, name, arguments = amqp_channel(), "exported/tagged", {"x-max-length": 5}
    channel.queue_declare(name, durable=True, arguments=arguments)
    sqs = boto3.client("sqs")
    url = sqs.get_queue_url(QueueName=name)["QueueUrl"]
    sqs.tag_queue(QueueUrl=url, Tags={"team": "a"})
    sqs.set_queue_attributes(QueueUrl=url, Attributes={"VisibilityTimeout": "7"})
    [entry] = [it for it in re.split("(?m)^(?= *- name:)", tidelog("export queues")) if name in it]
    channel.queue_delete(name)
    (tmp_path / "setup.yaml").write_text(f"queues:\n{entry}")
    tidelog(f"apply {tmp_path}/setup.yaml")
    channel.queue_declare(name, durable=True, arguments=arguments)
    assert sqs.list_queue_tags(QueueUrl=url)["Tags"] == {"team": "a"}
    assert sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]["VisibilityTimeout"] == "7"


def test_exchanges_behind_a_topic_route_and_delay_by_attributes():
    topic, queue, channel = sns.create_topic(Name="bound")["TopicArn"], Queue(), amqp_channel()
    channel.exchange_declare("later", "x-delayed-message", durable=True, arguments={"x-delayed-type": "headers"})
    channel.exchange_bind("later", "bound")
    channel.queue_bind(queue.name, "later", arguments={"kind": "a"})
    for body, kind, delay in [("never", "a", "900000"), ("other", "b", "0"), ("now", "a", "0"), ("soon", "a", "1")]:
        sns.publish(TopicArn=topic, Message=body, MessageAttributes={"kind": text(kind), "x-delay": text(delay)})
    eventually(lambda: queue.counts()[0] == 2)
    assert queue.bodies() == ["now", "soon"]
    channel.queue_declare("earlier", durable=True, arguments={"x-dead-letter-exchange": "taken"})
    assert code(sns.create_topic, Name="taken") == "InvalidParameter"
    with pytest.raises(pika.exceptions.ChannelClosedByBroker, match="is an SNS topic"):
        channel.queue_declare("bypass", durable=True, arguments={"x-dead-letter-exchange": "bound"})


def test_a_topic_and_a_route_to_its_name_are_not_both_created_at_the_same_moment():
    def succeeds(call, *arguments, **options):
        try:
            call(*arguments, **options)
        except ClientError, pika.exceptions.ChannelClosedByBroker:
            return False
        return True

    connection = amqp_channel().connection
    with ThreadPoolExecutor(1) as pool:
        for number in range(40):
            name, channel = f"contested-{number}", connection.channel()
            topic = pool.submit(succeeds, sns.create_topic, Name=name)
            arguments = {"x-dead-letter-exchange": name}
            queue = succeeds(channel.queue_declare, f"to-{name}", durable=True, arguments=arguments)
            assert topic.result() != queue


def test_the_command_line_lists_the_messages_in_flight():
    queue = Queue()
    queue.send("a")
    queue.send("b")
    queue.receive(MaxNumberOfMessages=1, VisibilityTimeout=0)
    queue.receive(MaxNumberOfMessages=1)
    [row] = json.loads(tidelog(f"queue workers {queue.name} --output json"))
    assert (row["client"], row["offset"], row["attempt"]) == ("SQS", 0, 2)


def test_an_import_of_exported_definitions_makes_no_plain_queue_of_a_fifo_queue(tmp_path):
    queue, file = Queue(fifo=True), tmp_path / "definitions.json"
    exported = urllib3.request("GET", f"{os.environ['HTTP_URL']}/api/definitions").json()
    file.write_text(json.dumps({"queues": [it for it in exported["queues"] if it["name"] == queue.name]}))
    assert "neither set nor compared" in tidelog(f"queue import {file}")
    queue.delete_queue()
    rejected = subprocess.run(command(f"queue import {file}"), capture_output=True, text=True)
    assert rejected.returncode == 1 and "CreateQueue" in rejected.stderr


def test_a_handle_cannot_be_changed_into_that_of_another_message():
    queue = Queue()
    queue.send("a")
    queue.send("b")
    first, _ = queue.receive()
    assert code(queue.delete, {"ReceiptHandle": first["ReceiptHandle"].replace("-0-", "-1-")}).endswith("IsInvalid")
    assert queue.counts() == [0, 2, 0]


def test_an_abandoned_long_poll_takes_no_message():
    queue, impatient = Queue(VisibilityTimeout=600), boto3.client("sqs", config=CONFIG.merge(Config(read_timeout=0.5)))
    with pytest.raises(ReadTimeoutError):
        impatient.receive_message(QueueUrl=queue.url, WaitTimeSeconds=20)
    queue.send("a")
    assert queue.receive(WaitTimeSeconds=20)[0]["Attributes"]["ApproximateReceiveCount"] == "1"


def test_a_long_poll_with_bytes_behind_it_takes_no_message_once_its_client_has_left():
    queue = Queue()
    url = urllib3.util.parse_url(queue.url)
    with socket.create_connection((url.host, url.port), timeout=10) as poll:
        request = f"GET {url.path}?Action=ReceiveMessage&WaitTimeSeconds=20 HTTP/1.1\r\nHost: localhost\r\n\r\n"
        poll.sendall(f"{request}GET".encode())
        poll.shutdown(socket.SHUT_WR)
        assert poll.recv(1000) == b""
    queue.send("a")
    assert queue.receive(WaitTimeSeconds=20)[0]["Attributes"]["ApproximateReceiveCount"] == "1"


def test_web_pages_and_oversized_requests_are_rejected():
    queue = Queue()
    url = f"{queue.url}?Action=SendMessage&MessageBody=x"
    for headers in [{"Origin": "null"}, {"Host": "rebound.example"}, {"User-Agent": "Mozilla/5.0"}]:
        assert urllib3.request("GET", url, headers=headers).status == 403
    for body in ["x" * (8 << 20), "a=1&" * 6000, "a." * 100 + "a=1", "a=%FF"]:
        assert urllib3.request("POST", url, body=body).status == 400
    assert urllib3.request("GET", url).status == 200 and queue.bodies() == ["x"]


@contextmanager
def lambda_worker(queue, options, handler):
    runner = f"import json, sys\n{handler}\nprint(json.dumps(handler(json.load(sys.stdin))))"
    line = command(f"queue work {queue.name} --format lambda {options}", "--", sys.executable, "-c", runner)
    with subprocess.Popen(line, stdout=subprocess.PIPE, text=True) as worker:
        try:
            yield worker
        finally:
            worker.terminate()
            worker.communicate()


def test_a_lambda_handler_deletes_its_message_with_amazons_url():
    queue = Queue(name="my-queue")
    queue.send("hello")
    handler = """import boto3
def handler(event):
    [record] = event["Records"]
    url = "https://sqs.us-east-1.amazonaws.com/123456789012/my-queue"
    boto3.client("sqs").delete_message(QueueUrl=url, ReceiptHandle=record["receiptHandle"])
    return record["body"]"""
    with lambda_worker(queue, "", handler) as worker:
        assert worker.stdout.readline() == '"hello"\n' and queue.counts() == [0, 0, 0]


def test_only_a_recognized_success_of_a_url_deletes_a_message():
    queue, dead = with_dead_letters(1)
    queue.set_queue_attributes(Attributes={"VisibilityTimeout": "2"})
    responses = {
        "timeout": ({}, b"Task timed out after 3.00 seconds"),
        "header": ({"X-Amz-Function-Error": "Unhandled"}, b"{}"),
        "nameless": ({}, b'{"errorType": "Error", "trace": []}'),
        "json": ({}, b"null"),
        "empty": ({}, b""),
    }

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            [record] = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["Records"]
            headers, body = responses[record["body"]]
            self.send_response(200)
            for name, value in headers.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

    for body in responses:
        queue.send(body)
    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.timeout = 60
        line = command(f"queue work {queue.name} --format lambda --url http://127.0.0.1:{server.server_port}")
        with subprocess.Popen(line) as worker:
            try:
                for _ in responses:
                    server.handle_request()
                eventually(lambda: queue.counts() == [0, 0, 0])
            finally:
                worker.terminate()
    eventually(lambda: dead.counts() == [3, 0, 0])
    assert sorted(dead.bodies()) == ["header", "nameless", "timeout"]


def test_a_command_that_cannot_start_uses_up_no_attempt():
    queue = Queue()
    queue.send("a")
    assert subprocess.run(command(f"queue work {queue.name} --format lambda", "--", "./missing")).returncode == 1
    assert queue.receive()[0]["Attributes"]["ApproximateReceiveCount"] == "1"


def test_only_the_failures_of_a_batch_stay():
    queue, dead = with_dead_letters(1)
    queue.set_queue_attributes(Attributes={"VisibilityTimeout": "2"})
    for body in ["good", "bad", "good"]:
        queue.send(body)
    handler = """def handler(event):
    print("a log line")
    return {"batchItemFailures": [{"itemIdentifier": r["messageId"]} for r in event["Records"] if r["body"] == "bad"]}
"""
    with lambda_worker(queue, "--batch-size 10", handler):
        assert eventually(dead.bodies) == ["bad"]
        eventually(lambda: queue.counts() == [0, 0, 0])


def test_the_command_line_redrives_a_whole_group():
    queue, dead = with_dead_letters(1, fifo=True)
    for body in ["A1", "A2", "A3"]:
        queue.send(body)
    eventually(lambda: not queue.bodies(VisibilityTimeout=0) and dead.counts() == [3, 0, 0])
    tidelog(f"queue redrive {queue.name}")
    assert queue.bodies() == ["A1", "A2", "A3"]
