//! Reading, searching, showing and editing the records of a topic.
//!
//! | module | job |
//! |---|---|
//! | `reader` | the only way in which pages fetch records |
//! | `query`, `scan` | the parameters of a search, and its progress through the partitions |
//! | `filter`, `condition` | search terms, and conditions on JSON fields |
//! | `row`, `content` | a record, and its bytes as text, JSON or hex |
//! | `draft` | a record in a form |

mod condition;
pub(crate) mod content;
pub(crate) mod draft;
pub(crate) mod filter;
pub(crate) mod query;
pub(crate) mod reader;
pub(crate) mod row;
pub(crate) mod scan;
