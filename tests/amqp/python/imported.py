"""A definitions file with users, on a secure broker whose AMQP port has no TLS. It runs again after a restart."""

import base64
import hashlib
import json
import os
import tempfile
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import pika
from checks import drain, error_of, eventually, http, tidelog

DIGEST = hashlib.sha256(b"salt" + b"secret").digest()
EVERYTHING = {"user": "shop", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"}
FILE = {
    "vhosts": [{"name": "other", "default_queue_type": "quorum"}],
    "users": [
        {"name": "shop", "password_hash": base64.b64encode(b"salt" + DIGEST).decode(), "tags": []},
        {"name": "blank", "password_hash": base64.b64encode(b"salt" + hashlib.sha256(b"salt").digest()).decode()},
    ],
    "permissions": [EVERYTHING],
    "policies": [{"name": "short", "vhost": "/", "pattern": "^orders$", "definition": {"max-length": 1}}],
    "queues": [{"name": "orders", "vhost": "/"}, {"name": "payroll", "vhost": "other", "type": "classic"}],
}


def load(file, fails=False):
    with tempfile.NamedTemporaryFile("w") as stored:
        json.dump(file, stored)
        stored.flush()
        return tidelog("queue", "import", stored.name, fails=fails)


def connect(url):
    channel = pika.BlockingConnection(pika.URLParameters(url)).channel()
    channel.confirm_delivery()
    return channel


def as_shop(*arguments, password="secret", fails=False):
    with mock.patch.dict(os.environ, TIDELOG_USER="shop", TIDELOG_PASSWORD=password):
        return tidelog(*arguments, fails=fails)


if os.environ["PHASE"] == "import":
    for change, reason in [
        ({"permissions": [EVERYTHING | {"read": "^(?!pay).*"}]}, "read permission '^(?!pay).*' of the user 'shop'"),
        ({"permissions": [EVERYTHING | {"write": "ders"}]}, "write permission 'ders'"),
        ({"topic_permissions": [{"user": "shop", "vhost": "/", "write": "^a", "read": ".*"}]}, "topic permission"),
        ({"users": [{"name": "shop", "password_hash": "secret"}]}, "'shop' needs a password"),
        ({"users": [{"name": "admin", "password": "secret", "tags": ""}], "permissions": []}, "super.users"),
        ({"bindings": [{"source": "", "destination": "orders", "destination_type": "queue"}]}, "binding of 'orders'"),
    ]:
        error = load(FILE | change, fails=True)
        assert "nothing was imported" in error and reason in error and "secret" not in error, error
    assert "shop" not in tidelog("user", "list") and "other" not in tidelog("queue", "vhost", "list")
    load(FILE)
    guest = {"name": "guest", "password": "guest", "tags": ["administrator"]}
    load({"users": [guest], "permissions": [EVERYTHING | {"user": "guest"}]})
    assert "guest" not in tidelog("user", "list") + tidelog("acl", "list")
    tidelog("topic", "create", "events")
    url = json.loads(tidelog("user", "add", "new", "--produce", "orders", "--json"))[0]["amqp_url"]
    connect(url).basic_publish("", "orders", "with the printed URL")

    # These messages must keep their TTLs until after the restart.
    tidelog("queue", "policy", "set", "first", "^timed$", "message-ttl=600000")
    channel = connect(os.environ["AMQP_URL"].replace("//", "//shop:secret@"))
    channel.queue_declare("timed", durable=True)
    channel.basic_publish("", "timed", "long")
    tidelog("queue", "policy", "set", "second", "^timed$", "message-ttl=1", "--priority", "1")
    channel.basic_publish("", "timed", "short")
    tidelog("queue", "policy", "delete", "first", "second")
    channel.basic_publish("", "timed", "unlimited")
    tidelog("queue", "policy", "set", "third", "^timed$", "message-ttl=1")

# The hash does not replace the password. Importing it again keeps what a login has added for SCRAM.
as_shop("topic", "list", password=DIGEST.decode("latin-1").replace("\0", ""), fails=True)
shop = os.environ["AMQP_URL"].replace("//", "//shop:secret@")
channel = connect(shop)
load(FILE)
assert "orders" in as_shop("queue", "list") and "payroll" not in as_shop("queue", "list")


def is_accepted(user, password):
    try:
        connect(os.environ["AMQP_URL"].replace("//", f"//{user}:{password}@")).connection.close()
        return True
    except pika.exceptions.ProbableAuthenticationError:
        return False


def set_hash(user, password):
    hashed = base64.b64encode(b"salt" + hashlib.sha256(b"salt" + password.encode()).digest()).decode()
    assert http(f"/api/users/{user}", "PUT", {"password_hash": hashed}, login="admin:long-enough")[0] < 300


assert not is_accepted("blank", "")

if os.environ["PHASE"] == "restarted":
    tidelog("produce", "timed", "--whole", __file__)
    assert [channel.basic_get("timed", auto_ack=True)[2] for _ in "ab"] == [b"long", b"unlimited"]
    eventually(lambda: channel.queue_declare("timed", passive=True).method.message_count == 0)

assert http("/api/queues/other/payroll", login="admin:long-enough")[1]["type"] == "classic"
exported = http("/api/definitions", login="admin:long-enough")[1]
assert exported["users"] == [] and "users" in exported["omitted"][0], exported

# A permission that becomes narrower says so, and is refused if it would exclude an existing queue.
for read, status, text in [("ders", 400, "'orders'"), ("zzz", 200, "allows only '^zzz.*'")]:
    response = http("/api/permissions/%2F/blank", "PUT", EVERYTHING | {"read": read}, login="admin:long-enough")
    assert response[0] == status and text in str(response[1]), response

# A first login that races with a new password does not bring the old one back.
with ThreadPoolExecutor() as pool:
    for number in range(20):
        set_hash("racer", f"old{number}")
        login = pool.submit(is_accepted, "racer", f"old{number}")
        set_hash("racer", "new")
        login.result()
        assert not is_accepted("racer", f"old{number}")

for order in "ab":
    channel.basic_publish("", "orders", order)
assert drain(channel, "orders") == ["b"]

# All of the virtual host / is neither another virtual host, nor the topics of Kafka's clients, nor the cluster.
assert error_of(lambda: connect(shop + "/other").basic_get("payroll"))[0] == 403
assert error_of(lambda: connect(shop).queue_declare("events", durable=True))[0] == 403
assert "events" not in as_shop("topic", "list")
assert "Alter on the cluster" in as_shop("queue", "policy", "set", "all", "", "expires=1", fails=True)

# A deny for the queue's topic has precedence.
tidelog("acl", "add", "shop", "--deny", "read", "--topic", "orders")
assert error_of(lambda: channel.basic_get("orders"))[0] == 403
tidelog("acl", "remove", "shop", "--deny", "read", "--topic", "orders")
print("done")
