//! The types of groups.

/// The type of a group, as ListGroups 5 shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum GroupType {
    /// The members assign partitions among themselves. A simple group has this type, too.
    Classic,
    /// The broker assigns partitions (KIP-848).
    #[default]
    Consumer,
    /// Members share partitions, and acknowledge each record (KIP-932).
    Share,
    /// The broker assigns the tasks of a Kafka Streams application (KIP-1071).
    Streams,
}

impl GroupType {
    /// Returns the type's name, in the lower case that Kafka sends.
    pub fn name(self) -> &'static str {
        match self {
            GroupType::Classic => "classic",
            GroupType::Consumer => "consumer",
            GroupType::Share => "share",
            GroupType::Streams => "streams",
        }
    }
}
