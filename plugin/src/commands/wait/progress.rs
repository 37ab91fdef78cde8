//! Decides from an object's report whether `wait` is done, continues or fails.

use gateway_findings::catalogue::{self as findings, FindingType};
use gateway_findings::query::ExplainQuery;
use gateway_findings::report::{Finding, Layer, LayerName, Report, Severity};
use gateway_findings::words::without_ages;
use gateway_reports::status::{ObjectState, state_of};

use crate::args::output::FailOn;
use crate::args::wait::Goal;

/// An object to wait for.
pub(super) struct WaitTarget {
    pub(super) question: ExplainQuery,
    /// Its generation in the cluster.
    pub(super) generation: Option<i64>,
    /// Whether it is a Secret, Service or the like that is among the files, rather than named by the user. It may have
    /// nothing to do with any Gateway.
    pub(super) is_incidental: bool,
}

impl WaitTarget {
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
        layers_before(&report.layers, |layer| layer.name > last)
    }
}

/// The layers before the first one that `is_end`.
fn layers_before(layers: &[Layer], is_end: impl Fn(&Layer) -> bool) -> &[Layer] {
    layers.split(is_end).next().unwrap_or_default()
}

/// The progress of one object.
#[derive(Clone, Debug)]
pub(super) enum WaitProgress {
    /// It has reached the goal.
    Reached,
    /// Pending in this layer, for this reason.
    Pending(LayerName, String),
    /// Broken until the user changes something.
    Failed,
}

/// Equal if the object has made no progress. Ages in the reason are ignored.
impl PartialEq for WaitProgress {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Pending(layer, why), Self::Pending(other_layer, other_why)) => {
                layer == other_layer && without_ages(why) == without_ages(other_why)
            }
            (Self::Reached, Self::Reached) | (Self::Failed, Self::Failed) => true,
            _ => false,
        }
    }
}

/// Derives the progress of `target` from its `report`.
pub(super) fn progress_of(report: &Report, target: &WaitTarget, goal: Goal, fail_on: FailOn) -> WaitProgress {
    let layers = target.layers(report, goal);

    // The agent may not watch its namespace.
    if target.is_incidental && layer_with_finding(layers, findings::NO_SUCH_OBJECT).is_some() {
        return WaitProgress::Reached;
    }
    if let Some(wanted) = target.generation
        && report.object.generation.is_none_or(|seen| seen < wanted)
    {
        let why = format!("the agent hasn't seen generation {wanted} yet");
        return WaitProgress::Pending(LayerName::Attachment, why);
    }
    // No proxy will get a policy that has no target.
    if layer_with_finding(layers, findings::ATTACHED_TO_NOTHING).is_some() {
        return WaitProgress::Failed;
    }

    match state_of(layers, true) {
        (ObjectState::Broken | ObjectState::Foreign, Some(broken)) => progress_when_broken(layers, broken),
        // A backend that no rule sends requests to has nothing to deliver.
        (ObjectState::Unknown, Some(layer)) if target.is_incidental && layer.name == LayerName::Snapshot => {
            WaitProgress::Reached
        }
        (ObjectState::Unknown, Some(layer)) => pending_in(layer),
        (ObjectState::Warning, _) => progress_with_warnings(layers, fail_on),
        _ => WaitProgress::Reached,
    }
}

/// The `progress` of an object that had reached its goal before an observation. `layers` are those that have to pass.
/// An error that may be transient has outlasted the wait, and recent successes don't make up for proxies that are down.
pub(super) fn progress_after_observation(layers: &[Layer], progress: &WaitProgress) -> WaitProgress {
    let proxy_codes = [findings::NOT_ENOUGH_PROXIES.code(), findings::PROXY_HANGS.code()];
    for finding in layers.iter().flat_map(|layer| &layer.findings) {
        if finding.severity == Severity::Error && proxy_codes.contains(&finding.code) {
            return WaitProgress::Failed;
        }
    }
    if let WaitProgress::Pending(pending, _) = progress
        && let (ObjectState::Broken, Some(broken)) = state_of(layers, true)
        && broken.name == *pending
    {
        return WaitProgress::Failed;
    }
    progress.clone()
}

/// Whether `report` is broken only because of what happened to recent requests, and waiting won't help.
pub(super) fn fails_only_by_requests(report: &Report) -> bool {
    report.first_broken().is_some_and(|layer| {
        let has_requests = layer.name == LayerName::Warming && !layer.stages.is_empty();
        let is_serving = layer.stages.iter().any(|stage| stage.passed > 0);
        has_requests && (is_serving || !errors_are_transient(layer))
    })
}

/// The first of `layers` that has a finding of the type `definition`.
fn layer_with_finding(layers: &[Layer], definition: FindingType) -> Option<&Layer> {
    layers
        .iter()
        .find(|layer| layer.findings.iter().any(|finding| finding.code == definition.code()))
}

fn pending_in(layer: &Layer) -> WaitProgress {
    WaitProgress::Pending(layer.name, layer.reason().to_owned())
}

/// The progress of an object whose first broken layer is `broken`.
fn progress_when_broken(layers: &[Layer], broken: &Layer) -> WaitProgress {
    if errors_are_transient(broken) {
        return pending_in(broken);
    }

    // While the delivery is unknown, the error may be about the configuration from before the change.
    let earlier_layers = layers_before(layers, |layer| layer.name == broken.name);
    match state_of(earlier_layers, true) {
        (ObjectState::Unknown, Some(unknown)) if unknown.name == LayerName::Delivery => pending_in(unknown),
        _ => WaitProgress::Failed,
    }
}

/// The progress of an object that has warnings and no error.
fn progress_with_warnings(layers: &[Layer], fail_on: FailOn) -> WaitProgress {
    let with_unserved_change =
        layer_with_finding(layers, findings::REJECTED).or_else(|| layer_with_finding(layers, findings::FILE_BROKEN));
    match with_unserved_change {
        // The previous configuration serves, until the agent has quarantined what the proxies reject.
        Some(layer) if layer.name == LayerName::Delivery => pending_in(layer),
        // The last edit of something that it uses is ignored.
        Some(_) => WaitProgress::Failed,
        None if fail_on == FailOn::Warning => without_warnings(layers),
        None => WaitProgress::Reached,
    }
}

/// The progress of an object that has to be free of warnings.
fn without_warnings(layers: &[Layer]) -> WaitProgress {
    let mut progress = WaitProgress::Reached;
    // In reverse, so that the earliest layer with a warning is the one that is reported.
    for layer in layers.iter().rev() {
        let warnings = layer
            .findings
            .iter()
            .filter(|finding| finding.severity == Severity::Warning);
        for Finding { code, cause, .. } in warnings {
            if !findings::is_transient(code) && *code != findings::STATUS_STALE.code() {
                return WaitProgress::Failed;
            }
            progress = WaitProgress::Pending(layer.name, cause.clone());
        }
    }
    progress
}

/// Whether all errors in this layer may be transient.
fn errors_are_transient(layer: &Layer) -> bool {
    let mut errors = layer
        .findings
        .iter()
        .filter(|finding| finding.severity == Severity::Error);
    errors.all(|finding| findings::is_transient(&finding.code))
}

#[cfg(test)]
pub(super) mod tests {
    use gateway_findings::query::ExplainKind;
    use gateway_findings::report::{ReportedObject, Verdict};

    use super::*;

    pub(in crate::commands::wait) fn report(generation: i64, layers: Vec<Layer>) -> Report {
        let object = ReportedObject {
            kind: "HTTPRoute".to_owned(),
            namespace: "shop".to_owned(),
            name: "checkout".to_owned(),
            generation: Some(generation),
            origin: None,
        };
        Report::new(object, layers, false)
    }

    /// A report in which only the layer `name` has a finding.
    fn report_with_finding(name: LayerName, definition: FindingType, severity: Severity) -> Report {
        let finding = Finding {
            severity,
            ..definition.finding(report(1, Vec::new()).object, "so it is")
        };
        let verdict = if severity == Severity::Error {
            Verdict::No
        } else {
            Verdict::Yes
        };
        let special = Layer {
            verdict,
            ..Layer::no(name, "so it is", vec![finding])
        };
        report(
            1,
            LayerName::ALL
                .map(|layer| {
                    if layer == name {
                        special.clone()
                    } else {
                        Layer::yes(layer, "")
                    }
                })
                .into(),
        )
    }

    fn target(kind: &str, generation: Option<i64>) -> WaitTarget {
        let kind = ExplainKind::parse(kind).unwrap();
        let question = ExplainQuery {
            kind,
            key: kind.key("shop", "checkout"),
            all: false,
        };
        WaitTarget {
            question,
            generation,
            is_incidental: false,
        }
    }

    #[test]
    fn wait_is_pending_until_agent_reports_wanted_generation() {
        let served = report(6, LayerName::ALL.map(|name| Layer::yes(name, "")).into());
        let of = |generation| {
            progress_of(
                &served,
                &target("httproute", Some(generation)),
                Goal::Acked,
                FailOn::Error,
            )
        };
        assert_eq!(of(6), WaitProgress::Reached);
        assert!(matches!(of(7), WaitProgress::Pending(_, why) if why == "the agent hasn't seen generation 7 yet"));
    }

    #[test]
    fn transient_error_is_pending_and_nack_fails_wait_for_every_kind() {
        for kind in ["httproute", "securitypolicy", "gatewayclass", "secret"] {
            let of = |definition, goal| {
                progress_of(
                    &report_with_finding(LayerName::Delivery, definition, Severity::Error),
                    &target(kind, None),
                    goal,
                    FailOn::Error,
                )
            };
            let passing = of(findings::NO_PROXY, Goal::Acked);
            assert!(matches!(passing, WaitProgress::Pending(LayerName::Delivery, why) if why == "so it is"));
            assert_eq!(of(findings::REJECTED, Goal::Acked), WaitProgress::Failed);
            assert_eq!(of(findings::REJECTED, Goal::Programmed), WaitProgress::Reached);
        }
    }

    #[test]
    fn warning_blocks_wait_only_if_change_is_unserved_or_with_fail_on_warning() {
        let of = |name, definition| {
            let report = report_with_finding(name, definition, Severity::Warning);
            [FailOn::Error, FailOn::Warning]
                .map(|fail_on| progress_of(&report, &target("gateway", None), Goal::Serving, fail_on))
        };
        let pending = |name| WaitProgress::Pending(name, "so it is".to_owned());
        let traffic = LayerName::Warming;
        let delivery = LayerName::Delivery;
        assert_eq!(
            of(traffic, findings::NO_ADDRESS),
            [WaitProgress::Reached, pending(traffic)]
        );
        assert_eq!(
            of(traffic, findings::ROUTES_FAIL),
            [WaitProgress::Reached, WaitProgress::Failed]
        );
        assert_eq!(of(delivery, findings::REJECTED), [pending(delivery), pending(delivery)]);
        assert_eq!(
            of(LayerName::Attachment, findings::ATTACHED_TO_NOTHING),
            [WaitProgress::Failed, WaitProgress::Failed]
        );
    }

    #[test]
    fn transient_error_fails_after_an_observation_and_unknown_layer_stays_pending() {
        let after = |report: &Report| {
            let progress = progress_of(report, &target("httproute", None), Goal::Serving, FailOn::Error);
            progress_after_observation(&report.layers, &progress)
        };
        let no_proxy = report_with_finding(LayerName::Delivery, findings::NO_PROXY, Severity::Error);
        assert_eq!(after(&no_proxy), WaitProgress::Failed);
        let one_unready = report_with_finding(LayerName::Warming, findings::NOT_ENOUGH_PROXIES, Severity::Warning);
        assert_eq!(after(&one_unready), WaitProgress::Reached);
        let unknown = report(1, vec![Layer::unknown(LayerName::Warming, "entries are missing")]);
        assert!(matches!(after(&unknown), WaitProgress::Pending(LayerName::Warming, _)));

        // The observation judges requests, but not proxies.
        for (definition, expected) in [
            (findings::NO_CONNECTION, WaitProgress::Reached),
            (findings::NOT_ENOUGH_PROXIES, WaitProgress::Failed),
        ] {
            let broken = report_with_finding(LayerName::Warming, definition, Severity::Error);
            assert_eq!(
                progress_after_observation(&broken.layers, &WaitProgress::Reached),
                expected
            );
        }
    }

    #[test]
    fn progress_differs_by_count_and_layer_but_not_by_age() {
        let pending = |why: &str| WaitProgress::Pending(LayerName::Delivery, why.to_owned());
        assert_ne!(
            pending("1 of 3 proxies have the latest"),
            pending("2 of 3 proxies have the latest")
        );
        assert_eq!(
            pending("not ready for 40 s, as before"),
            pending("not ready for 41 s, as before")
        );
        assert_ne!(
            pending("not ready"),
            WaitProgress::Pending(LayerName::Warming, "not ready".to_owned())
        );
    }
}
