"""The behaviour of Amazon SQS. These scenarios run on Tidelog in both protocols, and on ElasticMQ."""

import json
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest

from kit import Queue, code, eventually, sqs, text, with_dead_letters


def test_bodies_and_attributes_come_back_exactly():
    queue, body = Queue(), " <a>&amp;]]> \"'\\\r\n\t+%20 ü😀 "
    attributes = {
        "price": text("19.99", "Number.eur"),
        "image": {"DataType": "Binary", "BinaryValue": b"\0\xff"},
        "queue.ttl.ms": text("0"),
        "sqs.types": text(body),
    }
    sent = queue.send(body, MessageAttributes=attributes)
    [message] = queue.receive()
    assert (message["Body"], message["MessageAttributes"]) == (body, attributes)
    assert uuid.UUID(message["MessageId"]) == uuid.UUID(sent["MessageId"])
    queue.delete(message)
    assert queue.counts() == [0, 0, 0]


def test_checksums_cover_only_the_requested_attributes():
    queue = Queue()
    queue.send("msg", MessageAttributes={"Foo": text("Bar"), "other": text("x")})
    [message] = queue.receive(MessageAttributeNames=["Fo.*"])
    assert message["MD5OfBody"] == "6e2baaf3b97dbeef01c0043275f9a0e7"
    assert message["MD5OfMessageAttributes"] == "ae7155c6026991b6d54b11589678bf9c"


def test_a_message_returns_after_its_timeout_with_a_new_handle():
    queue = Queue()
    queue.send("a")
    begun = time.monotonic()
    [first], [second] = queue.receive(VisibilityTimeout=1), queue.receive(WaitTimeSeconds=20)
    assert time.monotonic() - begun > 0.99 and first["ReceiptHandle"] != second["ReceiptHandle"]
    assert second["Attributes"] == first["Attributes"] | {"ApproximateReceiveCount": "2"}
    assert (queue.bodies(), queue.counts()) == ([], [0, 1, 0])
    queue.hide(second, 0)
    assert queue.bodies() == ["a"]


def test_an_expired_handle_still_hides_and_deletes():
    queue = Queue()
    queue.send("a")
    [message] = queue.receive(VisibilityTimeout=0)
    queue.hide(message, 600)
    assert queue.bodies() == []
    queue.hide(message, 0)
    queue.delete(message)
    assert (queue.bodies(), queue.counts()) == ([], [0, 0, 0])


def test_a_deleted_message_can_be_deleted_again_but_not_hidden():
    queue = Queue()
    queue.send("a")
    [message] = queue.receive()
    queue.delete(message)
    queue.delete(message)
    assert code(queue.hide, message, 1) == "InvalidParameterValue"


def test_delays_and_a_purge():
    queue, begun = Queue(DelaySeconds=900), time.monotonic()
    queue.send("late")
    queue.send("soon", DelaySeconds=1)
    assert queue.bodies(WaitTimeSeconds=20) == ["soon"] and time.monotonic() - begun > 0.99
    queue.send("now", DelaySeconds=0)
    assert queue.counts() == [1, 1, 1]
    queue.purge_queue()
    assert queue.counts() == [0, 0, 0]


def test_each_long_poll_gets_another_message():
    queue = Queue()
    with ThreadPoolExecutor(10) as pool:
        polls = [pool.submit(queue.bodies, WaitTimeSeconds=20, MaxNumberOfMessages=1) for _ in range(10)]
        queue.send_message_batch(Entries=[{"Id": digit, "MessageBody": digit} for digit in "0123456789"])
        assert "".join(sorted(poll.result()[0] for poll in polls)) == "0123456789"


def test_the_entries_of_a_batch_fail_separately():
    queue = Queue()
    sent = queue.send_message_batch(Entries=[{"Id": "a", "MessageBody": "\0"}, {"Id": "b", "MessageBody": "b"}])
    handles = [{"Id": "a", "ReceiptHandle": "x"}, {"Id": "b", "ReceiptHandle": queue.receive()[0]["ReceiptHandle"]}]
    changed = queue.change_message_visibility_batch(Entries=[it | {"VisibilityTimeout": 60} for it in handles])
    for result in [sent, changed, queue.delete_message_batch(Entries=handles)]:
        assert [[entry["Id"] for entry in result[kind]] for kind in ["Failed", "Successful"]] == [["a"], ["b"]]
    assert queue.counts() == [0, 0, 0]


def batch(*ids, body="x"):
    return lambda queue: queue.send_message_batch(Entries=[{"Id": it, "MessageBody": body} for it in ids])


ERRORS = {
    "~NonExistentQueue": lambda _: sqs.get_queue_url(QueueName="missing"),
    "QueueAlreadyExists": lambda queue: Queue(name=queue.name, VisibilityTimeout=5),
    "~EmptyBatchRequest": batch(),
    "~TooManyEntriesInBatchRequest": batch(*"abcdefghijk"),
    "~BatchEntryIdsNotDistinct": batch("a", "a"),
    "~InvalidBatchEntryId": batch("a b"),
    "~BatchRequestTooLong": batch("a", "b", body="x" * 600_000),
    "InvalidParameterValue": lambda queue: queue.send("x", DelaySeconds=901),
    "MissingParameter": lambda queue: queue.send(""),
    "InvalidAttributeName": lambda queue: queue.set_queue_attributes(Attributes={"Colour": "red"}),
    "InvalidAttributeValue": lambda _: Queue(VisibilityTimeout=43_201),
    "InvalidMessageContents": lambda queue: queue.send("\uffff"),
    "ReceiptHandleIsInvalid": lambda queue: queue.delete({"ReceiptHandle": "x"}),
}


@pytest.mark.parametrize("expected", ERRORS)
def test_error(expected):
    assert code(ERRORS[expected], Queue()) == expected


def test_a_group_waits_for_its_message_in_flight():
    queue = Queue(fifo=True)
    for body in ["A1", "B1", "A2"]:
        queue.send(body)
    [first] = queue.receive(MaxNumberOfMessages=1)
    assert [first["Body"], *queue.bodies()] == ["A1", "B1"]
    queue.delete(first)
    assert queue.bodies() == ["A2"]


def test_a_receive_takes_one_group_before_the_next():
    queue = Queue(fifo=True)
    for body in ["A1", "B1", "A2", "A3"]:
        queue.send(body)
    messages = queue.receive()
    assert [message["Body"] for message in messages] == ["A1", "A2", "A3", "B1"]
    queue.hide(messages[0], 0)
    assert code(queue.delete, messages[0]) == "InvalidParameterValue"
    assert queue.bodies() == ["A1"]


def test_a_repeat_is_dropped_even_after_the_deletion():
    queue = Queue(fifo=True, ContentBasedDeduplication="true")
    first = queue.send_message(MessageBody="same", MessageGroupId="a")
    queue.delete(queue.receive()[0])
    assert queue.send_message(MessageBody="same", MessageGroupId="b")["MessageId"] == first["MessageId"]
    assert queue.bodies() == []


def test_a_repeated_attempt_gets_the_same_messages():
    queue = Queue(fifo=True)
    queue.send("A1")
    first = queue.receive(ReceiveRequestAttemptId="1")
    assert len(first) == 1 and queue.receive(ReceiveRequestAttemptId="1") == first


@pytest.mark.parametrize("fifo", [False, True], ids=["standard", "fifo"])
def test_a_dead_letter_keeps_its_identity_and_is_moved_back(fifo):
    queue, dead = with_dead_letters(2, fifo)
    attributes = {"large": text("x" * 200_000), "n": text("1", "Number")}
    sent = queue.send("A1", MessageAttributes=attributes, MessageGroupId="A")
    assert [queue.bodies(VisibilityTimeout=0) for _ in range(3)] == [["A1"], ["A1"], []]
    [letter] = dead.receive(WaitTimeSeconds=20, VisibilityTimeout=0)
    assert (letter["MessageId"], letter["MessageAttributes"]) == (sent["MessageId"], attributes)
    expected = {"DeadLetterQueueSourceArn": queue.arn, "ApproximateReceiveCount": "3", "MessageGroupId": "A"}
    assert expected.items() <= letter["Attributes"].items()
    assert dead.list_dead_letter_source_queues()["queueUrls"] == [queue.url]

    sqs.start_message_move_task(SourceArn=dead.arn)
    [moved] = queue.receive(WaitTimeSeconds=20)
    assert (moved["MessageAttributes"], moved["Attributes"]["ApproximateReceiveCount"]) == (attributes, "1")
    eventually(lambda: sqs.list_message_move_tasks(SourceArn=dead.arn)["Results"][0]["Status"] == "COMPLETED")
    assert dead.counts() == [0, 0, 0]


def test_a_cancelled_move_loses_nothing():
    queue, dead = with_dead_letters(1)
    for _ in range(10):
        batch(*"0123456789")(dead)
    task = sqs.start_message_move_task(SourceArn=dead.arn, DestinationArn=queue.arn, MaxNumberOfMessagesPerSecond=1)
    assert code(sqs.start_message_move_task, SourceArn=dead.arn) == "InvalidParameterValue"
    sqs.cancel_message_move_task(TaskHandle=task["TaskHandle"])
    eventually(lambda: sqs.list_message_move_tasks(SourceArn=dead.arn)["Results"][0]["Status"] == "CANCELLED")
    assert 0 < dead.counts()[0] == 100 - queue.counts()[0]


def test_concurrent_changes_of_tags_all_apply():
    queue = Queue()
    with ThreadPoolExecutor(10) as pool:
        list(pool.map(lambda key: queue.tag_queue(Tags={key: "<ü>"}), "abcdefghij"))
    queue.untag_queue(TagKeys=["a", "unknown"])
    assert queue.list_queue_tags()["Tags"] == dict.fromkeys("bcdefghij", "<ü>")


def test_permissions_edit_the_policy():
    queue = Queue()
    queue.add_permission(Label="shop", AWSAccountIds=["123456789012"], Actions=["SendMessage"])
    assert json.loads(queue.attributes()["Policy"])["Statement"][0]["Action"] == "SQS:SendMessage"
    queue.remove_permission(Label="shop")
    assert "Policy" not in queue.attributes()


def test_queues_are_listed_in_pages():
    prefix = uuid.uuid4().hex
    queues = [Queue(name=prefix + letter) for letter in "abcd"]
    queues.pop().delete_queue()
    pages = sqs.get_paginator("list_queues").paginate(QueueNamePrefix=prefix, PaginationConfig={"PageSize": 2})
    assert [page["QueueUrls"] for page in pages] == [[queues[0].url, queues[1].url], [queues[2].url]]
