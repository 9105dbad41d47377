//! Changes the settings of topics, groups and brokers while the cluster runs.
//!
//! The settings are stored in the cluster image, and each broker applies them from there. The crate `config` defines them.
//!
//! | module | job |
//! |---|---|
//! | `service` | the state that all modules share |
//! | `alter`, `resource`, `resource_type` | checks the requested changes, and sends them to the controller; their resources |
//! | `bounds`, `certificates`, `compaction`, `drained`, `queue_topics` | checks of particular settings |
//! | `log_levels`, `loggers` | log levels, which are not stored |
//! | `audit` | writes changes to the audit log |

mod alter;
mod audit;
mod bounds;
mod certificates;
mod compaction;
mod drained;
mod log_levels;
mod loggers;
mod queue_topics;
mod resource;
pub mod resource_type;
mod service;

pub use alter::{ConfigChange, Operation, require_dead_letter_topic};
pub use loggers::{Loggers, ROOT_LOGGER};
pub use service::SettingsService;
