//! Judges the refusals that an observation discounts, by their paths in the access log.

use gateway_findings::words::list;

use super::observation::{DiscountedObservation, Observation, ObservedResult};
use crate::access_log::AccessLogRequest;
use crate::access_log::lost_paths::{RefusedPaths, refused_paths};

/// The observation, which passes only if the paths of its discounted requests never worked. `read_log` is called only if
/// there are such requests. It returns the logged requests of the observed object, or why they are unknown.
pub fn judge_discounted(
    observed: DiscountedObservation,
    read_log: impl FnOnce() -> Result<Vec<AccessLogRequest>, String>,
) -> Observation {
    let DiscountedObservation {
        mut observation,
        discounted,
    } = observed;
    if discounted.is_empty() || observation.result != ObservedResult::NoWorse {
        return observation;
    }

    let requests = read_log();
    let since = observation.after.from;
    let before = observation.change.as_ref().map_or(since, |change| change.at.min(since));
    for (status, rise) in discounted {
        let why_unknown = match requests
            .as_ref()
            .map(|requests| refused_paths(requests, status, before, since))
        {
            Ok(RefusedPaths::NotLost) => {
                observation
                    .notes
                    .push(format!("discounted, because their paths didn't work before: {rise}"));
                continue;
            }
            Ok(RefusedPaths::Lost(paths)) => {
                observation.result = ObservedResult::Worse;
                observation
                    .reasons
                    .push(format!("{rise}; {} worked before", list(paths, "and")));
                continue;
            }
            Ok(RefusedPaths::Unknown) => "the access log has too few of the paths".to_owned(),
            Err(reason) => reason.clone(),
        };
        if observation.result == ObservedResult::NoWorse {
            observation.result = ObservedResult::Incomplete;
        }
        observation.reasons.push(format!(
            "{rise}; unknown whether a scanner sent them, because {why_unknown}"
        ));
    }
    observation
}
