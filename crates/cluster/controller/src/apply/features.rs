//! Applies the command that sets feature levels. Every replica must get the same result, using only the image and the
//! command.

use std::collections::BTreeMap;

use model::ErrorCode;

use super::{Outcome, Rejection};
use crate::command::SetFeatures;
use crate::features::{FinalizedFeatures, METADATA_VERSION};
use crate::image::Draft;

/// Sets feature levels. Levels of unknown features are stored like any other. The proposer has checked that the brokers
/// support the levels.
pub(super) fn set(draft: &mut Draft, command: SetFeatures, index: u64) -> Result<Outcome, Rejection> {
    let merged = merge(draft.image().features(), &command.levels, index)?;
    let epoch = merged.epoch;
    draft.set_features(merged);
    Ok(Outcome::FeaturesSet { epoch })
}

/// Returns the old levels with `changes` applied. The epoch advances only if a level has changed.
pub(super) fn merge(
    old: &FinalizedFeatures,
    changes: &BTreeMap<String, i16>,
    index: u64,
) -> Result<FinalizedFeatures, Rejection> {
    let mut levels = old.levels.clone();
    for (name, level) in changes {
        let reject = |reason: &str| {
            let message = format!("Invalid update version {level} for feature {name}. {reason}");
            Err(Rejection::new(ErrorCode::InvalidRequest, message))
        };
        match *level {
            ..0 => return reject("A negative feature level can't be set."),
            0 if name == METADATA_VERSION => return reject("It can't be disabled."),
            0 => drop(levels.remove(name)),
            _ => drop(levels.insert(name.clone(), *level)),
        }
    }
    let epoch = if levels == old.levels { old.epoch } else { index };
    Ok(FinalizedFeatures { levels, epoch })
}
