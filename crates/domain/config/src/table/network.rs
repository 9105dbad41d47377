//! The broker's settings for listeners, connections and requests.

use super::{BROKER_CONNECTIONS, COUNTED_IN_BYTES, KERNEL_BUFFERS, NO_EARLY_START, NO_POOLS, OWN_PORT};
use crate::rule::Rule;
use crate::setting::{Setting, int, list, long, string};

/// Sorted by name, since look-ups rely on it. Names, types, defaults and bounds are Kafka's, but for the exceptions in
/// `tests/definitions.rs`. `later` and `idle` settings are accepted without effect, and `rejected` ones must keep their
/// defaults.
#[rustfmt::skip]
pub(super) const SETTINGS: &[Setting] = &[
    list("advertised.listeners")
        .works("Addresses that clients are told to connect to, as `NAME://host:port`. If unset, those of `listeners`."),
    int("connection.failed.authentication.delay.ms").default("100").at_least(0)
        .works("Delay before a connection is closed after failed authentication."),
    long("connections.max.idle.ms").default("600000")
        .works("Time after which an idle connection is closed. A negative value means no limit. Any other value must be above connection.failed.authentication.delay.ms, as in Kafka."),
    list("early.start.listeners")
        .idle(NO_EARLY_START, "Listeners that accept connections before the metadata is up to date."),
    string("inter.broker.listener.name")
        .idle(OWN_PORT, "Listener for connections between brokers."),
    string("listener.security.protocol.map").default("SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT").per_broker()
        .works("Protocol of each listener name, as `NAME:PROTOCOL`: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL."),
    list("listeners").default("PLAINTEXT://localhost:9092").rule(Rule::NotEmpty).per_broker()
        .works("Addresses to accept connections on, as `NAME://host:port`. A PLAINTEXT listener has no authentication, so the default is only reachable from this machine. An empty host means every interface."),
    int("max.connection.creation.rate").default("2147483647").at_least(0).cluster_wide()
        .works("Maximum number of connections accepted per second, for all listeners together. After an idle period, one second's worth may be accepted in a burst. Further connections wait."),
    int("max.connections").default("2147483647").at_least(0).cluster_wide()
        .works("Maximum number of open connections. Any further connection is closed immediately."),
    int("max.connections.per.ip").default("2147483647").at_least(0).cluster_wide()
        .works("Maximum number of open connections from one address."),
    string("max.connections.per.ip.overrides").default("").cluster_wide()
        .works("Limits for single addresses in place of max.connections.per.ip, as `address:limit`."),
    int("num.io.threads").default("8").at_least(1).cluster_wide()
        .idle(NO_POOLS, "Threads that handle requests."),
    int("num.network.threads").default("3").at_least(1).cluster_wide()
        .idle(NO_POOLS, "Threads that read and write sockets."),
    long("queued.max.request.bytes").default("-1")
        .works("Memory limit for requests, and for responses that clients have not read yet. Above it, two kinds of requests wait: those larger than 64 KiB, and those on a connection that already has a request in flight. -1 means 256 MiB, or twice `socket.request.max.bytes` if that is more. It shrinks in proportion with a memory limit below 4 GiB."),
    int("queued.max.requests").default("500").at_least(1)
        .idle(COUNTED_IN_BYTES, "Maximum number of requests handled concurrently."),
    long("socket.connection.setup.timeout.max.ms").default("30000")
        .later(BROKER_CONNECTIONS, "Maximum timeout for a connection to another broker."),
    long("socket.connection.setup.timeout.ms").default("10000")
        .later(BROKER_CONNECTIONS, "Initial timeout for a connection to another broker."),
    int("socket.listen.backlog.size").default("4096").at_least(1)
        .works("Maximum number of new connections that wait to be accepted. A client beyond the limit tries again after a second. Kafka's default is 50."),
    int("socket.receive.buffer.bytes").default("102400")
        .idle(KERNEL_BUFFERS, "Receive buffer of a socket."),
    int("socket.request.max.bytes").default("104857600").at_least(1)
        .works("Maximum size of a request. If a client announces a larger one, its connection is closed."),
    int("socket.send.buffer.bytes").default("102400")
        .idle(KERNEL_BUFFERS, "Send buffer of a socket."),
];
