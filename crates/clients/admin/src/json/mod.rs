//! Records as JSON, one object per line. The reader accepts the writer's output, so records can be copied losslessly
//! from one topic to another.

mod object;
mod read;
mod write;

pub use object::{JsonFields, JsonObject};
pub use read::{InputRecord, JsonValues};
pub use write::{MessageJson, RecordJson};
