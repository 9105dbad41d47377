//! Amazon's two protocols. Both are decoded to the members of the JSON protocol, so that each action exists once.
//!
//! | module | job |
//! |---|---|
//! | [`json`] | the JSON protocol |
//! | [`query`], `xml` | the requests of the query protocol, and its responses |
//! | `params` | reads the members of a request |

pub(crate) mod json;
mod params;
pub(crate) mod query;
pub(crate) mod xml;

pub(crate) use params::Params;

/// The members of a request or of a structure.
pub(crate) type Members = serde_json::Map<String, serde_json::Value>;

/// The maximum number of values in a request. Each takes far more memory than its text. A full batch has about 500.
const MAX_VALUES: usize = 5000;
