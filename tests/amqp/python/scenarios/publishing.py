"""Properties, confirms, returns, transactions and direct replies."""

import datetime
import decimal
import hashlib

import pika
from pika import exceptions
from scenario import generated, scenario


@scenario
def properties_and_bodies_come_back_exactly(s):
    headers = {
        "text": "grüße\n",
        "binary": b"\0\xff",
        "empty": "",
        "none": None,
        "flag": True,
        "small": -5,
        "large": 2**62,
        "price": decimal.Decimal("19.99"),
        "date": datetime.datetime(2020, 1, 2, 3, 4, 5),
        "nested": {"list": [1, "two", {"three": []}]},
        "amqp.exchange": "forged",
    }
    properties = dict(content_type="a/b", content_encoding="gzip", headers=headers, delivery_mode=2, priority=3)
    properties |= dict(correlation_id="c", reply_to="r", expiration="600000", message_id="m", timestamp=1)
    properties |= dict(type="t", user_id="guest", app_id="a", cluster_id="")
    for queue in [s.queue(), s.queue("memory", exclusive=True)]:
        s.publish(queue, "", **properties)
        s.publish(queue, bytes(range(256)) * 8192, headers={})
        s.publish(queue, "plain")
        for _ in range(3):
            method, got, body = s.get(queue)
            s.see("message", [method.exchange, method.redelivered, vars(got), hashlib.md5(body).hexdigest()])


@scenario
def invalid_messages(s):
    queue = s.queue()
    for properties in [dict(user_id="other"), dict(expiration="soon"), dict(expiration="-1")]:
        with s.error(str(properties), words=3):
            s.publish(queue, "", **properties)
    with s.error("too large", words=10):
        s.publish(queue, bytes(16 * 2**20 + 1))
    s.publish(queue, bytes(16 * 2**20))
    s.see("the largest", len(s.get(queue)[2]))


@scenario
def a_mandatory_message_without_a_route_is_returned(s):
    s.publish(s.name("nobody"), "dropped")
    try:
        s.ch.basic_publish("amq.direct", s.name("nobody"), "back", pika.BasicProperties(type="t"), mandatory=True)
    except exceptions.UnroutableError as error:
        [returned] = error.messages
        s.see("returned", [vars(returned.method), returned.properties.type, returned.body])


@scenario
def a_channel_sees_its_own_publishes_and_a_close_loses_none(s):
    queue, connection = s.queue(), s.connect()
    channel = s.channel(connection, confirm=False)
    channel.basic_publish("", queue, "first")
    s.see("get", channel.basic_get(queue, True)[2])
    for number in range(500):
        channel.basic_publish("", queue, str(number))
    connection.close()
    s.wait(lambda: s.count(queue) == 500)
    s.see("in order", s.drain(queue) == [str(number) for number in range(500)])


@scenario
def transactions(s):
    queue, tx = s.queue(), s.channel(confirm=False)
    tx.tx_select()
    tx.basic_publish("", queue, "rolled back")
    tx.tx_rollback()
    tx.basic_publish("", queue, "committed")
    s.see("before the commit", tx.queue_declare(queue, passive=True).method.message_count)
    tx.tx_commit()
    tag = s.get(queue, False, tx)[0].delivery_tag
    tx.basic_ack(tag)
    tx.tx_rollback()
    tx.basic_nack(tag)
    s.see("before the nack is committed", s.count(queue))
    tx.tx_commit()
    tx.basic_ack(s.get(queue, False, tx)[0].delivery_tag)
    tx.close()
    method, _, body = s.get(queue)
    s.see("an uncommitted ack is undone", [method.redelivered, body])
    for label, calls in {
        "commit": ["tx_commit"],
        "rollback": ["tx_rollback"],
        "confirm after tx": ["tx_select", "confirm_delivery"],
        "tx after confirm": ["confirm_delivery", "tx_select"],
    }.items():
        with s.error(label, words=9) as ch:
            for call in calls:
                getattr(ch, call)()


@scenario
def direct_replies(s):
    requests, server = s.queue(), s.channel(s.connect())
    s.see("declared", s.ch.queue_declare("amq.rabbitmq.reply-to", passive=True).method.consumer_count)
    replies = s.consume("amq.rabbitmq.reply-to", auto_ack=True)
    s.publish(requests, "ping", reply_to="amq.rabbitmq.reply-to")
    address = s.get(requests, channel=server)[1].reply_to
    server.basic_publish("", address, "pong", pika.BasicProperties(correlation_id="7"))
    [(method, properties, body)] = s.wait(lambda: replies)
    s.see("reply", [generated(address), method.routing_key == address, properties.correlation_id, body])
    with s.error("without a consumer", words=9):
        s.publish(requests, "", reply_to="amq.rabbitmq.reply-to")
    with s.error("with acknowledgements", words=9):
        s.consume("amq.rabbitmq.reply-to")
