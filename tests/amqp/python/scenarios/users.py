"""Users and permissions. The server checks passwords and virtual hosts."""

import base64
import hashlib

import pika
from scenario import scenario, until


def connect(s, user, password="pässword", vhost="v"):
    """Returns a connection, or the code with which the server refuses it."""
    url = s.url.replace("//", f"//{s.name(user)}:{password}@") + "/" + s.name(vhost)
    try:
        s.connections.append(pika.BlockingConnection(pika.URLParameters(url)))
        return s.connections[-1]
    except pika.exceptions.AMQPConnectionError as error:
        return next(code for code in [403, 530] if f"({code})" in str(error))


def user(s, name, algorithm="sha256", tags="management", password="pässword"):
    hashed = base64.b64encode(b"salt" + hashlib.new(algorithm, b"salt" + password.encode()).digest()).decode()
    return {
        "name": s.name(name),
        "password_hash": hashed,
        "hashing_algorithm": f"rabbit_password_hashing_{algorithm}",
        "tags": tags,
    }


def load(s, users, configure=".*", write=".*", read=".*"):
    permissions = [
        {"user": it["name"], "vhost": s.name("v"), "configure": configure, "write": write, "read": read} for it in users
    ]
    file = {"vhosts": [{"name": s.name("v")}], "users": users, "permissions": permissions}
    assert s.api("POST", "definitions", file)[0] < 300


@scenario
def hashes_are_imported(s):
    algorithms = ["md5", "sha256", "sha512"]
    load(s, [user(s, it, it) for it in algorithms] + [user(s, "web"), user(s, "none") | {"password_hash": ""}])
    for name in [*algorithms, "none"]:
        s.see(name, [connect(s, name, "wrong"), isinstance(connect(s, name), int), isinstance(connect(s, name), int)])
    s.see("mistyped vhost", connect(s, "md5", vhost="w"))
    s.see("wrong over HTTP", s.api("GET", "whoami", login=s.name("web:wrong"))[0])
    s.see("first over HTTP", s.api("GET", "whoami", login=s.name("web:pässword"))[1]["tags"])
    load(s, [user(s, "md5", "md5", password="other")])
    s.see("replaced", [connect(s, "md5"), isinstance(connect(s, "md5", "other"), int)])


@scenario
def permissions_allow_what_their_patterns_match(s):
    load(s, [user(s, "all")])
    load(s, [user(s, "u")], configure=r"^own\.", write=r"^(own\..*|events)$", read="^own|^(jobs|events)$")
    load(s, [user(s, "sender")], configure="", write=r"^amq\.default$", read="^$")
    setup = connect(s, "all").channel()
    for name in ["events", "events2"]:
        setup.exchange_declare(name, "fanout")
    for name in ["jobs", "jobs2"]:
        setup.queue_declare(name, durable=True)
    actions = {
        "declare own": lambda ch: ch.queue_declare("own.q", durable=True),
        "declare other": lambda ch: ch.queue_declare("ownq", durable=True),
        "publish": lambda ch: ch.basic_publish("events", "", "a"),
        "publish to other": lambda ch: ch.basic_publish("events2", "", "a"),
        "publish by default": lambda ch: ch.basic_publish("", "own.q", "a"),
        "get": lambda ch: ch.basic_get("jobs"),
        "get from other": lambda ch: ch.basic_get("jobs2"),
        "bind": lambda ch: ch.queue_bind("own.q", "events"),
        "declare unnamed": lambda ch: ch.queue_declare("", exclusive=True),
        "delete": lambda ch: ch.queue_delete("jobs"),
        "dead letters": lambda ch: ch.queue_declare(
            "own.d", durable=True, arguments={"x-dead-letter-exchange": "events2"}
        ),
    }
    for name in ["sender", "u"]:
        connection, refused = connect(s, name), []
        for label, action in actions.items():
            try:
                action(s.channel(connection))
            except pika.exceptions.ChannelClosedByBroker as error:
                refused.append([label, error.reply_code])
        s.see(name, refused)


@scenario
def users_and_permissions_are_managed(s):
    s.api("PUT", "vhosts/@v")
    everything = dict.fromkeys(["configure", "write", "read"], ".*")
    s.status("PUT", "permissions/@v/@u", everything)
    for tags in ["monitoring", "administrator"]:
        s.status("PUT", "users/@u", {"password": "pässword", "tags": tags})
        s.see("tags", s.api("GET", "users/@u")[1]["tags"])
        s.see("may list users", s.api("GET", "users", login=s.name("u:pässword"))[0] == 200)
    s.status("PUT", "permissions/@missing/@u", everything)
    s.status("PUT", "permissions/@v/@u", everything)
    s.status("PUT", "permissions/@v/@u", everything | {"write": "^a.*", "read": ""})
    s.see("permissions", s.api("GET", "users/@u/permissions"))
    for path in ["permissions/@v/@u"] * 2 + ["users/@u"] * 2:
        s.status("DELETE", path)
    s.see("login", connect(s, "u"))


@scenario
def a_deleted_user_is_disconnected(s):
    load(s, [user(s, "u")])
    connection = connect(s, "u")
    s.status("DELETE", "users/@u")
    try:
        until(lambda: False, connection.process_data_events)
    except pika.exceptions.ConnectionClosedByBroker as error:
        s.see("closed", error.reply_code)


@scenario
def an_administrator_imports_a_file_that_takes_its_own_permissions(s):
    load(s, [user(s, "boss", tags="administrator")])
    nothing = {"user": s.name("boss"), "vhost": s.name("v")} | dict.fromkeys(["configure", "write", "read"], "^$")
    file = {
        "users": [user(s, "boss"), user(s, "later")],
        "permissions": [nothing],
        "policies": [{"name": "p", "vhost": s.name("v"), "pattern": "q", "definition": {"max-length": 1}}],
        "queues": [{"name": "q", "vhost": s.name("v"), "durable": True, "auto_delete": False, "arguments": {}}],
    }
    s.see("imported", s.api("POST", "definitions", file, login=s.name("boss:pässword"))[0] < 300)
    s.see("policy", until(lambda: s.api("GET", "queues/@v/q")[1].get("policy")))
    s.see("tags", [s.api("GET", f"users/@{name}")[1]["tags"] for name in ["boss", "later"]])


@scenario
def the_aliveness_test_and_an_autoscaler_need_a_permission(s):
    load(s, [user(s, "u")])
    s.api("PUT", "vhosts/@w")
    for path in ["aliveness-test/@{}", "queues/@{}?page=1&use_regex=true&name=q"]:
        s.see(path, [s.api("GET", path.format(it), login=s.name("u:pässword"))[0] == 200 for it in "vw"])
    s.see("connections", s.api("GET", "overview", login=s.name("u:pässword"))[1]["object_totals"]["connections"])
