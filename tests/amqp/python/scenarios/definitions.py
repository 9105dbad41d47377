"""Declaring and deleting queues, exchanges and bindings."""

import time

from scenario import generated, scenario, until


@scenario
def queues_are_declared_again_only_unchanged(s):
    s.queue(max_length=5)
    s.publish(s.name("q"), "a", "b")
    s.see("count", s.count(s.queue(max_length=5, queue_type="classic")))
    for label, options in {
        "durable": dict(durable=False, max_length=5),
        "auto-delete": dict(auto_delete=True, max_length=5),
        "exclusive": dict(exclusive=True, max_length=5),
        "no argument": {},
        "other argument": dict(max_length=6),
        "more arguments": dict(max_length=5, message_ttl=1),
        "type": dict(max_length=5, queue_type="quorum"),
    }.items():
        with s.error(label, words=4):
            s.queue(**options)


@scenario
def invalid_declarations(s):
    for number, options in enumerate(
        [
            dict(message_ttl=-1),
            dict(message_ttl="1"),
            dict(expires=0),
            dict(max_length=-1),
            dict(max_priority=256),
            dict(overflow="other"),
            dict(dead_letter_routing_key="key"),
            dict(dead_letter_exchange=1),
            dict(single_active_consumer="yes"),
            dict(queue_type="other"),
            dict(queue_type="quorum", auto_delete=True),
            dict(queue_type="quorum", durable=False),
            dict(queue_mode="lazy", queue_master_locator="min-masters"),
            dict(made_up=1),
            dict(queue_type="stream"),
        ]
    ):
        with s.error(str(options)):
            s.queue(f"q{number}", **options)
    with s.error("reserved queue", words=9) as ch:
        ch.queue_declare("amq.mine", durable=True)
    with s.error("reserved exchange", words=9) as ch:
        ch.exchange_declare("amq.mine")
    with s.error("unknown type"):
        s.exchange(kind="other")
    with s.error("argument of the application") as ch:
        ch.queue_declare(s.name("own"), durable=True, arguments={"team": "shop"})


@scenario
def missing_names(s):
    missing, queue = s.name("missing"), s.queue()
    for label, call in {
        "passive queue": lambda ch: ch.queue_declare(missing, passive=True),
        "passive exchange": lambda ch: ch.exchange_declare(missing, passive=True),
        "bind queue": lambda ch: ch.queue_bind(missing, "amq.direct"),
        "bind exchange": lambda ch: ch.queue_bind(queue, missing),
        "bind exchanges": lambda ch: ch.exchange_bind(missing, "amq.direct"),
        "unbind queue": lambda ch: ch.queue_unbind(missing, "amq.direct"),
        "unbind exchange": lambda ch: ch.queue_unbind(queue, missing),
        "consume": lambda ch: ch.basic_consume(missing, print),
        "get": lambda ch: ch.basic_get(missing),
        "purge": lambda ch: ch.queue_purge(missing),
        "publish": lambda ch: ch.basic_publish(missing, "", b""),
        "delete queue": lambda ch: ch.queue_delete(missing),
        "delete exchange": lambda ch: ch.exchange_delete(missing),
        "last declared": lambda ch: ch.queue_purge(""),
    }.items():
        with s.error(label, words=7) as ch:
            call(ch)


@scenario
def built_in_exchanges(s):
    queue = s.queue()
    for name in ["direct", "fanout", "topic", "headers", "match"]:
        with s.error(name) as ch:
            ch.exchange_declare(f"amq.{name}", name.replace("match", "headers"), durable=True)
    for label, call in {
        "declare default": lambda ch: ch.exchange_declare(""),
        "passive default": lambda ch: ch.exchange_declare("", passive=True),
        "delete default": lambda ch: ch.exchange_delete(""),
        "bind default": lambda ch: ch.queue_bind(queue, ""),
        "bind to default": lambda ch: ch.exchange_bind("", "amq.direct"),
        "delete amq.direct": lambda ch: ch.exchange_delete("amq.direct"),
        "other type": lambda ch: ch.exchange_declare("amq.direct", "topic", durable=True),
    }.items():
        with s.error(label, words=4) as ch:
            call(ch)


@scenario
def exchanges_are_declared_again_only_unchanged(s):
    s.exchange()
    changes = [{}, dict(kind="topic"), dict(durable=True), dict(auto_delete=True), dict(internal=True)]
    for options in changes + [dict(arguments={"alternate-exchange": "other"})]:
        with s.error(str(options), words=4):
            s.exchange(**options)


@scenario
def an_empty_name_is_the_last_declared_queue(s):
    queue = s.ch.queue_declare("", exclusive=True).method.queue
    s.see("name", generated(queue))
    s.ch.queue_bind("", s.exchange(), routing_key="")
    s.publish(queue, "by its name", exchange=s.name("x"))
    s.see("messages", s.drain(""))


@scenario
def deleting_and_purging(s):
    for durable in [True, False]:
        queue = s.queue(f"q{durable}", durable=durable, auto_delete=not durable)
        s.publish(queue, "a", "b", "c")
        held = s.get(queue, auto_ack=False)[0]
        with s.error("if empty", words=9) as ch:
            ch.queue_delete(queue, if_empty=True)
        s.see("purged", s.ch.queue_purge(queue).method.message_count)
        s.ch.basic_nack(held.delivery_tag)
        s.see("a held message survives", s.get(queue)[2])
        s.publish(queue, "d")
        s.see("deleted", s.ch.queue_delete(queue).method.message_count)
        s.see("declared again", s.count(s.queue(f"q{durable}")))
    s.consume(queue)
    with s.error("if unused", words=9) as ch:
        ch.queue_delete(queue, if_unused=True)
    s.ch.queue_bind(queue, s.exchange())
    with s.error("exchange in use", words=9) as ch:
        ch.exchange_delete(s.name("x"), if_unused=True)


@scenario
def an_exclusive_queue_belongs_to_its_connection(s):
    owner = s.connect()
    queue = owner.channel().queue_declare(s.name("q"), exclusive=True).method.queue
    for label, call in {
        "declare": lambda ch: ch.queue_declare(queue, exclusive=True),
        "passive": lambda ch: ch.queue_declare(queue, passive=True),
        "bind": lambda ch: ch.queue_bind(queue, "amq.direct"),
        "get": lambda ch: ch.basic_get(queue),
        "purge": lambda ch: ch.queue_purge(queue),
        "delete": lambda ch: ch.queue_delete(queue),
    }.items():
        with s.error(label, words=8) as ch:
            call(ch)
    s.publish(queue, "from another connection")
    s.see("message", s.get(queue, channel=owner.channel())[2])
    owner.close()
    with s.error("after its connection") as ch:
        ch.queue_declare(queue, passive=True)


@scenario
def auto_delete(s):
    for durable in [True, False]:
        queue, exchange = s.queue(durable=durable, auto_delete=True), s.exchange(auto_delete=True)
        s.ch.queue_bind(queue, exchange)
        s.ch.basic_get(queue)
        first, second = s.ch.basic_consume(queue, print), s.ch.basic_consume(queue, print)
        s.ch.basic_cancel(first)
        s.see("with one consumer", s.exists(queue))
        s.ch.basic_cancel(second)
        until(lambda: not s.exists(queue))
        with s.error("its exchange") as ch:
            ch.exchange_declare(exchange, passive=True)


@scenario
def an_unused_queue_expires(s):
    used = s.queue("used", expires=1000)
    s.consume(used)
    unused, begun = s.queue("unused", expires=1000), time.monotonic()
    s.ch.queue_bind(unused, s.exchange(auto_delete=True))

    def exchange_is_gone():  # a declaration of the queue would renew it
        with s.error("poll") as ch:
            ch.exchange_declare(s.name("x"), passive=True)
        return "404" in s.seen.pop()

    until(exchange_is_gone, lambda: time.sleep(0.1))
    s.see("after its time", [time.monotonic() - begun > 0.9, s.exists(unused), s.exists(used)])


@scenario
def names_that_kafka_forbids(s):
    names = ["celery@host", "a b/c:ü", "x.y", "x_y", "l" * 240]
    for name in names:
        s.publish(s.queue(name), name)
    s.see("messages", [s.drain(s.name(name)) == [name] for name in names])
