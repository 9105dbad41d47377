//! Creates and deletes exchanges and bindings.

use std::sync::Arc;

use amqp_routing::{
    Attributes, Binding, Change, ChangeError, Definition, Destination, Exchange, ExchangeKind, Name, QueueDefinition,
    Table,
};
use push_queue::{Options, Order, QueueId};
use security::Operation;

use super::QueueClient;
use super::changes::Scope;
use super::error::ClientError;

/// An exchange and a destination that the client may bind to each other.
pub struct Bindable {
    source: Name,
    destination: Destination,
}

impl QueueClient {
    /// Looks an exchange up.
    pub fn find_exchange(&self, name: &Name) -> Result<Exchange, ClientError> {
        self.check_exchange(Operation::Describe, name)?;
        Ok(self.topology().exchange(name).cloned().ok_or_else(|| ChangeError::NoExchange(name.clone()))?)
    }

    /// Creates an exchange, unless its name is taken. With `is_delayed`, it gets a queue for delayed messages.
    pub async fn declare_exchange(&self, name: Name, exchange: Exchange, is_delayed: bool) -> Result<(), ClientError> {
        if self.topology().exchange(&name).is_some() {
            self.check_exchange(Operation::Describe, &name)?;
            return self.confirm_existing(Scope::Backup).await;
        }
        self.check_exchange(Operation::Create, &name)?;
        if exchange.has_own_routing() {
            self.check_has_leases()?;
        }
        if exchange.kind == ExchangeKind::ConsistentHash {
            self.check_has_policies()?;
        }
        if let Some(alternate) = &exchange.alternate {
            self.check_exchange(Operation::Read, &name)?;
            self.check_destination(&name.sibling(alternate.clone()))?;
        }
        let delay_queue = if is_delayed { Some(self.create_delay_queue(&name).await?) } else { None };
        let exchange = Arc::new(Exchange { delay_queue, ..exchange });
        self.apply(Change::Declare(Definition::Exchange(name, exchange)), None).await
    }

    /// Replaces the attributes of an exchange. Fails with a conflict if it has changed since it was looked up.
    pub async fn alter_exchange(&self, name: &Name, old: Exchange, attributes: Attributes) -> Result<(), ClientError> {
        self.check_exchange(Operation::AlterConfigs, name)?;
        let new = Exchange { attributes, ..old.clone() };
        let [old, new] = [old, new].map(|exchange| Definition::Exchange(name.clone(), Arc::new(exchange)));
        self.replace(old, new).await
    }

    /// Creates the queue in which the messages of a delayed exchange wait. They expire when they are due, and return to
    /// the exchange like dead letters.
    async fn create_delay_queue(&self, exchange: &Name) -> Result<QueueId, ClientError> {
        let name = exchange.sibling(format!("amq.delayed.{}", exchange.name));
        let queue = QueueDefinition {
            options: Options { order: Order::Expiry, has_dead_letters: true, ..Options::default() },
            dead_letter_exchange: Some(exchange.name.clone()),
            ..QueueDefinition::durable(name.clone())
        };
        self.create_on_topic(queue).await?;
        Ok(self.topology().queue(&name).ok_or(ChangeError::NoQueue)?.id)
    }

    /// Deletes an exchange with its bindings, if it exists. With `if_unused`, it must not be the source of a binding.
    pub async fn delete_exchange(&self, name: Name, if_unused: bool) -> Result<(), ClientError> {
        self.check_exchange(Operation::Delete, &name)?;
        let existing = self.topology().exchange(&name).cloned();
        if existing.as_ref().is_some_and(|exchange| exchange.delay_queue.is_some()) {
            self.wait_for_mutation_quota().await;
        }
        self.apply_if(existing.is_some(), Change::DeleteExchange { name, if_unused }).await
    }

    /// Checks that the client may bind a queue to an exchange.
    pub fn bindable_queue(&self, source: Name, queue: &Name) -> Result<Bindable, ClientError> {
        self.check_exchange(Operation::Read, &source)?;
        Ok(Bindable { source, destination: Destination::Queue(self.push_queue(queue, Operation::Write)?.id) })
    }

    /// Checks that the client may bind an exchange to another one.
    pub fn bindable_exchange(&self, source: Name, exchange: Name) -> Result<Bindable, ClientError> {
        self.check_exchange(Operation::Read, &source)?;
        self.check_destination(&exchange)?;
        Ok(Bindable { source, destination: Destination::Exchange(exchange) })
    }

    /// Creates a binding, unless it exists.
    pub async fn bind(&self, ends: Bindable, key: Arc<str>, arguments: &Table) -> Result<(), ClientError> {
        let binding = ends.binding(key, arguments);
        self.apply_if(!self.topology().has_binding(&binding), Change::Declare(Definition::Binding(binding))).await
    }

    /// Replaces the arguments of a binding in one step. Fails with a conflict if it no longer has the `old` ones.
    pub async fn rebind(&self, ends: Bindable, key: Arc<str>, old: &Table, new: &Table) -> Result<(), ClientError> {
        let old = ends.binding(key, old);
        let new = Binding { arguments: new.sorted(), ..old.clone() };
        self.replace(Definition::Binding(old), Definition::Binding(new)).await
    }

    /// Removes a binding, if it exists.
    pub async fn unbind(&self, ends: Bindable, key: Arc<str>, arguments: &Table) -> Result<(), ClientError> {
        let binding = ends.binding(key, arguments);
        self.apply_if(self.topology().has_binding(&binding), Change::Unbind(binding)).await
    }
}

impl Bindable {
    fn binding(self, key: Arc<str>, arguments: &Table) -> Binding {
        Binding { source: self.source, key, destination: self.destination, arguments: arguments.sorted() }
    }
}
