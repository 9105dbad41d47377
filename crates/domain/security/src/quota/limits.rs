//! All quotas of a cluster, indexed for per-request lookup.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::{Named, QuotaEntity, QuotaKind};

/// The quota that applies to a client.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Limit {
    /// The amount per second.
    pub rate: f64,
    /// The clients that share the quota.
    pub holder: Holder,
}

/// The clients that share one quota.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Holder {
    /// All clients of the same user.
    User,
    /// All clients with the same client id.
    ClientId,
    /// All clients of the same user with the same client id.
    Both,
}

/// All quotas of a cluster.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Limits {
    by_client: BTreeMap<QuotaKind, ByClient>,
    by_address: BTreeMap<IpAddr, f64>,
    any_address: Option<f64>,
}

/// The quotas of one kind.
#[derive(Clone, PartialEq, Debug, Default)]
struct ByClient {
    users: BTreeMap<String, OfUser>,
    /// The default quotas for users without their own.
    any_user: OfUser,
    /// The quotas for a client id alone, without a user.
    without_user: ClientIds,
}

/// The quotas of one user.
#[derive(Clone, PartialEq, Debug, Default)]
struct OfUser {
    client_ids: ClientIds,
    /// The quota for all of the user's clients together.
    all: Option<f64>,
}

/// Quotas by client id.
#[derive(Clone, PartialEq, Debug, Default)]
struct ClientIds {
    ids: BTreeMap<String, f64>,
    /// The default quota for client ids without their own.
    any: Option<f64>,
}

impl Limits {
    /// Indexes quotas. Quota types unknown to this version are skipped.
    pub fn new<'a>(quotas: impl IntoIterator<Item = (&'a QuotaEntity, &'a BTreeMap<String, f64>)>) -> Self {
        let mut limits = Limits::default();
        for (entity, rates) in quotas {
            for (name, rate) in rates {
                if let Some(kind) = QuotaKind::from_name(name) {
                    limits.insert(entity, kind, *rate);
                }
            }
        }
        limits
    }

    fn insert(&mut self, entity: &QuotaEntity, kind: QuotaKind, rate: f64) {
        match &entity.ip {
            Some(Named::Default) => self.any_address = Some(rate),
            Some(Named::One(address)) => {
                if let Ok(address) = address.parse::<IpAddr>() {
                    self.by_address.insert(address.to_canonical(), rate);
                }
            }
            None => {
                let quotas = self.by_client.entry(kind).or_default();
                let of_user = match &entity.user {
                    Some(Named::One(user)) => quotas.users.entry(user.clone()).or_default(),
                    Some(Named::Default) => &mut quotas.any_user,
                    None => return quotas.without_user.insert(entity.client_id.as_ref(), rate),
                };
                match &entity.client_id {
                    None => of_user.all = Some(rate),
                    client_id => of_user.client_ids.insert(client_id.as_ref(), rate),
                }
            }
        }
    }

    /// Returns true if there are no quotas at all.
    pub fn is_empty(&self) -> bool {
        self.by_client.is_empty() && self.by_address.is_empty() && self.any_address.is_none()
    }

    /// Returns the quota for a client. As in Kafka, the most specific one wins, and a user quota takes precedence over
    /// a client id quota. Does not allocate.
    pub fn of_client(&self, kind: QuotaKind, user: &str, client_id: &str) -> Option<Limit> {
        let quotas = self.by_client.get(&kind)?;
        let of_user = |quotas: &OfUser| {
            let both = quotas.client_ids.of(client_id).map(|rate| Limit { rate, holder: Holder::Both });
            both.or(quotas.all.map(|rate| Limit { rate, holder: Holder::User }))
        };
        let exact = quotas.users.get(user).and_then(of_user);
        exact
            .or_else(|| of_user(&quotas.any_user))
            .or_else(|| quotas.without_user.of(client_id).map(|rate| Limit { rate, holder: Holder::ClientId }))
    }

    /// Returns the connection rate limit for an IP address, in new connections per second.
    pub fn of_address(&self, address: IpAddr) -> Option<f64> {
        self.by_address.get(&address.to_canonical()).copied().or(self.any_address)
    }
}

impl ClientIds {
    fn insert(&mut self, client_id: Option<&Named>, rate: f64) {
        match client_id {
            Some(Named::One(id)) => drop(self.ids.insert(id.clone(), rate)),
            _ => self.any = Some(rate),
        }
    }

    fn of(&self, client_id: &str) -> Option<f64> {
        self.ids.get(client_id).copied().or(self.any)
    }
}
