//! Reading, searching, showing and editing the records of a topic.
//!
//! | module | job |
//! |---|---|
//! | `reader` | the only way in which pages fetch records |
//! | `query`, `scan` | the parameters of a search, and its progress through the partitions |
//! | `filter`, `condition` | search terms, and conditions on JSON fields |
//! | `row`, `content`, `reading` | a record, and its bytes as text, JSON, hex or a number |
//! | `summary` | the part of a record that a list shows: chosen fields, and the match of a search |
//! | `draft` | a record in a form |

mod condition;
pub(crate) mod content;
pub(crate) mod draft;
pub(crate) mod filter;
pub(crate) mod query;
pub(crate) mod reader;
pub(crate) mod reading;
pub(crate) mod row;
pub(crate) mod scan;
pub(crate) mod summary;
