//! The layer that the web console, the schema registry and the records API share: authentication, limits and errors.

pub(crate) mod access;
pub(crate) mod bodies;
pub(crate) mod confluent;
pub(crate) mod context;
pub(crate) mod failure;
pub(crate) mod logins;
pub(crate) mod queues;
pub(crate) mod recent;
pub(crate) mod sessions;
pub(crate) mod site;
