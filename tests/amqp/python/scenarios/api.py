"""The management API."""

from pika.exceptions import ConnectionClosedByBroker
from scenario import TIMEOUT, scenario, until


@scenario
def bindings(s):
    queue, exchange, other = s.queue(), s.exchange(kind="topic"), s.exchange("y", "fanout")
    for key in ["a.#", ""]:
        s.status("POST", "bindings/%2F/e/@x/q/@q", {"routing_key": key, "arguments": {}})
        s.see("location", s.location)
    s.status("POST", "bindings/%2F/e/@y/e/@x", {"routing_key": "k", "arguments": {"a": 1}})
    s.publish("a.b", "routed", exchange=other)
    s.see("routed", s.drain(queue))
    s.see("listed", sorted(s.api("GET", "bindings/%2F/e/@x/q/@q")[1], key=lambda it: it["routing_key"]))
    s.see("sources", len(s.api("GET", "exchanges/%2F/@x/bindings/source")[1]))
    [between] = s.api("GET", "exchanges/%2F/@x/bindings/destination")[1]
    s.see("with arguments", s.api("DELETE", f"bindings/%2F/e/@y/e/@x/{between['properties_key']}")[0])
    for method, key in [("GET", "a.%2523"), ("DELETE", "a.%23"), ("DELETE", "~"), ("DELETE", "~"), ("GET", "a.%2523")]:
        s.status(method, f"bindings/%2F/e/@x/q/@q/{key}")
    s.publish("a.b", "lost", exchange=exchange)
    s.see("unbound", s.drain(queue))
    s.status("POST", "bindings/%2F/e/@x/q/@missing", {"routing_key": ""})
    s.status("POST", "bindings/%2F/e/@missing/q/@q", {"routing_key": ""})


@scenario
def publish_and_get(s):
    dead = s.queue("dead")
    queue = s.queue(dead_letter_exchange="", dead_letter_routing_key=dead)

    def publish(exchange="amq.default", **changes):
        message = {"routing_key": queue, "payload": "ü€", "payload_encoding": "string", "properties": {}} | changes
        status, body = s.api("POST", f"exchanges/%2F/{exchange}/publish", message)
        return body if status == 200 else status

    def get(mode, count=9, **options):
        status, messages = s.api(
            "POST", "queues/%2F/@q/get", {"count": count, "ackmode": mode, "encoding": "auto"} | options
        )
        s.see(mode, [it | {"properties": it["properties"] or {}} for it in messages] if status == 200 else status)

    properties = {
        "headers": {"a": [1, {"b": "c"}]},
        "timestamp": 2**40,
        "priority": 255,
        "delivery_mode": 2,
        "type": "t",
    }
    s.see("published", [publish(), publish(payload="/w==", payload_encoding="base64", properties=properties)])
    s.see(
        "not routed", [publish(routing_key=s.name("none")), publish("@missing"), publish(properties={"priority": "1"})]
    )
    get("ack_requeue_true")
    get("reject_requeue_true", count="1", truncate=3)
    get("other")
    get("reject_requeue_false", count=1, encoding="base64")
    s.see("dead", s.get(dead)[2].decode())
    _, received, body = s.get(queue)
    s.see("over AMQP", [list(body), {key: getattr(received, key) for key in properties}])
    s.publish(queue, "last")
    get("ack_requeue_false")
    s.see("left", s.count(queue))


@scenario
def declarations(s):
    s.api("PUT", "queues/%2F/@q", {"durable": "true", "auto_delete": "false"})
    s.api("PUT", "exchanges/%2F/@x", {"type": "fanout", "durable": "false", "internal": "true"})
    s.see("flags", [s.api("GET", "exchanges/%2F/@x")[1][key] for key in ["durable", "internal"]])
    s.queue("q_error")
    page = s.api("GET", "queues/%2F?page=1&use_regex=true&name=%5E@q(%3F!.*_error)")[1]
    s.see("look-ahead", [it["name"] for it in page["items"]])
    for path in ["queues/%2F/@q", "exchanges/%2F/@x"] * 2:
        s.status("DELETE", path)


@scenario
def health_checks(s):
    checks = "alarms local-alarms is-in-service node-is-quorum-critical certificate-expiration/1/days"
    checks += " protocol-listener/amqp protocol-listener/mqtt port-listener/1"
    for path in ["aliveness-test/%2F", "healthchecks/node"] + [f"health/checks/{check}" for check in checks.split()]:
        status, body = s.api("GET", path)
        s.see(path, [status, body["status"]])
    s.see("own port", s.api("GET", "health/checks/port-listener/" + s.url.rsplit(":", 1)[1])[0])
    s.see("nodes", [it["running"] for it in s.api("GET", "nodes")[1]])


@scenario
def a_virtual_host_has_a_default_queue_type(s):
    s.api("PUT", "vhosts/@v", {"default_queue_type": "quorum"})
    channel = s.channel(s.connect("/" + s.name("v")))
    channel.queue_declare("durable", durable=True)
    channel.queue_declare("durable", durable=True)
    channel.queue_declare("exclusive", exclusive=True)
    s.see("types", [s.api("GET", f"queues/@v/{name}")[1]["type"] for name in ["durable", "exclusive"]])
    s.status("DELETE", "vhosts/@v")
    try:
        s.connections.pop().sleep(TIMEOUT)
    except ConnectionClosedByBroker as error:
        s.see("closed", error.reply_code)
    s.status("GET", "queues/@v/durable")
    s.status("DELETE", "vhosts/@v")


@scenario
def consumers_are_listed_with_their_state(s):
    single, other = s.queue(single_active_consumer=True), s.queue("other")
    s.consume(single, consumer_tag="first")
    s.consume(single, s.channel(), consumer_tag="second")
    s.consume(other, consumer_tag="third", exclusive=True, arguments={"x-priority": 3})

    def listed():
        found = [it for it in s.api("GET", "consumers/%2F")[1] if it["queue"]["name"].startswith(s.prefix)]
        return len(found) == 3 and sorted(found, key=lambda it: it["consumer_tag"])

    s.see(
        "consumers", [[it[key] for key in ["consumer_tag", "active", "exclusive", "arguments"]] for it in until(listed)]
    )
