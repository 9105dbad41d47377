//! The limits of a connection. `docs/amqp.md` lists those that users may reach.

/// The frame size, the number of channels and the heartbeat interval that the server offers. They are RabbitMQ's.
pub(crate) const MAX_FRAME_BYTES: u32 = 131_072;
pub(crate) const MAX_CHANNELS: u16 = 2047;
pub(crate) const HEARTBEAT_SECONDS: u16 = 60;

/// The smallest frame size that a client may choose, by the standard.
pub(crate) const MIN_FRAME_BYTES: u32 = 4096;

/// The maximum size of a frame before the client has authenticated.
pub(crate) const MAX_HANDSHAKE_FRAME_BYTES: usize = 16_384;

/// The maximum size of a message's body, as in RabbitMQ.
pub(crate) const MAX_BODY_BYTES: usize = 16 << 20;

/// The maximum size of the arguments of an exchange, a queue or a binding, which every broker keeps in memory.
pub(crate) const MAX_ARGUMENT_BYTES: usize = 8192;

/// A connection is not read while its unconfirmed messages and waiting methods have this size.
pub(crate) const MAX_IN_FLIGHT_BYTES: usize = 8 << 20;

/// The number of unconfirmed copies, besides the first of each message, at which a connection routes no further message.
/// Each copy is work for a queue, and all other clients wait for that work.
pub(crate) const MAX_EXTRA_COPIES: usize = 1024;

/// The maximum size of a connection's incomplete and uncommitted messages. Only the client can complete them, so
/// pausing would not help.
pub(crate) const MAX_INCOMPLETE_BYTES: usize = 128 << 20;

/// The bytes that each method, and each copy of a message, counts in addition to its content.
pub(crate) const OVERHEAD_BYTES: usize = 256;

/// Deliveries pause while this much output waits for the socket.
pub(crate) const CONGESTED_BYTES: usize = 1 << 20;

/// A connection is not read while this much output waits, and direct replies to it are dropped.
pub(crate) const MAX_OUTPUT_BYTES: usize = 64 << 20;

/// The messages and bytes that a queue may send ahead to one consumer.
pub(crate) const WINDOW_MESSAGES: u64 = 512;
pub(crate) const WINDOW_BYTES: u64 = 512 << 10;

/// The sum of the windows of a connection's consumers. Each may still get one message of any size.
pub(crate) const CONNECTION_WINDOW_BYTES: u64 = 16 << 20;

/// The windows and [`CONGESTED_BYTES`] are divided by this while all connections together exceed the broker's limit.
pub(crate) const TIGHT_OUTPUT_DIVISOR: usize = 32;

/// The maximum number of `basic.get` methods that a connection executes at a time.
pub(crate) const MAX_GETS: usize = 16;

/// The maximum number of consumers of a connection.
pub(crate) const MAX_CONSUMERS: usize = 10_000;

/// The prefetch limit of a channel without one. An unacknowledged message takes about 200 bytes in the cluster.
pub(crate) const MAX_UNACKNOWLEDGED: usize = 1_000_000;

/// The maximum number of routing keys in the headers `CC` and `BCC`.
pub(crate) const MAX_EXTRA_KEYS: usize = 1000;
