//! A small native Kafka client for the command line, the console, mirrors and tests.
//!
//! It is not a library for applications: they can use any Kafka client. Everything is bounded: the number of
//! connections, requests in flight, buffered bytes, fetched bytes, and the time of each operation. Transient errors,
//! such as a restart or a change of leaders, are retried within that time.
//!
//! ```no_run
//! use std::collections::BTreeMap;
//! use client::{Client, Options, Producer, ProducerOptions, Reader, ReaderOptions, Record};
//!
//! # async fn example() -> Result<(), client::ClientError> {
//! let client = Client::new(vec!["localhost:9092".parse().expect("an address")], Options::default());
//! let topic = client.topic_or_create("greetings").await?;
//!
//! let mut producer = Producer::start(client.clone(), topic.clone(), ProducerOptions::default()).await?;
//! producer.send(Record { value: Some(b"hello"), ..Record::default() }).await?;
//! producer.flush().await?;
//!
//! let mut reader = Reader::new(client, topic, BTreeMap::from([(0, 0)]), ReaderOptions::default());
//! for fetched in reader.next().await? {
//!     fetched.for_each(|record| {
//!         println!("{}: {:?}", record.offset, record.value);
//!         Ok::<(), client::ClientError>(())
//!     })?;
//! }
//! # Ok(())
//! # }
//! ```
//!
//! | module | job |
//! |---|---|
//! | `error`, `options` | errors and options |
//! | `connection`, `versions` | one connection: requests in order, in versions that both sides know |
//! | `tls`, `login` | TLS, and the login by SASL |
//! | `client`, `retry` | the connections to all brokers, and retries |
//! | `controller` | requests that Kafka with ZooKeeper accepts only at its controller |
//! | `cluster`, `quorums` | the brokers, and the Raft groups |
//! | `problems`, `features` | the problems of brokers, and the features of the cluster |
//! | `broker_status` | one broker's client connections, backup and tiered storage |
//! | `topics`, `partitions`, `offsets` | topics, their partitions, and offsets |
//! | `fetch_once`, `outcomes` | reading the existing records without waiting, and the outcomes of their transactions |
//! | `log_dirs`, `transactions` | data directories, and open transactions |
//! | `losses` | partitions that have lost all of their replicas |
//! | `settings` | settings of topics, brokers and groups |
//! | `groups`, `committed` | consumer groups, and the offsets of many at once |
//! | `users`, `acls`, `permissions` | users, and what they may do |
//! | `producer` | sending records in batches |
//! | `append` | writing one batch, and its offset |
//! | `reader`, `readers` | fetching records from one topic, or from several |
//! | `session` | fetching raw batches of many partitions, for mirrors |
//! | `mirrors`, `management` | Tidelog's requests about mirrors and AMQP |
//! | `member` | membership in a consumer group |
//! | `queues`, `share` | share groups, and membership in one |

mod acls;
mod append;
mod broker_status;
mod client;
mod cluster;
mod committed;
mod connection;
mod controller;
mod error;
mod features;
mod fetch_once;
mod groups;
mod log_dirs;
mod login;
mod losses;
mod management;
mod member;
mod mirrors;
mod offsets;
mod options;
mod outcomes;
mod partitions;
mod permissions;
mod problems;
mod producer;
mod queue_connection;
mod queue_session;
mod queues;
mod quorums;
mod reader;
mod readers;
mod retry;
mod session;
mod settings;
mod share;
mod tls;
mod topics;
mod transactions;
mod users;
mod versions;

pub use broker_status::{BackupStatus, ClientConnection, Connections, StorageStatus};
pub use client::Client;
pub use cluster::{Cluster, ClusterBroker, FinalizedFeature};
pub use committed::GroupCommits;
pub use error::{ClientError, NoConnection, os_error_message};
pub use features::FeatureUpgrade;
pub use groups::{Committed, Group, GroupListing, GroupMember, TopicPartition};
pub use log_dirs::LogDir;
pub use login::{Login, TokenSource};
pub use management::{ManagementRequest, ManagementResponse, NO_AMQP, SQS_METHOD};
pub use member::{Member, MemberOptions};
pub use offsets::OffsetAt;
pub use options::Options;
pub use outcomes::Outcome;
pub use problems::BrokerProblem;
pub use producer::{Acks, OnWritten, Producer, ProducerOptions, Record, Written};
pub use queue_connection::QueueConnection;
pub use queues::{ShareFigures, ShareLock, SharePartition};
pub use quorums::{Quorum, QuorumMember};
pub use reader::{Fetched, Reader, ReaderOptions};
pub use readers::Readers;
pub use record::partition_for_key;
pub use session::{FetchSession, Position, RawFetched, SessionKey};
pub use settings::{Resource, Setting, SettingChange, SettingSource};
pub use share::ShareMember;
pub use tls::Tls;
pub use topics::{Catalog, NewTopic, Partition, Topic, nearest};
pub use transactions::Transaction;
pub use users::User;
