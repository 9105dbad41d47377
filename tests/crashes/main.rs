//! The real binary is stopped and killed under load.
//!
//! Tests with a cluster run one at a time (`support::alone`). Three brokers and their clients use a whole small machine. With
//! two clusters, brokers would wait longer for a CPU than for a new leader, and the tests would only measure that.

mod catching_up;
mod cluster;
mod connect;
mod debezium;
mod moves;
mod partitions;
mod queue;
mod rejoining;
mod transfers;
mod under_load;
mod upgrade;
