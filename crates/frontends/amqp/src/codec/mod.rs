//! The bytes of AMQP 0-9-1. Numbers are big-endian.
//!
//! | module | job |
//! |---|---|
//! | `frame` | splits the input into frames |
//! | `method` | decodes the methods of clients |
//! | `output` | encodes the methods and messages of the server |

mod frame;
mod method;
mod output;

pub(crate) use frame::{Frame, PROTOCOL_HEADER, Payload};
pub(crate) use method::{Bind, DeclareExchange, DeclareQueue, DefinitionMethod};
pub(crate) use method::{Consume, Method, MethodId, Publish, Tuning};
pub(crate) use output::{Output, Response};
