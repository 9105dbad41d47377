"""Frames that client libraries do not send."""

import socket
import struct
from urllib.parse import urlparse

from scenario import TIMEOUT, Raw, frame, method, scenario, short


@scenario
def another_protocol_is_told_this_one(s):
    address = urlparse(s.url)
    with socket.create_connection((address.hostname, address.port), TIMEOUT) as stranger:
        stranger.sendall(b"GET / HTTP/1.1\r\n\r\n")
        s.see("answer", stranger.makefile("rb").read(4))


@scenario
def violations_close_the_connection(s):
    queue = short(s.queue().encode())
    publish = method(1, 60, 40, b"\0\0\0" + queue + b"\0")
    consume = method(1, 60, 20, b"\0\0" + queue + short(b"tag") + b"\x08" + bytes(4))
    for label, data in {
        "no end marker": method(1, 60, 10, bytes(7))[:-1] + b"\0",
        "unknown type": frame(9, 1, b""),
        "too large": frame(3, 1, bytes(200_000)),
        "truncated method": method(1, 50, 10, b"\0"),
        "closed channel": method(2, 60, 10, bytes(7)),
        "opened twice": method(1, 20, 10, b"\0"),
        "above channel_max": method(2048, 20, 10, b"\0"),
        "body without a method": frame(3, 1, b"x"),
        "method instead of content": publish + method(1, 60, 10, bytes(7)),
        "immediate": publish[:-2] + b"\x02\xce" + frame(2, 1, struct.pack(">HHQH", 60, 0, 0, 0)),
        "tag in use": consume + consume,
    }.items():
        s.see(label, Raw(s.url).call(data))


@scenario
def table_types_are_passed_on_byte_for_byte(s):
    values = [b"b\xff", b"B\xff", b"s\xff\xfe", b"u\xff\xfe", b"i" + bytes(4), b"f\x3f\x80\0\0", b"d" + bytes(8)]
    table = b"".join(short(b"%d" % number) + value for number, value in enumerate(values))
    properties = struct.pack(">HI", 0x2000, len(table)) + table
    queue, raw = s.queue(), Raw(s.url)
    raw.call(raw.publish(queue, properties, b"x") + method(1, 60, 70, b"\0\0" + short(queue.encode()) + b"\x01"))
    s.see("the same", raw.read()[1][12:] == properties)


@scenario
def a_client_that_vanishes_loses_nothing(s):
    queue, raw = s.queue(), Raw(s.url)
    s.publish(queue, "held")
    raw.call(method(1, 60, 70, b"\0\0" + short(queue.encode()) + b"\0"))
    raw.read(), raw.read()
    raw.send(raw.publish(queue, b"\0\0", b"last words"))
    raw.socket.shutdown(socket.SHUT_WR)
    s.wait(lambda: s.count(queue) == 2)
    s.see("messages", s.drain(queue))


@scenario
def a_silent_client_gets_heartbeats_and_is_then_disconnected(s):
    raw = Raw(s.url, heartbeat=1)
    s.see("frames", {kind for kind, _ in iter(raw.read, None)} == {8})


@scenario
def a_small_frame_size(s):
    queue, raw = s.queue(), Raw(s.url, frame_max=8192)
    s.publish(queue, bytes(20_000))
    raw.call(method(1, 60, 70, b"\0\0" + short(queue.encode()) + b"\x01"))
    s.see("sizes", [len(raw.read()[1]) for _ in range(4)][1:])


@scenario
def an_access_request_is_answered(s):
    s.see("answer", Raw(s.url).call(method(1, 30, 10, short(b"/data") + b"\x1e")))


@scenario
def gets_that_wait_for_the_socket_are_all_answered(s):
    queue, raw = s.queue(), Raw(s.url)
    s.publish(queue, *["x" * 500_000] * 30)
    raw.send(method(1, 60, 70, b"\0\0" + short(queue.encode()) + b"\x01") * 30)
    received = 0
    while received < 30 * 500_000:
        kind, payload = raw.read()
        received += len(payload) if kind == 3 else 0
    s.see("left", s.count(queue))
