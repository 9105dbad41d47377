//! The path of a request to its handler in `api`, and helpers that many handlers share.
//!
//! | module | job |
//! |---|---|
//! | `dispatch` | finds the handler |
//! | `answer` | decodes the request, checks the client's permissions, and encodes the response |
//! | `context` | what a handler gets besides the request |
//! | `response`, `error` | a response in progress; the errors that end a connection |
//! | `traffic` | counts produce and fetch requests for the metrics |
//! | `current_leaders`, `endpoints` | name the leader of a partition, and the addresses of brokers, to clients |
//! | `distinct`, `text`, `hosts` | merge items with the same key; convert Kafka's strings; resolve host names |
//! | `producer_errors`, `consumer_errors`, `shares`, `tokens`, `status` | the parts that several APIs have in common |

pub(crate) mod answer;
pub(crate) mod consumer_errors;
pub(crate) mod context;
pub(crate) mod current_leaders;
pub(crate) mod dispatch;
pub(crate) mod distinct;
pub(crate) mod endpoints;
pub(crate) mod error;
pub(crate) mod hosts;
pub(crate) mod producer_errors;
pub(crate) mod response;
pub(crate) mod shares;
pub(crate) mod status;
pub(crate) mod text;
pub(crate) mod tokens;
pub(crate) mod traffic;
