//! Decides from an object's report whether `wait` is done, continues or fails.

use gateway_shared::reports::findings::{self, FindingType};
use gateway_shared::reports::question::ExplainQuery;
use gateway_shared::reports::report::{Finding, Layer, LayerName, Report, Severity};
use gateway_shared::reports::status::{ObjectState, state_of};
use gateway_shared::reports::words::without_ages;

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
        report
            .layers
            .split(|layer| layer.name > last)
            .next()
            .unwrap_or_default()
    }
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
            (Self::Pending(here, why), Self::Pending(there, so)) => {
                here == there && without_ages(why) == without_ages(so)
            }
            (Self::Reached, Self::Reached) | (Self::Failed, Self::Failed) => true,
            _ => false,
        }
    }
}

/// Derives the progress of `target` from its `report`.
pub(super) fn progress_of(report: &Report, target: &WaitTarget, goal: Goal, fail_on: FailOn) -> WaitProgress {
    let layers = target.layers(report, goal);
    let find = |definition: FindingType| {
        let mut all = layers
            .iter()
            .flat_map(|layer| layer.findings.iter().map(move |finding| (layer, finding)));
        all.find(|(_, finding)| finding.code == definition.code())
    };
    // The agent may not watch its namespace.
    if target.is_incidental && find(findings::NO_SUCH_OBJECT).is_some() {
        return WaitProgress::Reached;
    }
    if let (Some(wanted), seen) = (target.generation, report.object.generation)
        && seen.is_none_or(|seen| seen < wanted)
    {
        return WaitProgress::Pending(
            LayerName::Attachment,
            format!("the agent hasn't seen generation {wanted} yet"),
        );
    }
    let pending = |layer: &Layer| WaitProgress::Pending(layer.name, layer.reason().to_owned());
    match state_of(layers, true) {
        // No proxy will get a policy that has no target.
        _ if find(findings::ATTACHED_TO_NOTHING).is_some() => WaitProgress::Failed,
        (ObjectState::Broken | ObjectState::Foreign, Some(layer)) => {
            // What follows an unknown layer may be about the configuration from before the change.
            let before = layers.split(|it| it.name == layer.name).next().unwrap_or_default();
            match state_of(before, true) {
                (ObjectState::Unknown, Some(unknown))
                    if unknown.name == LayerName::Delivery && !errors_are_transient(layer) =>
                {
                    pending(unknown)
                }
                _ if errors_are_transient(layer) => pending(layer),
                _ => WaitProgress::Failed,
            }
        }
        // A backend that no rule sends requests to has nothing to deliver.
        (ObjectState::Unknown, Some(layer)) if target.is_incidental && layer.name == LayerName::Snapshot => {
            WaitProgress::Reached
        }
        (ObjectState::Unknown, Some(layer)) => pending(layer),
        (ObjectState::Warning, _) => match find(findings::REJECTED).or_else(|| find(findings::FILE_BROKEN)) {
            // The previous configuration serves, until the agent has quarantined what the proxies reject.
            Some((layer, _)) if layer.name == LayerName::Delivery => pending(layer),
            // The last edit of something that it uses is ignored.
            Some(_) => WaitProgress::Failed,
            None if fail_on == FailOn::Warning => without_warnings(layers),
            None => WaitProgress::Reached,
        },
        _ => WaitProgress::Reached,
    }
}

/// The progress of an object that has to be free of warnings.
fn without_warnings(layers: &[Layer]) -> WaitProgress {
    let mut progress = WaitProgress::Reached;
    for layer in layers.iter().rev() {
        for Finding { code, cause, .. } in layer.findings.iter().filter(|it| it.severity == Severity::Warning) {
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
    use gateway_shared::reports::question::ExplainKind;
    use gateway_shared::reports::report::{ReportedObject, Verdict};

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
            ..definition.found(report(1, Vec::new()).object, "so it is")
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
                .map(|it| {
                    if it == name {
                        special.clone()
                    } else {
                        Layer::yes(it, "")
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
            [FailOn::Error, FailOn::Warning].map(|it| progress_of(&report, &target("gateway", None), Goal::Serving, it))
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
