//! The layer that the web console, the schema registry and the records API share: authentication, limits and errors.
//!
//! A router calls [`admit`] for each request, and a handler takes a [`RequestContext`], whose Kafka client acts as the
//! authenticated user. This crate has no routes and no listener, and knows none of the front ends that use it.
//!
//! | module | job |
//! |---|---|
//! | `guard` | the checks of every request, and the headers of every response |
//! | `access` | the accepted host names, and whether passwords can be sent safely |
//! | `site`, `context` | the state of all requests, and of one request |
//! | `logins`, `sessions` | verifying passwords at the cluster; the users who are logged in |
//! | `bodies` | reading request bodies within limits of time and memory |
//! | `failure`, [`confluent`] | errors with their status codes; Confluent's format for them |
//! | `recent` | lookups that are cached for a second |
//! | `queues` | keeps readers away from queues |

mod access;
mod bodies;
pub mod confluent;
mod context;
mod cors;
mod failure;
mod guard;
mod logins;
mod queues;
mod recent;
mod sessions;
mod site;

pub use access::{Access, ClusterCa, host, host_name, is_this_machine};
pub use bodies::{Bodies, Content, is_gzip};
pub use context::{HttpResult, ReadRetryTimeout, RequestContext, accepts, cookie_name, session_key, wants_json};
pub use cors::AllowedOrigin;
pub use failure::Failure;
pub use guard::{Endpoint, add_response_headers, admit};
pub use logins::{Credentials, PrepareLogin, is_wrong_password};
pub use queues::{queue_source, reject_queue};
pub use recent::Recent;
pub use sessions::{Session, SessionKey, Sessions, UserState, secret};
pub use site::{MetadataVersion, Site};
