//! Narrows several suspects down to one, by withholding half of them until proxies have replied to the rest.
//!
//! Other objects may keep changing meanwhile, so that every NACK has new suspects. The search stays with the objects
//! that it began with, and ends when proxies ACK without one of them and give the same NACK with it.

use gateway_agent_controller::translation::quarantine::{NackVerdict, Suspect, is_policy};

use super::suspects::Suspects;

/// How a step of the search ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StepEnd {
    Acked,
    TimedOut,
}

/// The state of a search.
#[derive(Debug, Default)]
pub(super) struct Bisection {
    /// The objects among which it searches.
    candidates: Vec<Suspect>,
    /// A stack of the groups that are withheld. The last group is tried next.
    withheld: Vec<Vec<Suspect>>,
    /// The object that the current step adds to a configuration that proxies ACKed, if it adds just one.
    on_trial: Option<Suspect>,
}

impl Bisection {
    pub(super) const fn is_running(&self) -> bool {
        !self.candidates.is_empty()
    }

    /// The verdict on a NACK of the current step.
    pub(super) fn on_nack(&mut self, suspects: Suspects) -> Option<NackVerdict> {
        let Suspects {
            mut unchanged,
            has_changed,
        } = suspects;
        unchanged.retain(|suspect| !self.withheld.iter().any(|group| contains(group, suspect)));
        if unchanged.is_empty() {
            return None;
        }

        let on_trial = self.on_trial.take();
        let is_alone = unchanged.len() == 1 && !has_changed;
        for suspect in &unchanged {
            let failed_trial = on_trial
                .as_ref()
                .is_some_and(|tried| is_same(tried, suspect) && tried.refusal == suspect.refusal);
            if is_alone || failed_trial {
                return Some(NackVerdict::Quarantine(Box::new(suspect.clone())));
            }
        }

        if unchanged.iter().any(|suspect| contains(&self.candidates, suspect)) {
            unchanged.retain(|suspect| contains(&self.candidates, suspect));
        } else {
            self.candidates.extend_from_slice(&unchanged);
        }
        let group = second_half(unchanged);
        self.withheld.push(group.clone());
        Some(NackVerdict::Withhold(group))
    }

    /// Goes on with the group that was withheld last. Without one, the search is over.
    pub(super) fn end_step(&mut self, end: StepEnd) -> Option<NackVerdict> {
        let Some(mut group) = self.withheld.pop() else {
            *self = Self::default();
            return None;
        };
        let is_trial = end == StepEnd::Acked && group.len() == 1;
        self.on_trial = if is_trial { group.pop() } else { None };
        Some(NackVerdict::Release)
    }
}

/// Whether both are the same version of one object.
fn is_same(one: &Suspect, other: &Suspect) -> bool {
    one.kind == other.kind && one.key == other.key && one.spec == other.spec
}

fn contains(group: &[Suspect], suspect: &Suspect) -> bool {
    group.iter().any(|member| is_same(member, suspect))
}

/// The half of the candidates to withhold until the others are ACKed. It excludes policies where possible, since their
/// targets would fail closed meanwhile.
fn second_half(mut suspects: Vec<Suspect>) -> Vec<Suspect> {
    // Policies first.
    suspects.sort_by_key(|suspect| !is_policy(suspect.kind));
    let policies = suspects.iter().filter(|suspect| is_policy(suspect.kind)).count();
    let is_mixed = policies > 0 && policies < suspects.len();
    let first_half = if is_mixed { policies } else { suspects.len() / 2 };
    suspects.split_off(first_half)
}

#[cfg(test)]
mod tests {
    use gateway_api::kinds::ObjectKind;
    use gateway_api::kubernetes::metadata::{AdmissionError, ObjectKey};
    use serde_json::Value;

    use super::*;

    fn routes(names: &[&str], error: &str) -> Vec<Suspect> {
        let route = |name: &&str| Suspect {
            ir_key: "shop/edge".into(),
            kind: ObjectKind::HttpRoute,
            key: ObjectKey::new("shop", name),
            spec: Value::Null,
            last_acked: None,
            refusal: AdmissionError {
                path: String::new(),
                message: error.to_owned(),
            },
        };
        names.iter().map(route).collect()
    }

    /// The suspects of a NACK, beside which another object has changed twice.
    fn in_burst(names: &[&str], error: &str) -> Suspects {
        Suspects {
            unchanged: routes(names, error),
            has_changed: true,
        }
    }

    #[test]
    fn bisection_stays_with_its_first_suspects_while_others_change() {
        let withhold = |names| Some(NackVerdict::Withhold(routes(names, "no")));
        let mut bisection = Bisection::default();
        assert_eq!(bisection.on_nack(in_burst(&["bad", "b"], "no")), withhold(&["b"]));
        assert_eq!(
            bisection.on_nack(in_burst(&["a", "bad", "c"], "no")),
            withhold(&["bad"])
        );
        assert_eq!(bisection.end_step(StepEnd::Acked), Some(NackVerdict::Release));
        assert_eq!(
            bisection.on_nack(in_burst(&["bad", "d"], "no")),
            Some(NackVerdict::Quarantine(Box::new(routes(&["bad"], "no").remove(0))))
        );
        assert_eq!(bisection.end_step(StepEnd::Acked), Some(NackVerdict::Release));
        assert_eq!(bisection.end_step(StepEnd::Acked), None);
        assert!(!bisection.is_running());
    }

    #[test]
    fn last_suspect_is_not_quarantined_without_an_ack_or_for_another_error() {
        for (end, error) in [(StepEnd::TimedOut, "no"), (StepEnd::Acked, "other")] {
            let mut bisection = Bisection::default();
            bisection.on_nack(in_burst(&["a"], "no"));
            bisection.end_step(end);
            assert_eq!(
                bisection.on_nack(in_burst(&["a", "b"], error)),
                Some(NackVerdict::Withhold(routes(&["a"], error)))
            );
        }
    }
}
