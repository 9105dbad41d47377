//! The authorized operations in responses (KIP-430). Handlers report all operations that exist for a resource type, and
//! [`crate::guards`] removes those that the client may not perform.

/// The bits of Kafka's `AclOperation`.
const READ: i32 = 1 << 3;
const WRITE: i32 = 1 << 4;
const CREATE: i32 = 1 << 5;
const DELETE: i32 = 1 << 6;
const ALTER: i32 = 1 << 7;
const DESCRIBE: i32 = 1 << 8;
const CLUSTER_ACTION: i32 = 1 << 9;
const DESCRIBE_CONFIGS: i32 = 1 << 10;
const ALTER_CONFIGS: i32 = 1 << 11;
const IDEMPOTENT_WRITE: i32 = 1 << 12;

/// All operations that exist for a type of resource.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Operations(i32);

impl Operations {
    /// The value for a client that did not ask for its operations.
    pub(crate) const NOT_ASKED: i32 = i32::MIN;

    pub(crate) const CLUSTER: Operations =
        Operations(CREATE | ALTER | DESCRIBE | CLUSTER_ACTION | DESCRIBE_CONFIGS | ALTER_CONFIGS | IDEMPOTENT_WRITE);
    pub(crate) const TOPIC: Operations =
        Operations(READ | WRITE | CREATE | DELETE | ALTER | DESCRIBE | DESCRIBE_CONFIGS | ALTER_CONFIGS);
    pub(crate) const GROUP: Operations = Operations(READ | DELETE | DESCRIBE | DESCRIBE_CONFIGS | ALTER_CONFIGS);

    /// Returns the value for the response's field.
    pub(crate) fn if_asked(self, asked: bool) -> i32 {
        if asked { self.0 } else { Self::NOT_ASKED }
    }
}
