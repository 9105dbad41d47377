//! Quota types and quota entities, with Kafka's names.

use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

/// A resource that a quota limits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum QuotaKind {
    /// Bytes of produce requests per second.
    Produced,
    /// Bytes of fetched records per second.
    Fetched,
    /// CPU time, as a percentage of one core.
    ProcessorTime,
    /// Created and deleted partitions per second.
    Mutations,
    /// New connections per second from one IP address.
    Connections,
}

impl QuotaKind {
    /// All kinds.
    pub const ALL: [QuotaKind; 5] = [
        QuotaKind::Produced,
        QuotaKind::Fetched,
        QuotaKind::ProcessorTime,
        QuotaKind::Mutations,
        QuotaKind::Connections,
    ];

    /// Returns Kafka's name, which the cluster image stores.
    pub fn name(self) -> &'static str {
        match self {
            QuotaKind::Produced => "producer_byte_rate",
            QuotaKind::Fetched => "consumer_byte_rate",
            QuotaKind::ProcessorTime => "request_percentage",
            QuotaKind::Mutations => "controller_mutation_rate",
            QuotaKind::Connections => "connection_creation_rate",
        }
    }

    /// Returns the kind with this name.
    pub fn from_name(name: &str) -> Option<QuotaKind> {
        QuotaKind::ALL.into_iter().find(|kind| kind.name() == name)
    }

    /// Validates a new limit. Error messages match Kafka's.
    pub fn check(self, limit: f64) -> Result<(), InvalidQuota> {
        let is_whole = !matches!(self, QuotaKind::ProcessorTime | QuotaKind::Mutations);
        if !limit.is_finite() || limit <= 0.0 {
            return Err(InvalidQuota(format!("Quota {} must be greater than 0", self.name())));
        }
        if self == QuotaKind::Connections && limit > f64::from(i32::MAX) {
            return Err(InvalidQuota(format!("Proposed value for {} is too large for an INT.", self.name())));
        }
        if is_whole && limit > i64::MAX as f64 {
            return Err(InvalidQuota(format!("Proposed value for {} is too large for a LONG.", self.name())));
        }
        if is_whole && limit % 1.0 > 1e-6 {
            return Err(InvalidQuota(format!("{} cannot be a fractional value.", self.name())));
        }
        Ok(())
    }
}

/// The reason why a quota can't be set.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub struct InvalidQuota(pub String);

/// A specific name, or the default for all names without their own quota. Part of the cluster image format.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Named {
    /// The default entity.
    Default,
    /// The entity with this name.
    One(String),
}

/// The clients that a quota applies to. The field names are part of the cluster image format.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub struct QuotaEntity {
    /// The user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<Named>,
    /// The client id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_id: Option<Named>,
    /// The client's IP address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ip: Option<Named>,
}

/// Prints the parts, such as `user shop, client-id *`.
impl fmt::Display for QuotaEntity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, (kind, name)) in self.parts().enumerate() {
            let comma = if at == 0 { "" } else { ", " };
            let name = if let Named::One(name) = name { name } else { "*" };
            write!(f, "{comma}{kind} {name}")?;
        }
        Ok(())
    }
}

impl QuotaEntity {
    /// Kafka's names for the entity types.
    pub const TYPES: [&str; 3] = ["user", "client-id", "ip"];

    /// Returns the component for a Kafka entity type, or `None` if the type is unknown.
    pub fn part(&self, kind: &str) -> Option<&Option<Named>> {
        match kind {
            "user" => Some(&self.user),
            "client-id" => Some(&self.client_id),
            "ip" => Some(&self.ip),
            _ => None,
        }
    }

    /// Returns the components that are set, with their Kafka entity types.
    pub fn parts(&self) -> impl Iterator<Item = (&'static str, &Named)> {
        let parts = [&self.user, &self.client_id, &self.ip];
        QuotaEntity::TYPES.into_iter().zip(parts).filter_map(|(kind, part)| Some((kind, part.as_ref()?)))
    }

    /// Builds an entity from pairs of Kafka entity type and name. Error messages match Kafka's.
    pub fn from_parts(parts: impl IntoIterator<Item = (String, Named)>) -> Result<QuotaEntity, InvalidQuota> {
        let mut entity = QuotaEntity::default();
        for (kind, name) in parts {
            let part = match kind.as_str() {
                "user" => &mut entity.user,
                "client-id" => &mut entity.client_id,
                "ip" => &mut entity.ip,
                _ => return Err(InvalidQuota(format!("Unhandled client quota entity type: {kind}"))),
            };
            if name == Named::One(String::new()) {
                return Err(InvalidQuota(format!("Empty {kind} not supported")));
            }
            if part.replace(name).is_some() {
                return Err(InvalidQuota(format!("Invalid client quota entity, duplicate entity entry {kind}")));
            }
        }
        match &entity {
            QuotaEntity { user: None, client_id: None, ip: None } => {
                Err(InvalidQuota("Invalid empty client quota entity".to_owned()))
            }
            QuotaEntity { ip: Some(_), user, client_id } if user.is_some() || client_id.is_some() => {
                let reason = "Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId";
                Err(InvalidQuota(reason.to_owned()))
            }
            QuotaEntity { ip: Some(Named::One(ip)), .. } if ip.parse::<IpAddr>().is_err() => {
                Err(InvalidQuota(format!("{ip} is not a valid IP or resolvable host.")))
            }
            _ => Ok(entity),
        }
    }

    /// Returns true if this kind of quota can be set for the entity.
    pub fn has(&self, kind: QuotaKind) -> bool {
        self.ip.is_some() == (kind == QuotaKind::Connections)
    }
}
