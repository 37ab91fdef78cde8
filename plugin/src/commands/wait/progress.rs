//! Decides from an object's report whether `wait` is done, continues or fails.

use gateway_shared::reports::findings::{self, Definition};
use gateway_shared::reports::question::Question;
use gateway_shared::reports::report::{Finding, Layer, LayerName, Report, Severity};
use gateway_shared::reports::status::{State, state_of};

use crate::args::output::FailOn;
use crate::args::wait::Goal;

/// An object to wait for.
pub(super) struct Target {
    pub(super) question: Question,
    /// Its generation in the cluster.
    pub(super) generation: Option<i64>,
    /// Whether it is a Secret, Service or the like that is among the files, rather than named by the user. It may have
    /// nothing to do with any Gateway.
    pub(super) is_incidental: bool,
}

impl Target {
    /// The layers of its `report` that have to pass for `goal`.
    pub(super) fn layers<'r>(&self, report: &'r Report, goal: Goal) -> &'r [Layer] {
        let last = match goal {
            Goal::Accepted => LayerName::Attachment,
            Goal::Programmed => LayerName::Snapshot,
            Goal::Acked => LayerName::Delivery,
            // Traffic is judged at the Routes.
            Goal::Serving if self.is_incidental => LayerName::Delivery,
            Goal::Serving => LayerName::Warming,
        };
        report.layers.split(|layer| layer.name > last).next().unwrap_or_default()
    }
}

/// The progress of one object.
#[derive(Clone, Debug)]
pub(super) enum Progress {
    /// It has reached the goal.
    There,
    /// Pending in this layer, for this reason.
    Coming(LayerName, String),
    /// Broken until the user changes something.
    Wrong,
}

/// Equal if the object has made no progress. Ages in the reason are ignored.
impl PartialEq for Progress {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Coming(here, why), Self::Coming(there, so)) => {
                here == there && without_ages(why) == without_ages(so)
            }
            (Self::There, Self::There) | (Self::Wrong, Self::Wrong) => true,
            _ => false,
        }
    }
}

/// The words of a text without ages such as `14 s`, which grow while nothing else happens.
fn without_ages(text: &str) -> Vec<&str> {
    const UNITS: [&str; 4] = ["s", "min", "h", "d"];
    let words: Vec<&str> = text.split([' ', ',', ':', ';']).collect();
    let is_age = |index: usize| words.get(index + 1).is_some_and(|next| UNITS.contains(next));
    words.iter().enumerate().filter(|(index, _)| !is_age(*index)).map(|(_, word)| *word).collect()
}

/// Derives the progress of `target` from its `report`.
pub(super) fn standing(report: &Report, target: &Target, goal: Goal, fail_on: FailOn) -> Progress {
    let layers = target.layers(report, goal);
    let find = |definition: Definition| {
        let mut all = layers.iter().flat_map(|layer| layer.findings.iter().map(move |finding| (layer, finding)));
        all.find(|(_, finding)| finding.code == definition.code())
    };
    // The agent may not watch its namespace.
    if target.is_incidental && find(findings::NO_SUCH_OBJECT).is_some() {
        return Progress::There;
    }
    if let (Some(wanted), seen) = (target.generation, report.object.generation)
        && seen.is_none_or(|seen| seen < wanted)
    {
        return Progress::Coming(LayerName::Attachment, format!("the agent hasn't seen generation {wanted} yet"));
    }
    let coming = |layer: &Layer| Progress::Coming(layer.name, layer.reason().to_owned());
    match state_of(layers, true) {
        // No proxy will get a policy that has no target.
        _ if find(findings::ATTACHED_TO_NOTHING).is_some() => Progress::Wrong,
        (State::Broken | State::Foreign, Some(layer)) => {
            // What follows an unknown layer may be about the configuration from before the change.
            let before = layers.split(|it| it.name == layer.name).next().unwrap_or_default();
            match state_of(before, true) {
                (State::Unknown, Some(unknown)) if unknown.name == LayerName::Delivery && !passes(layer) => {
                    coming(unknown)
                }
                _ if passes(layer) => coming(layer),
                _ => Progress::Wrong,
            }
        }
        // A backend that no rule sends requests to has nothing to deliver.
        (State::Unknown, Some(layer)) if target.is_incidental && layer.name == LayerName::Snapshot => Progress::There,
        (State::Unknown, Some(layer)) => coming(layer),
        (State::Warning, _) => match find(findings::REJECTED).or_else(|| find(findings::FILE_BROKEN)) {
            // The previous configuration serves, until the agent has quarantined what the proxies reject.
            Some((layer, _)) if layer.name == LayerName::Delivery => coming(layer),
            // The last edit of something that it uses is ignored.
            Some(_) => Progress::Wrong,
            None if fail_on == FailOn::Warning => without_warnings(layers),
            None => Progress::There,
        },
        _ => Progress::There,
    }
}

/// The progress of an object that has to be free of warnings.
fn without_warnings(layers: &[Layer]) -> Progress {
    let mut progress = Progress::There;
    for layer in layers.iter().rev() {
        for Finding { code, cause, .. } in layer.findings.iter().filter(|it| it.severity == Severity::Warning) {
            if !findings::passes(code) && *code != findings::STATUS_STALE.code() {
                return Progress::Wrong;
            }
            progress = Progress::Coming(layer.name, cause.clone());
        }
    }
    progress
}

/// Whether all errors in this layer may be transient.
fn passes(layer: &Layer) -> bool {
    let mut errors = layer.findings.iter().filter(|finding| finding.severity == Severity::Error);
    errors.all(|finding| findings::passes(&finding.code))
}

#[cfg(test)]
pub(super) mod tests {
    use gateway_shared::reports::question::Kind;
    use gateway_shared::reports::report::{Subject, Verdict};

    use super::*;

    pub(in crate::commands::wait) fn report(generation: i64, layers: Vec<Layer>) -> Report {
        let object = Subject {
            kind: "HTTPRoute".to_owned(),
            namespace: "shop".to_owned(),
            name: "checkout".to_owned(),
            generation: Some(generation),
            origin: None,
        };
        Report::new(object, layers, false)
    }

    /// A report in which only the layer `name` has a finding.
    fn with(name: LayerName, definition: Definition, severity: Severity) -> Report {
        let finding = Finding { severity, ..definition.found(report(1, Vec::new()).object, "so it is") };
        let verdict = if severity == Severity::Error { Verdict::No } else { Verdict::Yes };
        let special = Layer { verdict, ..Layer::no(name, "so it is", vec![finding]) };
        report(1, LayerName::ALL.map(|it| if it == name { special.clone() } else { Layer::yes(it, "") }).into())
    }

    fn target(kind: &str, generation: Option<i64>) -> Target {
        let kind = Kind::parse(kind).unwrap();
        let question = Question { kind, key: kind.key("shop", "checkout"), all: false };
        Target { question, generation, is_incidental: false }
    }

    #[test]
    fn an_older_generation_is_not_what_is_waited_for() {
        let served = report(6, LayerName::ALL.map(|name| Layer::yes(name, "")).into());
        let of = |generation| standing(&served, &target("httproute", Some(generation)), Goal::Acked, FailOn::Error);
        assert_eq!(of(6), Progress::There);
        assert!(matches!(of(7), Progress::Coming(_, why) if why == "the agent hasn't seen generation 7 yet"));
    }

    #[test]
    fn what_passes_is_waited_for_and_what_does_not_ends_it_for_every_kind() {
        for kind in ["httproute", "securitypolicy", "gatewayclass", "secret"] {
            let of = |definition, goal| {
                standing(
                    &with(LayerName::Delivery, definition, Severity::Error),
                    &target(kind, None),
                    goal,
                    FailOn::Error,
                )
            };
            let passing = of(findings::NO_PROXY, Goal::Acked);
            assert!(matches!(passing, Progress::Coming(LayerName::Delivery, why) if why == "so it is"));
            assert_eq!(of(findings::REJECTED, Goal::Acked), Progress::Wrong);
            assert_eq!(of(findings::REJECTED, Goal::Programmed), Progress::There);
        }
    }

    #[test]
    fn a_warning_passes_unless_the_change_is_not_served_or_the_flag_forbids_it() {
        let of = |name, definition| {
            let report = with(name, definition, Severity::Warning);
            [FailOn::Error, FailOn::Warning].map(|it| standing(&report, &target("gateway", None), Goal::Serving, it))
        };
        let coming = |name| Progress::Coming(name, "so it is".to_owned());
        let (traffic, delivery) = (LayerName::Warming, LayerName::Delivery);
        assert_eq!(of(traffic, findings::NO_ADDRESS), [Progress::There, coming(traffic)]);
        assert_eq!(of(traffic, findings::ROUTES_FAIL), [Progress::There, Progress::Wrong]);
        assert_eq!(of(delivery, findings::REJECTED), [coming(delivery), coming(delivery)]);
        assert_eq!(of(LayerName::Attachment, findings::ATTACHED_TO_NOTHING), [Progress::Wrong, Progress::Wrong]);
    }

    #[test]
    fn a_count_that_moves_is_told_and_an_age_is_not() {
        let coming = |why: &str| Progress::Coming(LayerName::Delivery, why.to_owned());
        assert_ne!(coming("1 of 3 proxies have the latest"), coming("2 of 3 proxies have the latest"));
        assert_eq!(coming("not ready for 40 s, as before"), coming("not ready for 41 s, as before"));
        assert_ne!(coming("not ready"), Progress::Coming(LayerName::Warming, "not ready".to_owned()));
    }
}
