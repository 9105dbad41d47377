"""Consumers, prefetch limits, acknowledgements and priorities."""

from scenario import scenario


@scenario
def prefetch_limits_later_consumers(s):
    queue = s.queue()
    s.publish(queue, *"abcdefgh")
    s.ch.basic_qos(prefetch_count=2)
    first = s.consume(queue)
    s.see("first", s.settled(queue, 6, (first, 2)))
    s.ch.basic_qos(prefetch_count=3)
    second = s.consume(queue)
    s.see("second", s.settled(queue, 3, (first, 2), (second, 3)))
    s.ch.basic_ack(first[1][0].delivery_tag, multiple=True)
    s.see("after two acks", s.settled(queue, 1, (first, 4), (second, 3)))


@scenario
def a_global_prefetch_limit_changes_immediately(s):
    queue = s.queue()
    s.publish(queue, *"abcdef")
    s.ch.basic_qos(prefetch_count=1, global_qos=True)
    got = s.consume(queue)
    s.see("one", s.settled(queue, 5, (got, 1)))
    s.ch.basic_qos(prefetch_count=3, global_qos=True)
    s.see("three", s.settled(queue, 3, (got, 3)))
    other = s.queue("other")
    s.publish(other, "x")
    more = s.consume(other)
    s.see("a full channel", s.settled(other, 1, (more, 0)))
    s.ch.basic_qos(prefetch_count=0, global_qos=True)
    s.see("no limit", s.settled(queue, 0, (got, 6), (more, 1)))


@scenario
def consumers_take_turns_by_priority(s):
    queue = s.queue()
    first, second = s.consume(queue), s.consume(queue)
    preferred = s.channel()
    preferred.basic_qos(prefetch_count=2)
    high = s.consume(queue, preferred, arguments={"x-priority": 5})
    s.publish(queue, *"abcdef")
    s.see("messages", s.settled(queue, 0, (high, 2), (first, 2), (second, 2)))


@scenario
def a_requeued_message_returns_to_its_place(s):
    for queue in [s.queue(), s.queue("memory", exclusive=True)]:
        s.publish(queue, *"abcde")
        channel = s.channel()
        tags = [s.get(queue, False, channel)[0].delivery_tag for _ in range(4)]
        channel.basic_reject(tags[2])
        channel.basic_nack(tags[1], requeue=False)
        channel.close()
        s.wait(lambda: s.count(queue) == 4)
        s.see("messages", [(body, method.redelivered) for method, _, body in (s.get(queue) for _ in range(4))])


@scenario
def recover_and_cancel(s):
    queue = s.queue()
    s.publish(queue, *"ab")
    got = s.consume(queue, consumer_tag="mine")
    s.settled(queue, 0, (got, 2))
    s.ch.basic_recover(requeue=True)
    s.wait(lambda: len(got) == 4)
    s.see("deliveries", [(method.delivery_tag, method.redelivered, body) for method, _, body in got])
    s.ch.basic_cancel("mine")
    s.see("a cancel keeps them", s.count(queue))
    s.ch.basic_ack(3)
    s.ch.basic_nack(0, multiple=True)
    s.see("left", s.get(queue)[2])


@scenario
def errors(s):
    queue = s.queue()
    s.publish(queue, *"ab")
    with s.error("unknown tag", words=5) as ch:
        ch.basic_ack(7)
    with s.error("twice", words=5) as ch:
        ch.basic_ack(s.get(queue, False)[0].delivery_tag)
        ch.basic_ack(1)
    with s.error("of an automatic ack", words=5) as ch:
        ch.basic_ack(s.get(queue)[0].delivery_tag)
    with s.error("prefetch size") as ch:
        ch.basic_qos(prefetch_size=1)
    with s.error("recover") as ch:
        ch.basic_recover(requeue=False)
    with s.error("flow") as ch:
        ch.flow(False)
    s.consume(queue, consumer_tag="first")
    with s.error("exclusive beside another", words=10):
        s.consume(queue, exclusive=True)
    s.ch.basic_cancel("first")
    s.consume(queue, exclusive=True)
    with s.error("beside an exclusive one", words=10):
        s.consume(queue)


@scenario
def deleting_a_queue_cancels_its_consumers(s):
    queue, cancelled = s.queue(), []
    s.ch.add_on_cancel_callback(lambda frame: cancelled.append(frame.method.consumer_tag))
    s.publish(queue, "held")
    got = s.consume(queue, consumer_tag="mine")
    s.wait(lambda: got)
    s.channel(s.connect()).queue_delete(queue)
    s.see("cancelled", s.wait(lambda: cancelled))
    s.ch.basic_ack(1)
    s.see("the channel stays open", s.count(s.queue()))


@scenario
def a_single_active_consumer(s):
    queue, channel = s.queue(single_active_consumer=True), s.channel()
    first, second = s.consume(queue, channel), s.consume(queue)
    s.publish(queue, *"abc")
    s.see("before", s.settled(queue, 0, (first, 3), (second, 0)))
    channel.basic_ack(1)
    channel.close()
    s.see("after", s.settled(queue, 0, (second, 2)))


@scenario
def priorities_are_strict_over_a_long_queue(s):
    queue, channel = s.queue(max_priority=5), s.channel(confirm=False)
    for number in range(3000):
        channel.basic_publish("", queue, "x" * 1000)
    channel.close()
    s.wait(lambda: s.count(queue) == 3000)
    for priority in [1, 5, 3, 200, 0]:
        s.publish(queue, str(priority), priority=priority)
    s.see("first", [s.get(queue)[2][:3] for _ in range(5)])
