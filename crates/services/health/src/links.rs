//! Reports network faults between running brokers.

use std::collections::BTreeMap;

use model::BrokerId;
use node::Problem;
use peer::{LinkFault, Peers};

use crate::cluster::Description;
use crate::service::Health;

impl Health {
    /// Returns a problem for each faulty link of this broker, by the id of the broker at its other end.
    pub(crate) fn link_problems(&self) -> BTreeMap<i32, Problem> {
        let faults = self.links.peers().map(Peers::link_faults).unwrap_or_default();
        faults.into_iter().map(|(other, fault)| (other.0, describe(self.id(), other, fault))).collect()
    }
}

fn describe(me: BrokerId, other: BrokerId, fault: LinkFault) -> Problem {
    let pair = format!("brokers {} and {}", me.min(other), me.max(other));
    match fault {
        LinkFault::Relayed { route, duration, reason } => {
            let time = match duration.as_secs() {
                seconds @ ..120 => format!("{seconds} s"),
                seconds => format!("{} min", seconds / 60),
            };
            let relays: Vec<String> = route.iter().map(|id| format!("broker {id}")).collect();
            Problem::limited(
                format!("{pair} can't reach each other, for {time} now ({reason})"),
                format!(
                    "repair the network between them; until then, their traffic goes through {}",
                    relays.join(" and ")
                ),
            )
        }
        LinkFault::LargePacketsLost => Problem::limited(
            format!("{pair} can't reach each other: small packets arrive, but large ones don't"),
            "check the MTU of both machines and of the network between them, and whether that network is overloaded",
        ),
        LinkFault::Unstable(breaks) => Problem::limited(
            format!("{pair} have lost their connection {breaks} times in the last minute"),
            "check the network between them for packet loss, and both machines for overload",
        ),
    }
}

/// Returns one problem for each faulty link, even if the brokers at both ends have reported it.
pub(crate) fn of_all(described: &BTreeMap<BrokerId, Description>) -> impl Iterator<Item = Problem> {
    let mut by_pair = BTreeMap::new();
    for (BrokerId(id), description) in described {
        for (other, problem) in &description.links {
            by_pair.entry((id.min(other), id.max(other))).or_insert(problem);
        }
    }
    by_pair.into_values().cloned()
}
