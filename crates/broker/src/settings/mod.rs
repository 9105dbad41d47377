//! Settings that change while the broker runs. They are stored in the cluster image, and each broker applies them from
//! there.

mod alter;
mod bounds;
mod certificates;
mod compaction;
mod drained;
mod log_levels;
mod loggers;
mod resource;
pub(crate) mod resource_type;

pub(crate) use alter::{ConfigChange, Operation};
pub use loggers::{Loggers, ROOT};
