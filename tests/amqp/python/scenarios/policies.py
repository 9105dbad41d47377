"""Policies, which are set through the management API."""

from pika.exceptions import NackError
from scenario import scenario, until


def policy(s, name, pattern, priority=0, apply_to="all", **settings):
    """Sets a policy for the scenario's names. `max_length=1` stands for the setting `max-length`."""
    settings = {key.replace("_", "-"): value for key, value in settings.items()}
    body = {"pattern": f"^{s.prefix}{pattern}", "priority": priority, "apply-to": apply_to, "definition": settings}
    return s.api("PUT", f"policies/%2F/@{name}", body)[0]


@scenario
def a_length_limit_applies_to_an_existing_queue_until_it_is_deleted(s):
    queue, dead = s.queue(), s.queue("dead")
    s.publish(queue, "a", "b", "c")
    limit = dict(max_length=1, dead_letter_exchange="", dead_letter_routing_key=dead)
    s.see("set", [policy(s, "p", "q", **limit), policy(s, "p", "q", **limit)])
    s.see("dead", [s.get(dead)[2].decode() for _ in "ab"])
    s.see("shown", s.api("GET", "policies/%2F/@p"))
    shown = until(lambda: (found := s.api("GET", "queues/%2F/@q")[1]).get("policy") and found)
    s.see("of the queue", [shown[key] for key in ["policy", "effective_policy_definition"]])
    s.see("declared again", s.count(s.queue()))
    s.status("DELETE", "policies/%2F/@p")
    s.status("DELETE", "policies/%2F/@p")
    s.publish(queue, "d", "e")
    s.see("left", s.drain(queue))


@scenario
def a_ttl_spares_earlier_messages(s):
    queue, dead, clock = s.queue(), s.queue("dead"), s.queue("q2")
    s.publish(queue, "old")
    policy(s, "p", "q", message_ttl=200, dead_letter_exchange="", dead_letter_routing_key=dead)
    s.publish(clock, "new")
    _, properties, body = s.get(dead)
    s.see("expired", [body.decode(), properties.headers["x-first-death-reason"]])
    s.see("kept", s.drain(queue))


@scenario
def a_wider_pattern_keeps_the_ttl_of_waiting_messages(s):
    queue, other, dead = s.queue(), s.queue("other"), s.queue("dead")
    settings = dict(message_ttl=500, dead_letter_exchange="", dead_letter_routing_key=dead)
    policy(s, "p", "q", **settings)
    s.publish(other, "kept")
    s.publish(queue, "expires")
    policy(s, "p", "(q|other)", **settings)
    s.see("dead", s.get(dead)[2].decode())
    s.see("kept", s.drain(other))
    s.publish(queue, "expires too")
    policy(s, "successor", "q", priority=1, **settings)
    s.see("dead", s.get(dead)[2].decode())


@scenario
def a_ttl_spares_the_messages_from_which_it_was_hidden(s):
    dead = s.queue("dead")
    settings = dict(message_ttl=200, dead_letter_exchange="", dead_letter_routing_key=dead)
    policy(s, "ttl", "q", **settings)
    for name in ["q1", "q2"]:
        policy(s, name, name, priority=1, max_length=9)
    first, second, clock = s.queue("q1"), s.queue("q2"), s.queue("q3")
    for queue, change in [
        (first, lambda: s.api("DELETE", "policies/%2F/@q1")),
        (second, lambda: policy(s, "ttl", "q", 2, **settings)),
    ]:
        s.publish(queue, "kept")
        change()
        s.publish(clock, "expires")
        s.see("dead, kept", [s.get(dead)[2].decode(), s.drain(queue)])


@scenario
def a_message_keeps_the_ttl_with_which_it_has_arrived(s):
    dead = s.queue("dead")
    route = dict(dead_letter_exchange="", dead_letter_routing_key=dead)
    slow, fast = s.queue("q1", **route), s.queue("q2", **route)
    policy(s, "p", "q", message_ttl=600_000)
    s.publish(slow, "kept")
    policy(s, "p", "q", message_ttl=500)
    s.publish(fast, "expires")
    s.api("DELETE", "policies/%2F/@p")
    s.see("dead, kept", [s.get(dead)[2].decode(), s.drain(slow)])


@scenario
def the_lower_limit_and_the_queues_own_route_apply(s):
    own, other = s.queue("own"), s.queue("other")
    policy(s, "p", "q", max_length=2, dead_letter_exchange="", dead_letter_routing_key=other)
    low = s.queue("q1", max_length=1, dead_letter_exchange="", dead_letter_routing_key=own)
    high = s.queue("q2", max_length=3)
    for queue in [low, high]:
        s.publish(queue, "a", "b", "c")
    until(lambda: (s.count(own), s.count(other)) == (2, 1))
    s.see("queues", [s.drain(queue) for queue in [low, high, own, other]])


@scenario
def only_the_best_policy_applies(s):
    policy(s, "low", "", max_length=1)
    policy(s, "high", "(?!.*plain)q", priority=1, max_length_bytes=2)
    policy(s, "exchanges", "", priority=9, apply_to="exchanges", max_length=0)
    policy(s, "quorum", "q", priority=8, apply_to="quorum_queues", max_length=0)
    policy(s, "unfit", "q", priority=7, delivery_limit=1, max_length=0)
    for queue in [s.queue("q"), s.queue("q-plain")]:
        s.publish(queue, "a", "b", "c")
        s.see(queue.removeprefix(s.prefix), s.drain(queue))


@scenario
def overflow(s):
    policy(s, "p", "", max_length=1, overflow="reject-publish")
    for name, arguments in [("plain", {}), ("own", dict(overflow="drop-head"))]:
        try:
            s.publish(s.queue(name, **arguments), "a", "b")
        except NackError:
            s.see(name, "rejected")
        s.see(name, s.drain(s.name(name)))


@scenario
def a_delivery_limit_replaces_the_default(s):
    dead = s.queue("dead")
    policy(s, "p", "q", delivery_limit=22, dead_letter_exchange="", dead_letter_routing_key=dead)
    queue = s.queue(queue_type="quorum")
    s.publish(queue, "a")
    for _ in range(23):
        s.ch.basic_reject(s.get(queue, auto_ack=False)[0].delivery_tag)
    s.see("reason", s.get(dead)[1].headers["x-first-death-reason"])


@scenario
def an_unused_queue_expires(s):
    s.queue()
    policy(s, "p", "q", expires=100)
    s.see("deleted", until(lambda: s.api("GET", "queues/%2F/@q")[0] == 404))


@scenario
def an_alternate_exchange_gets_what_no_binding_matches(s):
    queue, plain = s.queue(), s.exchange("x1")
    own = s.exchange("x2", arguments={"alternate-exchange": s.name("missing")})
    s.ch.queue_bind(queue, s.exchange("rest", "fanout"))
    policy(s, "p", "x", alternate_exchange=s.name("rest"))
    s.publish("any", "plain", exchange=plain)
    s.publish("any", "own", exchange=own)
    s.see("routed", s.drain(queue))


@scenario
def invalid_policies(s):
    for settings in [
        {},
        dict(made_up=1),
        dict(message_ttl="5"),
        dict(expires=0),
        dict(overflow="x"),
        dict(max_length=-1),
    ]:
        s.see(str(settings), policy(s, "p", "", **settings))
    s.see("patterns", [policy(s, "p", pattern, max_length=1) for pattern in ["(", r"[\w-.]+"]])
    s.see("apply-to", policy(s, "p", "", apply_to="other", max_length=1))
