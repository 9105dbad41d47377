"""Short forms of boto3's calls, and of the command line. The environment has the addresses."""

import json
import os
import subprocess
import time
import uuid
from functools import partial

import boto3
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError

CONFIG = Config(retries={"total_max_attempts": 1}, max_pool_connections=50)
sqs = boto3.client("sqs", config=CONFIG)
sns = boto3.client("sns", config=CONFIG)


class Queue:
    """A new queue. It has all methods of the client, without their QueueUrl."""

    def __init__(self, fifo=False, name=None, **attributes):
        self.name = name or uuid.uuid4().hex + (".fifo" if fifo else "")
        attributes = {key: str(value) for key, value in attributes.items()} | ({"FifoQueue": "true"} if fifo else {})
        self.url = sqs.create_queue(QueueName=self.name, Attributes=attributes)["QueueUrl"]
        self.arn = self.attributes()["QueueArn"]

    def __getattr__(self, method):
        return partial(getattr(sqs, method), QueueUrl=self.url)

    def attributes(self):
        return self.get_queue_attributes(AttributeNames=["All"])["Attributes"]

    def counts(self):
        attributes = self.attributes()
        return [int(attributes[f"ApproximateNumberOfMessages{kind}"]) for kind in ["", "NotVisible", "Delayed"]]

    def send(self, body, **more):
        """In a FIFO queue, the first character is the group."""
        fifo = {"MessageGroupId": body[:1], "MessageDeduplicationId": body} if self.name.endswith(".fifo") else {}
        return self.send_message(MessageBody=body, **fifo | more)

    def receive(self, **more):
        everything = {"MaxNumberOfMessages": 10, "AttributeNames": ["All"], "MessageAttributeNames": ["All"]}
        return self.receive_message(**everything | more).get("Messages", [])

    def bodies(self, **more):
        return [message["Body"] for message in self.receive(**more)]

    def delete(self, message):
        self.delete_message(ReceiptHandle=message["ReceiptHandle"])

    def hide(self, message, seconds):
        self.change_message_visibility(ReceiptHandle=message["ReceiptHandle"], VisibilityTimeout=seconds)


def with_dead_letters(count, fifo=False):
    dead = Queue(fifo)
    return Queue(fifo, RedrivePolicy=json.dumps({"deadLetterTargetArn": dead.arn, "maxReceiveCount": count})), dead


def text(value, kind="String"):
    return {"DataType": kind, "StringValue": value}


def code(call, *arguments, **members):
    """Returns the error code of a call that must fail."""
    with pytest.raises(ClientError) as raised:
        call(*arguments, **members)
    return raised.value.response["Error"]["Code"].replace("AWS.SimpleQueueService.", "~")


def eventually(check):
    deadline = time.monotonic() + 60
    while not (result := check()):
        assert time.monotonic() < deadline
        time.sleep(0.05)
    return result


def command(line, *more):
    return [os.environ["TIDELOG"], *line.split(), "--bootstrap", os.environ["BOOTSTRAP"], *more]


def tidelog(line):
    return subprocess.check_output(command(line), text=True)
