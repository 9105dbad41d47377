//! Decides from their identities whether two brokers may connect: they must have different node ids, and must not
//! belong to different clusters.

use crate::Identity;
use crate::handshake::greeting::{Introduction, Reason, Rejection};

/// Checks the introduction of a broker that has dialled this one.
pub(crate) fn check_introduction(me: &Identity, them: &Introduction) -> Result<(), Rejection> {
    let Introduction { identity, to, .. } = them;
    if identity.is_process(me) {
        return Err(Rejection { reason: Reason::Myself, words: "this is the broker's own address".to_owned() });
    }
    if let Some(to) = to.filter(|to| *to != me.broker) {
        let words =
            format!("the broker at {} has node id {}, not {to}; check the addresses of both", me.address, me.broker);
        return Err(misplaced(words));
    }
    check_cluster(me, identity).map_err(misplaced)?;
    if identity.broker == me.broker {
        return Err(in_use(me));
    }
    Ok(())
}

/// # Errors
/// If both brokers know their clusters and the clusters differ. The text is for both operators.
pub(crate) fn check_cluster(me: &Identity, them: &Identity) -> Result<(), String> {
    match (&me.cluster, &them.cluster) {
        (Some(mine), Some(theirs)) if mine != theirs => Err(format!(
            "broker {} at {} belongs to cluster {mine}, broker {} at {} to cluster {theirs}; \
             check the addresses, and which data directory each has",
            me.broker, me.address, them.broker, them.address
        )),
        _ => Ok(()),
    }
}

/// Returns the rejection of a second broker with the same node id.
pub(crate) fn in_use(by: &Identity) -> Rejection {
    let Identity { broker, address, directory, .. } = by;
    misplaced(format!(
        "node id {broker} is in use by the broker at {address} (data directory {directory}); give each broker its \
         own node id and data directory"
    ))
}

fn misplaced(words: String) -> Rejection {
    Rejection { reason: Reason::Misplaced, words }
}
