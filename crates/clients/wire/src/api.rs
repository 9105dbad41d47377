//! The table of APIs: those of Kafka 4.4.0, and the versions of them that Tidelog serves.
//!
//! This table is the single source of truth: the ApiVersions response, `docs/compatibility.md` and the tests are
//! derived from it. `ApiKey::valid_versions()` of the crate `kafka-protocol` is never used, because it lists a version
//! that Kafka itself does not serve (InitProducerId 6).

use crate::versions::Versions;

/// Tidelog's support for an API.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Support {
    /// Tidelog serves these versions.
    Served {
        /// The supported versions.
        versions: Versions,
        /// The lowest version in the ApiVersions response. It is lower than the served versions only for Produce,
        /// because librdkafka does not compress unless Produce starts at 0 (KAFKA-18659).
        advertised_from: i16,
    },
    /// Not supported yet. The string names the Tidelog feature that will add the API.
    Later(&'static str),
    /// Deliberately unsupported. The string explains why no client needs the API.
    LeftOut(&'static str),
}

/// One row of the table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Api {
    /// The API.
    pub key: ApiKey,
    /// The API's name in Kafka.
    pub name: &'static str,
    /// The versions that Kafka 4.4.0 has.
    pub kafka: Versions,
    /// The first flexible version (KIP-482): compact lengths, tagged fields, header with tags.
    pub flexible_from: i16,
    /// Tidelog's support for the API.
    pub support: Support,
}

impl Api {
    /// Returns the supported versions, or `None`.
    pub fn served(&self) -> Option<Versions> {
        match self.support {
            Support::Served { versions, .. } => Some(versions),
            Support::Later(_) | Support::LeftOut(_) => None,
        }
    }

    /// Returns the versions listed in the ApiVersions response, or `None`.
    pub fn advertised(&self) -> Option<Versions> {
        match self.support {
            Support::Served { versions, advertised_from } => Some(Versions { min: advertised_from, max: versions.max }),
            Support::Later(_) | Support::LeftOut(_) => None,
        }
    }
}

impl ApiKey {
    /// Returns the row of this API.
    pub fn api(self) -> &'static Api {
        &APIS[self.position()]
    }

    /// Returns Kafka's name for the API.
    pub fn name(self) -> &'static str {
        self.api().name
    }

    /// Returns true if this version is supported.
    pub fn serves(self, version: i16) -> bool {
        self.api().served().is_some_and(|versions| versions.contains(version))
    }

    /// Returns true if the version is flexible (KIP-482).
    pub fn is_flexible(self, version: i16) -> bool {
        version >= self.api().flexible_from
    }

    /// Returns 2 for flexible versions, whose header ends with tagged fields, and 1 for others.
    pub fn request_header_version(self, version: i16) -> i16 {
        if self.is_flexible(version) { 2 } else { 1 }
    }

    /// Returns 1 for flexible versions, whose header ends with tagged fields, and 0 for others. The ApiVersions
    /// response always has 0, so that a client that knows nothing about the broker can read it.
    pub fn response_header_version(self, version: i16) -> i16 {
        if self != ApiKey::ApiVersions && self.is_flexible(version) { 1 } else { 0 }
    }
}

impl std::fmt::Display for ApiKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name())
    }
}

macro_rules! apis {
    ($($code:literal, $name:ident, $min:literal, $max:literal, $flexible:expr, $support:expr;)*) => {
        /// An API, by Kafka's name for it: all 91 that Kafka 4.4.0 has.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        #[repr(i16)]
        #[allow(missing_docs, reason = "the names are Kafka's own")]
        pub enum ApiKey {
            $($name = $code,)*
        }

        /// All 91 APIs, by key.
        pub const APIS: [Api; 91] = [$(Api {
            key: ApiKey::$name,
            name: stringify!($name),
            kafka: Versions { min: $min, max: $max },
            flexible_from: $flexible,
            support: $support,
        },)*];

        impl ApiKey {
            /// Returns the API with this key on the wire.
            pub fn from_code(code: i16) -> Option<ApiKey> {
                match code {
                    $($code => Some(ApiKey::$name),)*
                    _ => None,
                }
            }
        }
    };
}

impl ApiKey {
    /// Returns the key on the wire.
    pub fn code(self) -> i16 {
        self as i16
    }

    /// Returns the position of the API's row in [`APIS`]. The keys 4 to 7 no longer exist, so later rows are four
    /// positions lower.
    pub(crate) fn position(self) -> usize {
        let code = self as usize;
        if code < 4 { code } else { code - 4 }
    }
}

/// The `flexible_from` value of an API without flexible versions.
const NEVER: i16 = i16::MAX;

/// The explanations that `docs/compatibility.md` shows for unsupported APIs.
const MANUAL_CONTROLLERS: &str = "a manual choice of controllers";
const BROKERS_ONLY: &str = "sent between Kafka's brokers; Tidelog's brokers replicate with Raft";
const CONTROLLERS_ONLY: &str = "sent between Kafka's controllers; no client sends it";

const fn serves(min: i16, max: i16) -> Support {
    Support::Served { versions: Versions { min, max }, advertised_from: min }
}

const fn later(with: &'static str) -> Support {
    Support::Later(with)
}

const fn left_out(reason: &'static str) -> Support {
    Support::LeftOut(reason)
}

impl Support {
    const fn advertised_from(self, min: i16) -> Support {
        match self {
            Support::Served { versions, .. } => Support::Served { versions, advertised_from: min },
            other => other,
        }
    }
}

// key, name, Kafka's lowest and highest version, first flexible version, Tidelog's support
#[rustfmt::skip]
apis! {
    0, Produce,                                0, 13, 9,     serves(3, 13).advertised_from(0);
    1, Fetch,                                  4, 18, 12,    serves(4, 18);
    2, ListOffsets,                            1, 11, 6,     serves(1, 11);
    3, Metadata,                               0, 13, 9,     serves(0, 13);
    8, OffsetCommit,                           2, 10, 8,     serves(2, 10);
    9, OffsetFetch,                            1, 10, 6,     serves(1, 10);
    10, FindCoordinator,                       0,  6, 3,     serves(0, 6);
    11, JoinGroup,                             0,  9, 6,     serves(0, 9);
    12, Heartbeat,                             0,  4, 4,     serves(0, 4);
    13, LeaveGroup,                            0,  5, 4,     serves(0, 5);
    14, SyncGroup,                             0,  5, 4,     serves(0, 5);
    15, DescribeGroups,                        0,  6, 5,     serves(0, 6);
    16, ListGroups,                            0,  5, 3,     serves(0, 5);
    17, SaslHandshake,                         0,  1, NEVER, serves(0, 1);
    18, ApiVersions,                           0,  5, 3,     serves(0, 5);
    19, CreateTopics,                          2,  7, 5,     serves(2, 7);
    20, DeleteTopics,                          1,  6, 4,     serves(1, 6);
    21, DeleteRecords,                         0,  2, 2,     serves(0, 2);
    22, InitProducerId,                        0,  5, 2,     serves(0, 5);
    23, OffsetForLeaderEpoch,                  2,  4, 4,     serves(2, 4);
    24, AddPartitionsToTxn,                    0,  5, 3,     serves(0, 5);
    25, AddOffsetsToTxn,                       0,  4, 3,     serves(0, 4);
    26, EndTxn,                                0,  5, 3,     serves(0, 5);
    27, WriteTxnMarkers,                       1,  2, 1,     serves(1, 2);
    28, TxnOffsetCommit,                       0,  6, 3,     serves(0, 6);
    29, DescribeAcls,                          1,  3, 2,     serves(1, 3);
    30, CreateAcls,                            1,  3, 2,     serves(1, 3);
    31, DeleteAcls,                            1,  3, 2,     serves(1, 3);
    32, DescribeConfigs,                       1,  4, 4,     serves(1, 4);
    33, AlterConfigs,                          0,  2, 2,     serves(0, 2);
    34, AlterReplicaLogDirs,                   1,  2, 2,     serves(1, 2);
    35, DescribeLogDirs,                       1,  5, 2,     serves(1, 5);
    36, SaslAuthenticate,                      0,  2, 2,     serves(0, 2);
    37, CreatePartitions,                      0,  3, 2,     serves(0, 3);
    38, CreateDelegationToken,                 1,  3, 2,     serves(1, 3);
    39, RenewDelegationToken,                  1,  2, 2,     serves(1, 2);
    40, ExpireDelegationToken,                 1,  2, 2,     serves(1, 2);
    41, DescribeDelegationToken,               1,  3, 2,     serves(1, 3);
    42, DeleteGroups,                          0,  3, 2,     serves(0, 3);
    43, ElectLeaders,                          0,  2, 2,     serves(0, 2);
    44, IncrementalAlterConfigs,               0,  1, 1,     serves(0, 1);
    45, AlterPartitionReassignments,           0,  1, 0,     serves(0, 1);
    46, ListPartitionReassignments,            0,  0, 0,     serves(0, 0);
    47, OffsetDelete,                          0,  0, NEVER, serves(0, 0);
    48, DescribeClientQuotas,                  0,  1, 1,     serves(0, 1);
    49, AlterClientQuotas,                     0,  1, 1,     serves(0, 1);
    50, DescribeUserScramCredentials,          0,  0, 0,     serves(0, 0);
    51, AlterUserScramCredentials,             0,  0, 0,     serves(0, 0);
    52, Vote,                                  0,  2, 0,     left_out(CONTROLLERS_ONLY);
    53, BeginQuorumEpoch,                      0,  1, 1,     left_out(CONTROLLERS_ONLY);
    54, EndQuorumEpoch,                        0,  1, 1,     left_out(CONTROLLERS_ONLY);
    55, DescribeQuorum,                        0,  2, 0,     serves(0, 2);
    56, AlterPartition,                        2,  3, 0,     left_out(CONTROLLERS_ONLY);
    57, UpdateFeatures,                        0,  2, 0,     serves(0, 2);
    58, Envelope,                              0,  0, 0,     left_out(CONTROLLERS_ONLY);
    59, FetchSnapshot,                         0,  1, 0,     left_out(CONTROLLERS_ONLY);
    60, DescribeCluster,                       0,  2, 0,     serves(0, 2);
    61, DescribeProducers,                     0,  0, 0,     serves(0, 0);
    62, BrokerRegistration,                    0,  4, 0,     left_out(CONTROLLERS_ONLY);
    63, BrokerHeartbeat,                       0,  2, 0,     left_out(CONTROLLERS_ONLY);
    64, UnregisterBroker,                      0,  0, 0,     serves(0, 0);
    65, DescribeTransactions,                  0,  0, 0,     serves(0, 0);
    66, ListTransactions,                      0,  2, 0,     serves(0, 2);
    67, AllocateProducerIds,                   0,  0, 0,     left_out(CONTROLLERS_ONLY);
    68, ConsumerGroupHeartbeat,                0,  1, 0,     serves(0, 1);
    69, ConsumerGroupDescribe,                 0,  1, 0,     serves(0, 1);
    70, ControllerRegistration,                0,  0, 0,     left_out(CONTROLLERS_ONLY);
    71, GetTelemetrySubscriptions,             0,  0, 0,     serves(0, 0);
    72, PushTelemetry,                         0,  0, 0,     serves(0, 0);
    73, AssignReplicasToDirs,                  0,  0, 0,     left_out(CONTROLLERS_ONLY);
    74, ListConfigResources,                   0,  1, 0,     serves(0, 1);
    75, DescribeTopicPartitions,               0,  0, 0,     serves(0, 0);
    76, ShareGroupHeartbeat,                   1,  1, 0,     serves(1, 1);
    77, ShareGroupDescribe,                    1,  1, 0,     serves(1, 1);
    78, ShareFetch,                            1,  2, 0,     serves(1, 2);
    79, ShareAcknowledge,                      1,  2, 0,     serves(1, 2);
    80, AddRaftVoter,                          0,  1, 0,     later(MANUAL_CONTROLLERS);
    81, RemoveRaftVoter,                       0,  0, 0,     later(MANUAL_CONTROLLERS);
    82, UpdateRaftVoter,                       0,  0, 0,     left_out(CONTROLLERS_ONLY);
    83, InitializeShareGroupState,             0,  0, 0,     left_out(BROKERS_ONLY);
    84, ReadShareGroupState,                   0,  0, 0,     left_out(BROKERS_ONLY);
    85, WriteShareGroupState,                  0,  1, 0,     left_out(BROKERS_ONLY);
    86, DeleteShareGroupState,                 0,  0, 0,     left_out(BROKERS_ONLY);
    87, ReadShareGroupStateSummary,            0,  1, 0,     left_out(BROKERS_ONLY);
    88, StreamsGroupHeartbeat,                 0,  1, 0,     serves(0, 1);
    89, StreamsGroupDescribe,                  0,  1, 0,     serves(0, 1);
    90, DescribeShareGroupOffsets,             0,  1, 0,     serves(0, 1);
    91, AlterShareGroupOffsets,                0,  0, 0,     serves(0, 0);
    92, DeleteShareGroupOffsets,               0,  0, 0,     serves(0, 0);
    93, StreamsGroupTopologyDescriptionUpdate, 0,  0, 0,     serves(0, 0);
    94, UnregisterController,                  0,  0, 0,     later(MANUAL_CONTROLLERS);
}
