"""TTLs, length limits, delivery limits, and the dead letters that they cause."""

from pika import exceptions
from scenario import scenario


def with_dead_letters(s, name="q", **arguments):
    """Returns a queue, and the queue for its dead letters."""
    dead = s.queue(f"{name}.dead")
    return s.queue(name, dead_letter_exchange="", dead_letter_routing_key=dead, **arguments), dead


def see_letter(s, label, queue):
    method, properties, body = s.get(queue)
    s.see(label, [method.exchange, method.routing_key, properties.headers, properties.expiration, body])


@scenario
def rejected(s):
    exchange, graveyard = s.exchange(), s.exchange("graveyard", "fanout")
    queue, dead = s.queue(dead_letter_exchange=graveyard), s.queue("dead")
    s.ch.queue_bind(queue, exchange, "key")
    s.ch.queue_bind(dead, graveyard)
    s.publish("key", "job", exchange=exchange, headers={"own": 1, "CC": ["cc"]}, expiration="600000")
    s.ch.basic_reject(s.get(queue, False)[0].delivery_tag, requeue=False)
    see_letter(s, "letter", dead)


@scenario
def expired_without_consumers(s):
    queue, dead = with_dead_letters(s, message_ttl=100)
    s.publish(queue, "by the queue", expiration="600000")
    see_letter(s, "first", dead)
    queue, dead = with_dead_letters(s, "memory", exclusive=True)
    s.publish(queue, "by itself", expiration="100")
    see_letter(s, "second", dead)


@scenario
def a_ttl_of_zero_needs_a_waiting_consumer(s):
    queue, dead = with_dead_letters(s, message_ttl=0)
    s.publish(queue, "expired")
    s.see("dead", s.get(dead)[2])
    got = s.consume(queue)
    s.publish(queue, "delivered")
    s.see("delivered", s.settled(queue, 0, (got, 1)))


@scenario
def a_retry_loop_counts_its_rounds(s):
    work = s.queue("work", dead_letter_exchange="", dead_letter_routing_key=s.name("wait"))
    s.queue("wait", message_ttl=10, dead_letter_exchange="", dead_letter_routing_key=work)
    s.publish(work, "job")
    for _ in range(2):
        s.ch.basic_nack(s.get(work, False)[0].delivery_tag, requeue=False)
    method, properties, _ = s.get(work)
    s.see("third attempt", properties.headers)
    s.publish(work, "published again", headers=properties.headers)
    s.ch.basic_nack(s.get(work, False)[0].delivery_tag, requeue=False)
    see_letter(s, "again", work)


@scenario
def a_cycle_without_a_rejection_ends(s):
    exchange, witness = s.exchange(kind="fanout"), s.queue("witness")
    s.ch.queue_bind(s.queue(message_ttl=10, dead_letter_exchange=exchange), exchange)
    s.ch.queue_bind(witness, exchange)
    s.publish(s.name("q"), "first")
    first = s.get(witness)[2]
    s.publish(s.name("q"), "second")
    s.see("letters", [first, s.get(witness)[2], s.count(s.name("q"))])


@scenario
def length_limits(s):
    for overflow in ["drop-head", "reject-publish", "reject-publish-dlx"]:
        for limit in [dict(max_length=2), dict(max_length_bytes=5)]:
            label = f"{overflow}.{next(iter(limit))}"
            queue, dead = with_dead_letters(s, label, overflow=overflow, **limit)
            s.publish(queue, "held")
            s.get(queue, auto_ack=False)
            nacked = []
            for body in ["aa", "bb", "cc", "dd"]:
                try:
                    s.publish(queue, body)
                except exceptions.NackError:
                    nacked.append(body)
            s.see(label, [nacked, s.drain(queue)])
            if overflow != "reject-publish":
                see_letter(s, label, dead)


@scenario
def a_dead_letter_for_a_full_queue_that_has_dead_letters(s):
    full, last = with_dead_letters(s, "full", overflow="reject-publish-dlx", max_length=1)
    queue = s.queue("q", dead_letter_exchange="", dead_letter_routing_key=full)
    s.publish(full, "stays")
    for body in ["first", "second"]:
        s.publish(queue, body)
        s.ch.basic_reject(s.get(queue, False)[0].delivery_tag, requeue=False)
        see_letter(s, body, last)
    s.see("left", [s.drain(full), s.drain(last)])


@scenario
def a_delivery_limit(s):
    queue, dead = with_dead_letters(s, queue_type="quorum", delivery_limit=2)
    s.publish(queue, "poison")
    for _ in range(3):
        method, properties, _ = s.get(queue, False)
        # RabbitMQ 4.3 has added a header, and counts only `basic.reject`.
        headers = {name: value for name, value in (properties.headers or {}).items() if name != "x-acquired-count"}
        s.see("delivery", [method.redelivered, headers])
        s.ch.basic_reject(method.delivery_tag)
    s.see("letter", s.get(dead)[1].headers["x-death"])
