//! The request types of RPCs between brokers, as numbered on the wire. Brokers of different versions talk to each other
//! during an upgrade, so a number is never changed or reused.

/// A message of a Raft group.
pub const RAFT: u8 = 1;
/// A command for the controller's leader.
pub const COMMAND: u8 = 2;
/// Asks for the broker's identity. The handshake of the connection has given it already, so the response is empty.
pub const IDENTITY: u8 = 3;
/// Asks for the addresses of the cluster's brokers. A broker that is not registered yet asks this.
pub const BROKER_ADDRESSES: u8 = 4;
/// Asks for a `node.id` for a new broker.
pub const JOIN: u8 = 5;
/// Asks for a chunk of the snapshot that a shard's leader has offered to a lagging member.
pub const CATCH_UP: u8 = 6;
/// A request about a moving partition, from the leader of the target shard to the leader of the source shard.
pub const MOVE: u8 = 7;
/// Asks for reports on the groups that the receiver leads.
pub const REPORT: u8 = 8;
/// Asks the receiver to transfer leadership of a group to a given broker.
pub const TRANSFER_LEADERSHIP: u8 = 9;
/// Asks the receiver to remove the sender's replicas from groups that it leads, so that they can rejoin as new ones.
/// The response is the same as for [`REPORT`].
pub const REJOIN: u8 = 10;
/// Asks if the receiver trusts its own replicas of these groups.
pub const REPLICA_STANDINGS: u8 = 11;
/// Asks for batches of a partition, to repair a corrupt replica.
pub const BATCHES: u8 = 12;
/// Notifies the receiver that batches copied from it are corrupt on its disk.
pub const CORRUPT: u8 = 13;
/// Asks for the committed offsets of consumer groups that the receiver coordinates. The body is an OffsetFetch
/// request, as clients send it.
pub const OFFSETS: u8 = 14;
/// Asks the receiver to answer when its cluster image is as new as the sender's.
pub const IMAGE: u8 = 15;
/// Asks for the offsets of all partitions and groups that the receiver leads, for metrics.
pub const LED: u8 = 16;
/// Asks a transaction's coordinator to make partitions part of the transaction.
pub const ENLIST: u8 = 17;
/// Orders a shard's leader to end a transaction in the shard's partitions.
pub const END_TRANSACTION: u8 = 18;
/// Reads or writes the share-partition states of a group that the receiver coordinates.
pub const SHARE_STATE: u8 = 19;
/// Orders the leader of a partition to append a batch that the sender wrote.
pub const APPEND: u8 = 20;
/// A request from a lane (a partition of a queue) to the leader of the source records that the lane delivers.
pub const QUEUE: u8 = 21;
/// Asks for the records of a share group by their state, in partitions that the receiver leads.
pub const DESCRIBE_SHARES: u8 = 22;
/// Asks if the receiver coordinates an open transaction of a given producer that includes a given partition.
pub const OPEN_TRANSACTION: u8 = 23;
/// Notifies the receiver that a share group was moved or deleted. The receiver discards the group's state in the
/// partitions that it leads.
pub const CLOSE_SHARES: u8 = 24;
/// Asks for which of these shards the receiver has entries or files.
pub const HELD_SHARDS: u8 = 25;
/// Asks the receiver for its problems, its features, and the settings that all brokers should have in common.
pub const DESCRIBE: u8 = 26;
/// Asks the leader of `_schemas` which of these schema ids are unknown.
pub const SCHEMAS: u8 = 27;
/// Asks for the last entry and the voters in the receiver's Raft logs of these groups. A restored replica sends this
/// before it starts.
pub const LOG_REPORTS: u8 = 28;
/// Asks which of these empty shards have no objects left in the bucket. The receiver answers only for shards that it
/// leads.
pub const CLEARED_SHARDS: u8 = 29;
/// Asks which objects in the bucket the receiver's replicas know.
pub const KNOWN_OBJECTS: u8 = 30;
/// A batch of commands and events between the gateways and the owners of message queues.
pub const ENVELOPES: u8 = 31;
/// Asks for the receiver's AMQP queues or connections, or closes a connection.
pub const AMQP_REPORT: u8 = 32;
/// A call about a mirror.
pub const MIRROR: u8 = 33;
/// Asks which part of these partitions the receiver's replicas have in the bucket, and which on their disk.
pub const TIERS: u8 = 34;
/// Asks the receiver to delete the acknowledged messages of queues, because the sender's disk is low on space.
pub const DELETE_HISTORY: u8 = 35;
/// Asks the leader of a partition to store messages that were sent to the queue of a share group.
pub const PUBLISH: u8 = 36;
/// Asks the coordinator of a group for a step of creating, purging or deleting a queue.
pub const CHANGE_GROUP: u8 = 37;
/// Asks a leader for the start and end offsets of partitions.
pub const LOG_BOUNDS: u8 = 38;
/// Asks the coordinator of a group for the lock under which its queue is created or deleted.
pub const LOCK_QUEUE: u8 = 39;
/// Asks which offsets of a partition are corrupt in the receiver's replica.
pub const CORRUPT_RANGES: u8 = 40;
/// Asks for the receiver's cluster image, if it is newer than this version.
pub const NEWER_IMAGE: u8 = 41;
/// Asks to which clients the receiver's consumer groups have assigned the partitions of queues.
pub const ASSIGNEES: u8 = 42;
/// Like [`NEWER_IMAGE`], but fails if the receiver may itself have missed changes before its start, or during a pause.
pub const INFORMED_IMAGE: u8 = 43;
