//! A connection to any of the message brokers.

use bytes::Bytes;

use super::amqp::{Amqp, QueueType};
use super::nats::Nats;
use super::redis::{List, Stream};
use super::share::Share;
use super::systems::System;
use crate::Failure;

/// A connection to one queue. It sends a request only after the response to the last one.
pub(super) enum Connection {
    Share(Box<Share>),
    Nats(Nats),
    Amqp(Amqp),
    Stream(Stream),
    List(List),
}

impl Connection {
    pub(super) async fn open(system: System, address: &str, queue: &str) -> Result<Self, Failure> {
        Ok(match system {
            System::Tidelog | System::TidelogRelaxed | System::Kafka => {
                Connection::Share(Box::new(Share::open(address, queue).await?))
            }
            System::Nats => Connection::Nats(Nats::open(address, queue).await?),
            System::TidelogAmqp | System::RabbitmqQuorum => {
                Connection::Amqp(Amqp::open(address, queue, QueueType::Quorum).await?)
            }
            System::RabbitmqClassic => Connection::Amqp(Amqp::open(address, queue, QueueType::Classic).await?),
            System::RedisStream => Connection::Stream(Stream::open(address, queue).await?),
            System::RedisList => Connection::List(List::open(address, queue).await?),
        })
    }

    pub(super) async fn create_queue(&mut self) -> Result<(), Failure> {
        match self {
            Connection::Share(share) => share.create_queue().await,
            Connection::Nats(nats) => nats.create_queue().await,
            Connection::Amqp(amqp) => amqp.create_queue().await,
            Connection::Stream(stream) => stream.create_queue().await,
            Connection::List(_) => Ok(()), // the first message creates it
        }
    }

    /// Sets the number of messages that an AMQP worker may hold.
    pub(super) fn with_prefetch(mut self, prefetch: u16) -> Self {
        if let Connection::Amqp(amqp) = &mut self {
            amqp.prefetch = prefetch;
        }
        self
    }

    /// Sends a message, and waits until the server has it.
    pub(super) async fn send(&mut self, message: &[u8]) -> Result<(), Failure> {
        match self {
            Connection::Share(share) => share.send(message).await,
            Connection::Nats(nats) => nats.send(message).await,
            Connection::Amqp(amqp) => amqp.send(message).await,
            Connection::Stream(stream) => stream.send(message).await,
            Connection::List(list) => list.send(message).await,
        }
    }

    /// Waits for a message, acknowledges it, and returns it. Except with AMQP, this also waits until the server has
    /// confirmed the acknowledgement.
    pub(super) async fn work(&mut self) -> Result<Bytes, Failure> {
        match self {
            Connection::Share(share) => share.work().await,
            Connection::Nats(nats) => nats.work().await,
            Connection::Amqp(amqp) => amqp.work().await,
            Connection::Stream(stream) => stream.work().await,
            Connection::List(list) => list.work().await,
        }
    }
}
