"""TLS, passwords and ACLs. The user `shop` may do anything with the topics that begin with `shop.`."""

import base64
import json
import os
import ssl
import sys
import urllib.error
import urllib.request
from unittest import mock

import pika
from checks import drain, error_of, eventually, tidelog

TLS = ssl.create_default_context(cafile=os.environ["CA"])


def connect(user, password, vhost="%2F"):
    parameters = pika.URLParameters(os.environ["AMQP_URL"].replace("//", f"//{user}:{password}@") + f"/{vhost}")
    parameters.ssl_options = pika.SSLOptions(TLS, parameters.host)
    channel = pika.BlockingConnection(parameters).channel()
    channel.confirm_delivery()
    return channel


def api(path, login, method="GET"):
    headers = {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()}
    request = urllib.request.Request(f"{os.environ['HTTP_URL']}/api/{path}", headers=headers, method=method)
    try:
        return json.load(urllib.request.urlopen(request, context=TLS))
    except urllib.error.HTTPError as error:
        return error.status


for user, password in [("guest", "guest"), ("shop", "wrong")]:
    try:
        connect(user, password)
        raise AssertionError(f"{user} was let in")
    except pika.exceptions.ProbableAuthenticationError as error:
        assert "403" in str(error) and "wrong" not in str(error), error

admin = connect("admin", os.environ["TIDELOG_PASSWORD"])
admin.queue_declare("payroll", durable=True)
admin.basic_publish("", "payroll", "secret")

shop = connect("shop", "tea-and-biscuits")
shop.queue_declare("shop.orders", durable=True)
shop.basic_publish("", "shop.orders", "tea")
assert drain(shop, "shop.orders") == ["tea"]

to_payroll = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "payroll"}
for needed, action in [
    ("Read", lambda channel: channel.basic_get("payroll")),
    ("Read", lambda channel: channel.queue_purge("payroll")),
    ("Read", lambda channel: channel.queue_bind("shop.orders", "amq.topic", "#")),
    ("Write", lambda channel: channel.basic_publish("", "payroll", "raise")),
    ("Write", lambda channel: channel.queue_declare("shop.trick", durable=True, arguments=to_payroll)),
    ("Delete", lambda channel: channel.queue_delete("payroll")),
    ("Create", lambda channel: channel.exchange_declare("other")),
]:
    code, text = error_of(lambda: action(connect("shop", "tea-and-biscuits")))
    assert code == 403 and f"ACL for {needed}" in text, text

# The default exchange lets a sender choose any queue, so one deny closes it as the destination of a route.
ANY_QUEUE = [
    lambda channel: channel.exchange_declare("shop.open", arguments={"alternate-exchange": ""}),
    lambda channel: channel.queue_declare("shop.open", durable=True, arguments={"x-dead-letter-exchange": ""}),
]
ALL = ["shop", "--allow", "write", "--topic", "*", "--user", "admin"]
DENY = ["shop", "--deny", "write", "--topic", "payroll", "--user", "admin"]
for change in [[], [["add", *ALL], ["add", *DENY]]]:
    for arguments in change:
        tidelog("acl", *arguments)
    for action in ANY_QUEUE:
        code, text = error_of(lambda: action(connect("shop", "tea-and-biscuits")))
        assert code == 403 and "reaches every queue" in text, text
tidelog("acl", "remove", *DENY)
for action in ANY_QUEUE:
    action(shop)
shop.exchange_delete("shop.open")
shop.queue_delete("shop.open")
tidelog("acl", "remove", *ALL)

login = "shop:tea-and-biscuits"
assert [queue["name"] for queue in api("queues", login)] == ["shop.orders"]
assert [api("queues/%2F/payroll", login), api("queues/%2F/payroll", login, "DELETE"), api("connections", login)] == [403] * 3
assert api("queues", "guest:guest") == 401
assert drain(admin, "payroll") == ["secret"]

connect("shop", "tea-and-biscuits", vhost="shop").queue_declare("any@name", auto_delete=True)

# A queue for Kafka clients needs ACLs for its source topic and its group too.
to_spy = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "shop.spy"}
shop.queue_declare("shop.fragile", durable=True, arguments=to_spy)
tidelog("queue", "create", "shop.spy", "--topic", "payroll", "--from-beginning", "--user", "admin")
for action in [lambda channel: channel.basic_get("shop.spy"), lambda channel: channel.basic_consume("shop.spy", print)]:
    code, text = error_of(lambda: action(connect("shop", "tea-and-biscuits")))
    assert code == 403 and text.endswith("Read on the topic payroll"), text
for needed, action in [
    ("Read on the topic payroll", lambda channel: channel.queue_purge("shop.spy")),
    ("Write on the topic payroll", lambda channel: channel.basic_publish("", "shop.spy", "raise")),
    ("Write on the topic payroll", lambda channel: channel.queue_declare("shop.trick", durable=True, arguments=to_spy)),
    ("Delete on the group shop.spy", lambda channel: channel.queue_delete("shop.spy")),
]:
    code, text = error_of(lambda: action(connect("shop", "tea-and-biscuits")))
    assert code == 403 and text.endswith(needed), text

# Nor does a route that is older than the queue get past that ACL. Its dead letter waits until the queue has its own topic.
shop.basic_publish("", "shop.fragile", "raise")
shop.basic_reject(shop.basic_get("shop.fragile")[0].delivery_tag, requeue=False)
eventually(lambda: json.loads(tidelog("queue", "describe", "shop.fragile", "--output", "json", "--user", "admin"))["failed"] == 1)
assert "raise" not in tidelog("consume", "payroll", "--from-beginning", "--no-follow", "--user", "admin")
admin.queue_delete("shop.spy")
tidelog("queue", "create", "shop.spy", "--user", "admin")
eventually(lambda: drain(admin, "shop.spy") == ["raise"])

# Whoever completes a route needs Write on its topic. So does whoever names a group's dead-letter topic.
tidelog("acl", "add", "shop", "--deny", "write", "--topic", "shop.late-messages", "--user", "admin")
tidelog("acl", "add", "shop", "--allow", "all", "--group", "shop.late", "--user", "admin")
tidelog("queue", "create", "wages", "--user", "admin")
shop.queue_declare("shop.early", durable=True, arguments={**to_spy, "x-dead-letter-routing-key": "shop.late"})
for topic, command in [
    ("shop.late-messages", ["queue", "create", "shop.late"]),
    ("wages-dead", ["config", "set", "group", "shop.late", "errors.deadletterqueue.topic.name=wages-dead"]),
    # Create on that topic does not outweigh the deny.
    ("shop.late-messages", ["config", "set", "group", "shop.late", "errors.deadletterqueue.topic.name=shop.late-messages"]),
    ("shop.late-messages", ["queue", "create", "shop.other", "--dead-letters", "shop.late-messages"]),
]:
    with mock.patch.dict(os.environ, TIDELOG_PASSWORD="tea-and-biscuits"):
        assert f"Write on the topic {topic}" in tidelog(*command, "--user", "shop", fails=True)

# A redrive keeps the dead letters that another queue reads, even if its user can't see that queue.
tidelog("queue", "create", "shop.jobs", "--user", "admin")
tidelog("queue", "create", "hidden", "--topic", "shop.jobs-dead", "--user", "admin")
tidelog("acl", "add", "shop", "--allow", "all", "--group", "shop.jobs*", "--user", "admin")
shop.basic_publish("", "shop.jobs", "failed")
shop.basic_reject(shop.basic_get("shop.jobs")[0].delivery_tag, requeue=False)
eventually(lambda: admin.queue_declare("hidden", passive=True).method.message_count == 1)
with mock.patch.dict(os.environ, TIDELOG_PASSWORD="tea-and-biscuits"):
    tidelog("queue", "redrive", "shop.jobs", "--user", "shop")
assert drain(shop, "shop.jobs") == drain(admin, "hidden") == ["failed"]

# A producer for such a queue gets the ACL for its topic.
tidelog("user", "add", "sender", "--produce", "shop.jobs", "--new-password-file", os.environ["PASSWORD_FILE"], "--user", "admin")
connect("sender", "tea-and-biscuits").basic_publish("", "shop.jobs", "sent")
assert drain(shop, "shop.jobs") == ["sent"]

subscriber = connect("shop", "tea-and-biscuits")
subscriber.exchange_declare("shop.news", "fanout")
private = subscriber.queue_declare("", exclusive=True).method.queue
subscriber.queue_bind(private, "shop.news")
admin.basic_publish("shop.news", "", "open")
assert drain(subscriber, private) == ["open"]

# A user for monitoring does not learn the secret name, and a user without ACLs can't create such a queue.
tidelog("user", "add", "monitor", "--new-password-file", os.environ["PASSWORD_FILE"], "--user", "admin")
assert error_of(lambda: connect("monitor", "tea-and-biscuits").queue_declare("", exclusive=True))[0] == 403
tidelog("acl", "add", "monitor", "--allow", "describe", "--topic", "*", "--user", "admin")
tidelog("acl", "add", "monitor", "--allow", "describe", "--cluster", "--user", "admin")
for channel, queue in [(shop, "shop.orders"), (subscriber, private)]:
    channel.basic_consume(queue, lambda *delivery: sys.exit(f"a user without access got {delivery}"))
for path in ["queues", "bindings", "consumers"]:
    assert private in str(api(path, f"admin:{os.environ['TIDELOG_PASSWORD']}"))
    listed = api(path, "monitor:tea-and-biscuits")
    assert isinstance(listed, list) and private not in str(listed), listed

# Consumers lose their access immediately.
tidelog("acl", "add", "shop", "--deny", "read", "--topic", "shop.news", "--user", "admin")
admin.basic_publish("shop.news", "", "closed")
assert error_of(subscriber.start_consuming)[0] == 403
caller = connect("shop", "tea-and-biscuits")
replies = caller.queue_declare("", exclusive=True).method.queue
caller.basic_consume(replies, lambda *delivery: sys.exit(f"a user without access got {delivery}"))
idle = connect("shop", "tea-and-biscuits")
tidelog("acl", "remove", "shop", "--allow", "all", "--topic", "shop.*", "--user", "admin")
for channel, queue in [(shop, "shop.orders"), (caller, replies)]:
    admin.basic_publish("", queue, "coffee")
    assert error_of(channel.start_consuming)[0] == 403
assert drain(admin, "shop.orders") == ["coffee"]

# A deleted user is disconnected, as in RabbitMQ.
tidelog("user", "remove", "shop", "--yes", "--user", "admin")
assert error_of(lambda: idle.connection.sleep(60))[0] == 320
print("done")
