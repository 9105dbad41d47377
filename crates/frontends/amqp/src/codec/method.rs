//! Decodes the methods that clients send.

use std::sync::Arc;

use amqp_routing::Table;
use model::Verdict;

use super::frame::Reader;
use crate::exception::{Code, Exception};

/// The class and the number of a method.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct MethodId(pub(crate) u16, pub(crate) u16);

impl MethodId {
    pub(crate) const CONNECTION_CLOSE: MethodId = MethodId(10, 50);
    pub(crate) const CHANNEL_CLOSE: MethodId = MethodId(20, 40);
    pub(crate) const PUBLISH: MethodId = MethodId(60, 40);
    pub(crate) const GET: MethodId = MethodId(60, 70);
}

/// A method of a client. It has no `Debug`, because a login contains a password.
pub(crate) enum Method {
    StartOk {
        properties: Table,
        mechanism: Arc<str>,
        response: Vec<u8>,
    },
    TuneOk(Tuning),
    Open {
        vhost: Arc<str>,
    },
    Close,
    CloseOk,
    UpdateSecret,
    ChannelOpen,
    ChannelFlow {
        is_active: bool,
    },
    ChannelClose,
    ChannelCloseOk,
    /// A method of AMQP 0-8 that PHP programs still call.
    AccessRequest,
    Definition {
        method: DefinitionMethod,
        no_wait: bool,
    },
    Qos {
        bytes: u32,
        count: u16,
        is_global: bool,
    },
    Consume(Consume),
    Cancel {
        tag: Arc<str>,
        no_wait: bool,
    },
    CancelOk,
    Publish(Publish),
    /// A `basic.publish` whose body was discarded.
    TooLarge {
        body_bytes: u64,
    },
    Get {
        queue: Arc<str>,
        no_ack: bool,
    },
    /// `basic.ack`, `basic.nack` or `basic.reject`.
    Settle {
        tag: u64,
        is_multiple: bool,
        verdict: Verdict,
    },
    Recover {
        requeue: bool,
        no_wait: bool,
    },
    ConfirmSelect {
        no_wait: bool,
    },
    TxSelect,
    TxCommit,
    TxRollback,
}

/// The limits of a connection. 0 means none.
#[derive(Clone, Copy)]
pub(crate) struct Tuning {
    pub(crate) channels: u16,
    pub(crate) frame_bytes: u32,
    pub(crate) heartbeat_seconds: u16,
}

/// A method for exchanges, queues or bindings.
pub(crate) enum DefinitionMethod {
    DeclareExchange(DeclareExchange),
    DeleteExchange { name: Arc<str>, if_unused: bool },
    DeclareQueue(DeclareQueue),
    PurgeQueue { name: Arc<str> },
    DeleteQueue { name: Arc<str>, if_unused: bool, if_empty: bool },
    Bind(Bind),
}

/// `exchange.declare`.
pub(crate) struct DeclareExchange {
    pub(crate) name: Arc<str>,
    pub(crate) kind: Arc<str>,
    pub(crate) is_passive: bool,
    pub(crate) is_durable: bool,
    pub(crate) is_auto_delete: bool,
    pub(crate) is_internal: bool,
    pub(crate) arguments: Table,
}

/// `queue.declare`.
pub(crate) struct DeclareQueue {
    pub(crate) name: Arc<str>,
    pub(crate) is_passive: bool,
    pub(crate) is_durable: bool,
    pub(crate) is_exclusive: bool,
    pub(crate) is_auto_delete: bool,
    pub(crate) arguments: Table,
}

/// `bind` or `unbind`, of a queue or an exchange.
pub(crate) struct Bind {
    pub(crate) destination: Arc<str>,
    pub(crate) source: Arc<str>,
    pub(crate) key: Arc<str>,
    pub(crate) arguments: Table,
    pub(crate) is_to_queue: bool,
    pub(crate) is_removal: bool,
}

pub(crate) struct Consume {
    pub(crate) queue: Arc<str>,
    pub(crate) tag: Arc<str>,
    pub(crate) no_ack: bool,
    pub(crate) is_exclusive: bool,
    pub(crate) no_wait: bool,
    pub(crate) arguments: Table,
}

/// `basic.publish`. Later frames fill in the properties and the body.
pub(crate) struct Publish {
    pub(crate) exchange: Arc<str>,
    pub(crate) key: Arc<str>,
    pub(crate) is_mandatory: bool,
    pub(crate) is_immediate: bool,
    pub(crate) properties: Vec<u8>,
    pub(crate) body: Vec<u8>,
}

impl Publish {
    pub(crate) fn size_bytes(&self) -> usize {
        self.properties.len() + self.body.len()
    }
}

impl Method {
    /// Decodes the payload of a method frame.
    pub(crate) fn decode(payload: &[u8]) -> Result<(MethodId, Method), Exception> {
        let mut from = Reader(payload);
        let id = MethodId(from.u16()?, from.u16()?);
        if matches!(id, MethodId(40 | 50, _) | MethodId(60, 20 | 40 | 70)) {
            from.u16()?; // an obsolete access ticket
        }
        let method = match id {
            MethodId(10 | 20 | 30 | 85 | 90, _) => decode_control(id, &mut from)?,
            MethodId(40 | 50, _) => decode_definition(id, &mut from)?,
            _ => decode_basic(id, &mut from)?,
        };
        Ok((id, method))
    }
}

fn decode_control(id: MethodId, from: &mut Reader<'_>) -> Result<Method, Exception> {
    Ok(match id {
        MethodId(10, 11) => {
            Method::StartOk { properties: from.table()?, mechanism: from.text()?, response: from.long_bytes()?.into() }
        }
        MethodId(10, 31) => {
            Method::TuneOk(Tuning { channels: from.u16()?, frame_bytes: from.u32()?, heartbeat_seconds: from.u16()? })
        }
        MethodId(10, 40) => Method::Open { vhost: from.text()? },
        MethodId(10, 50) => Method::Close,
        MethodId(10, 51) => Method::CloseOk,
        MethodId(10, 70) => Method::UpdateSecret,
        MethodId(20, 10) => Method::ChannelOpen,
        MethodId(20, 20) => Method::ChannelFlow { is_active: from.flags()? == [true] },
        MethodId(20, 40) => Method::ChannelClose,
        MethodId(20, 41) => Method::ChannelCloseOk,
        MethodId(30, 10) => Method::AccessRequest,
        MethodId(85, 10) => Method::ConfirmSelect { no_wait: from.flags()? == [true] },
        MethodId(90, 10) => Method::TxSelect,
        MethodId(90, 20) => Method::TxCommit,
        MethodId(90, 30) => Method::TxRollback,
        _ => return Err(unknown(id)),
    })
}

fn decode_definition(id: MethodId, from: &mut Reader<'_>) -> Result<Method, Exception> {
    let name = from.text()?;
    let (method, no_wait) = match id {
        MethodId(40, 10) => {
            let kind = from.text()?;
            let [is_passive, is_durable, is_auto_delete, is_internal, no_wait] = from.flags()?;
            let arguments = from.table()?;
            let declare =
                DeclareExchange { name, kind, is_passive, is_durable, is_auto_delete, is_internal, arguments };
            (DefinitionMethod::DeclareExchange(declare), no_wait)
        }
        MethodId(40, 20) => {
            let [if_unused, no_wait] = from.flags()?;
            (DefinitionMethod::DeleteExchange { name, if_unused }, no_wait)
        }
        MethodId(50, 10) => {
            let [is_passive, is_durable, is_exclusive, is_auto_delete, no_wait] = from.flags()?;
            let arguments = from.table()?;
            let declare = DeclareQueue { name, is_passive, is_durable, is_exclusive, is_auto_delete, arguments };
            (DefinitionMethod::DeclareQueue(declare), no_wait)
        }
        MethodId(50, 30) => (DefinitionMethod::PurgeQueue { name }, from.flags()? == [true]),
        MethodId(50, 40) => {
            let [if_unused, if_empty, no_wait] = from.flags()?;
            (DefinitionMethod::DeleteQueue { name, if_unused, if_empty }, no_wait)
        }
        MethodId(40, 30 | 40) | MethodId(50, 20 | 50) => {
            let (source, key) = (from.text()?, from.text()?);
            let no_wait = id != MethodId(50, 50) && from.flags()? == [true]; // `queue.unbind` has no flags
            let (is_to_queue, is_removal) = (id.0 == 50, id.1 >= 40);
            let bind = Bind { destination: name, source, key, arguments: from.table()?, is_to_queue, is_removal };
            (DefinitionMethod::Bind(bind), no_wait)
        }
        _ => return Err(unknown(id)),
    };
    Ok(Method::Definition { method, no_wait })
}

fn decode_basic(id: MethodId, from: &mut Reader<'_>) -> Result<Method, Exception> {
    Ok(match id {
        MethodId(60, 10) => Method::Qos { bytes: from.u32()?, count: from.u16()?, is_global: from.flags()? == [true] },
        MethodId(60, 20) => {
            let (queue, tag) = (from.text()?, from.text()?);
            let [_no_local, no_ack, is_exclusive, no_wait] = from.flags()?; // RabbitMQ ignores `no-local` too
            Method::Consume(Consume { queue, tag, no_ack, is_exclusive, no_wait, arguments: from.table()? })
        }
        MethodId(60, 30) => Method::Cancel { tag: from.text()?, no_wait: from.flags()? == [true] },
        MethodId(60, 31) => Method::CancelOk,
        MethodId(60, 40) => {
            let (exchange, key, [is_mandatory, is_immediate]) = (from.text()?, from.text()?, from.flags()?);
            let (properties, body) = Default::default();
            Method::Publish(Publish { exchange, key, is_mandatory, is_immediate, properties, body })
        }
        MethodId(60, 70) => Method::Get { queue: from.text()?, no_ack: from.flags()? == [true] },
        MethodId(60, 80) => {
            Method::Settle { tag: from.u64()?, is_multiple: from.flags()? == [true], verdict: Verdict::Accept }
        }
        MethodId(60, 90) => {
            let (tag, [requeue]) = (from.u64()?, from.flags()?);
            Method::Settle {
                tag,
                is_multiple: false,
                verdict: if requeue { Verdict::Release } else { Verdict::Reject },
            }
        }
        MethodId(60, 100 | 110) => Method::Recover { requeue: from.flags()? == [true], no_wait: id.1 == 100 },
        MethodId(60, 120) => {
            let (tag, [is_multiple, requeue]) = (from.u64()?, from.flags()?);
            // Since RabbitMQ 4.3, only `basic.reject` reports a failed delivery.
            Method::Settle { tag, is_multiple, verdict: if requeue { Verdict::Return } else { Verdict::Reject } }
        }
        _ => return Err(unknown(id)),
    })
}

fn unknown(MethodId(class, method): MethodId) -> Exception {
    Code::CommandInvalid.because(format!("method {method} of class {class} is not one that a client may send"))
}
