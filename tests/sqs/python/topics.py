"""SNS."""

import json
import uuid

import pytest

from kit import Queue, code, sns, text


@pytest.fixture
def topic():
    return sns.create_topic(Name=uuid.uuid4().hex)["TopicArn"]


def subscribe(topic, queue, **attributes):
    return sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=queue.arn, Attributes=attributes)["SubscriptionArn"]


def test_a_message_reaches_all_queues_raw_or_in_an_envelope(topic):
    raw, wrapped, attributes = Queue(), Queue(), {"n": text("1.50", "Number")}
    subscription = subscribe(topic, raw, RawMessageDelivery="true")
    assert subscribe(topic, wrapped) == subscribe(topic, wrapped)
    sent = sns.publish(TopicArn=topic, Message='"ü"\n', Subject="s", MessageAttributes=attributes)
    assert [(it["Body"], it["MessageAttributes"]) for it in raw.receive()] == [('"ü"\n', attributes)]
    [envelope] = map(json.loads, wrapped.bodies())
    assert {"Message": '"ü"\n', "MessageId": sent["MessageId"], "TopicArn": topic}.items() <= envelope.items()
    assert envelope["MessageAttributes"] == {"n": {"Type": "Number", "Value": "1.50"}}

    sns.unsubscribe(SubscriptionArn=subscription)
    assert [it["Endpoint"] for it in sns.list_subscriptions_by_topic(TopicArn=topic)["Subscriptions"]] == [wrapped.arn]
    sns.delete_topic(TopicArn=topic)
    assert code(sns.publish, TopicArn=topic, Message="x") == "NotFound"


@pytest.mark.parametrize(
    ("policy", "matching", "other"),
    [
        ({"a": ["x", 1]}, {"a": [2, 1.0]}, {"a": "1"}),
        ({"a": [{"prefix": "x"}], "b": [{"suffix": "y"}]}, {"a": "xz", "b": "zy"}, {"a": "xz", "b": "yz"}),
        ({"a": [{"wildcard": "x*y*x"}]}, {"a": "x-y-x"}, {"a": "x"}),
        ({"a": [{"anything-but": {"prefix": "x"}}]}, {"a": "y"}, {"b": "y"}),
        ({"a": [{"numeric": [">", 0, "<=", 5]}]}, {"a": 5}, {"a": 0}),
        ({"a": [{"exists": False}]}, {"b": 1}, {"a": 1}),
        ({"a": [{"exists": True}]}, {"a": 0}, {"a": None}),
        ({"a.b.c": [1]}, {"a": [{"b.c": 1}]}, {"a": {"c": 1}}),
        ({"a": {"b": {"c": [1]}}}, {"a.b": {"c": 1}}, {"b": {"c": 1}}),
        ({"a": {"b": [1], "c": [2]}}, {"a": {"b": 1}, "a.c": 2}, {"a": [{"b": 1}, {"c": 2}]}),
        ({"a.b": [1], "a.c": [2]}, {"a": {"b": 1}, "a.c": 2}, {"a": [{"b": 1}, {"c": 2}]}),
        ({"a": [1], "a.b": [{"exists": False}]}, {"a": 1}, {"a": 1, "a.b": 2}),
        ({"a": [{"equals-ignore-case": "Ab"}]}, {"a": "aB"}, {"a": "abc"}),
        ({"a": [{"cidr": "10.0.0.0/24"}]}, {"a": "10.0.0.9"}, {"a": "10.0.1.0"}),
        ({"$or": [{"a": [1]}, {"b": {"c": [2]}}]}, {"b": [{"c": 2}]}, {"b": 2}),
    ],
)
def test_a_filter_selects_by_the_body(topic, policy, matching, other):
    queue = Queue()
    subscribe(topic, queue, RawMessageDelivery="true", FilterPolicyScope="MessageBody", FilterPolicy=json.dumps(policy))
    bodies = [json.dumps(matching), json.dumps(other), "not JSON"]
    entries = [{"Id": str(index), "Message": body} for index, body in enumerate(bodies)]
    assert len(sns.publish_batch(TopicArn=topic, PublishBatchRequestEntries=entries)["Successful"]) == 3
    assert queue.bodies() == bodies[:1]


def test_a_filter_on_attributes_can_change_and_an_unknown_one_is_rejected(topic):
    queue = Queue()
    change = {"SubscriptionArn": subscribe(topic, queue, RawMessageDelivery="true"), "AttributeName": "FilterPolicy"}
    sns.set_subscription_attributes(**change, AttributeValue='{"kind": ["a"]}')
    for wrong in ['{"k": [{"like": 1}]}', '{"k": [{"numeric": [">", 3, "<", 1]}]}']:
        assert code(sns.set_subscription_attributes, **change, AttributeValue=wrong) == "InvalidParameter"
    for kind in "ab":
        sns.publish(TopicArn=topic, Message=kind, MessageAttributes={"kind": text(kind)})
    assert queue.bodies() == ["a"]


def test_an_invalid_entry_fails_its_whole_batch(topic):
    queue = Queue()
    assert subscribe(topic, queue) == subscribe(topic, queue, FilterPolicyScope="MessageAttributes")
    entries = [{"Id": "0", "Message": "a"}, {"Id": "1", "Message": "b", "MessageAttributes": {"empty": text("")}}]
    assert code(sns.publish_batch, TopicArn=topic, PublishBatchRequestEntries=entries) == "ParameterValueInvalid"
    assert queue.bodies() == []


def test_a_trace_header_reaches_the_queue(topic, monkeypatch):
    queue = Queue()
    subscribe(topic, queue)
    monkeypatch.setenv("AWS_LAMBDA_FUNCTION_NAME", "any")
    monkeypatch.setenv("_X_AMZN_TRACE_ID", "Root=1-2-3")
    sns.publish(TopicArn=topic, Message="a")
    assert queue.receive()[0]["Attributes"]["AWSTraceHeader"] == "Root=1-2-3"


def test_a_fifo_topic_deduplicates():
    topic, queue = sns.create_topic(Name="t.fifo", Attributes={"FifoTopic": "true"})["TopicArn"], Queue(fifo=True)
    subscribe(topic, queue, RawMessageDelivery="true")
    sent = [sns.publish(TopicArn=topic, Message=it, MessageGroupId="g", MessageDeduplicationId=it) for it in "aab"]
    first, repeat, other = ((it["SequenceNumber"], it["MessageId"]) for it in sent)
    assert queue.bodies() == ["a", "b"] and first == repeat and first[0] <= other[0]


def test_attributes_and_tags_come_back_and_other_protocols_are_rejected(topic):
    sns.set_topic_attributes(TopicArn=topic, AttributeName="DisplayName", AttributeValue="<shop>")
    sns.tag_resource(ResourceArn=topic, Tags=[{"Key": "k", "Value": "v"}])
    assert sns.get_topic_attributes(TopicArn=topic)["Attributes"]["DisplayName"] == "<shop>"
    assert sns.list_tags_for_resource(ResourceArn=topic)["Tags"] == [{"Key": "k", "Value": "v"}]
    assert code(sns.subscribe, TopicArn=topic, Protocol="sms", Endpoint="0") == "InvalidParameter"
    assert code(sns.create_topic, Name=topic.split(":")[-1], Tags=[{"Key": "k", "Value": "w"}]) == "InvalidParameter"
    assert code(sns.list_platform_applications) == "InvalidAction"
