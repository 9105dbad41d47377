//! The pages. Each module has the handlers of its URLs, which `router` lists. A page first gathers its data, which is
//! also the JSON response, and then renders it as HTML.

pub(crate) mod access;
pub(crate) mod amqp;
pub(crate) mod api;
pub(crate) mod clients;
pub(crate) mod cluster;
pub(crate) mod dead_letters;
pub(crate) mod download;
pub(crate) mod group;
pub(crate) mod groups;
pub(crate) mod login;
pub(crate) mod mirrors;
pub(crate) mod move_offsets;
pub(crate) mod new_queue;
pub(crate) mod new_user;
pub(crate) mod overview;
pub(crate) mod queue;
pub(crate) mod queue_actions;
mod queue_figures;
pub(crate) mod queues;
pub(crate) mod record;
pub(crate) mod records;
pub(crate) mod schema_actions;
pub(crate) mod send;
pub(crate) mod settings;
mod storage;
pub(crate) mod subject;
pub(crate) mod subjects;
pub(crate) mod topic;
pub(crate) mod topics;
pub(crate) mod transactions;
pub(crate) mod users;
