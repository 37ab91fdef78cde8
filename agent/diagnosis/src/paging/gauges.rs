//! The gauges of the Routes whose traffic has a problem.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_agent_support::metrics::{GaugeSample, Metrics};
use gateway_findings::report::Severity;
use gateway_translate::engine::assembly::RouteId;
use tokio::sync::watch;

use super::causes::CauseLabels;
use super::problems::Problem;
use super::state::PagingState;

/// The most Routes that have a series of their own, and the most causes of each level.
const MAX_ROUTE_SERIES: usize = 100;

/// What the gauges show.
#[derive(Debug, Default)]
pub(super) struct GaugeValues {
    /// How many Routes have a problem, by fleet and severity.
    counts: BTreeMap<(Arc<str>, Severity), u32>,
    /// The Routes that have a series: those with an error first.
    routes: Vec<(RouteId, Problem)>,
    /// How many Routes each cause has at a level, or at a worse one.
    causes: Vec<(CauseLabels, Severity, u32)>,
}

impl GaugeValues {
    pub(super) fn of(state: &PagingState) -> Self {
        let mut problems: Vec<(&RouteId, &Problem)> = state.problems().collect();
        problems.sort_by_key(|(_, problem)| problem.severity);

        let mut values = Self::default();
        for (route, problem) in problems {
            for fleet in &problem.fleets {
                *values.counts.entry((Arc::clone(fleet), problem.severity)).or_default() += 1;
            }
            if values.routes.len() < MAX_ROUTE_SERIES {
                values.routes.push((route.clone(), problem.clone()));
            }
        }
        for (severity, groups) in [(Severity::Error, &state.failing), (Severity::Warning, &state.degraded)] {
            for (labels, size) in groups.sizes().into_iter().take(MAX_ROUTE_SERIES) {
                values.causes.push((labels.clone(), severity, size));
            }
        }
        values
    }

    fn cause_samples(&self) -> Vec<GaugeSample> {
        let mut samples = Vec::new();
        for (CauseLabels { route, culprit }, severity, size) in &self.causes {
            let sample = GaugeSample::new(f64::from(*size))
                .with("kind", route.kind.kind())
                .with("route", &route.key.to_string())
                .with("cause", culprit)
                .with("level", level(*severity));
            samples.push(sample);
        }
        samples
    }

    fn count_samples(&self) -> Vec<GaugeSample> {
        let mut samples = Vec::new();
        for ((fleet, severity), count) in &self.counts {
            let sample = GaugeSample::new(f64::from(*count));
            samples.push(sample.with("fleet", fleet).with("level", level(*severity)));
        }
        samples
    }

    fn route_samples(&self) -> Vec<GaugeSample> {
        let mut samples = Vec::new();
        for (route, problem) in &self.routes {
            let sample = GaugeSample::new(1.0)
                .with("kind", route.kind.kind())
                .with("route", &route.key.to_string())
                .with("level", level(problem.severity))
                .with("code", &problem.code);
            samples.push(sample);
        }
        samples
    }
}

/// The value of the label `level`. Alert rules overwrite a label named `severity`.
const fn level(severity: Severity) -> &'static str {
    match severity {
        Severity::Error => "error",
        Severity::Warning | Severity::Info => "warning",
    }
}

/// Registers the gauges, which show what is sent to the result.
pub(super) fn register(metrics: &Metrics) -> watch::Sender<GaugeValues> {
    let (sender, values) = watch::channel(GaugeValues::default());
    metrics.sample(
        "gateway_routes_with_traffic_problem",
        "Routes whose traffic has an error or a warning",
        move || values.borrow().count_samples(),
    );
    let values = sender.subscribe();
    metrics.sample(
        "gateway_route_traffic_problem",
        "1 for each Route whose traffic has an error or a warning, up to a limit",
        move || values.borrow().route_samples(),
    );
    let causes = sender.subscribe();
    metrics.sample(
        "gateway_traffic_incident_routes",
        "Routes whose traffic has a problem with one cause, of this level or a worse one",
        move || causes.borrow().cause_samples(),
    );
    sender
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::*;
    use crate::paging::state::tests::round;

    #[test]
    fn all_failing_routes_are_counted_but_only_a_hundred_have_a_series() {
        let metrics = Metrics::default();
        let gauges = register(&metrics);
        let mut state = PagingState::default();
        state.update(&round(150, Some(Severity::Error)), |_route| true, Instant::now());
        gauges.send_replace(GaugeValues::of(&state));

        let text = metrics.encode();
        for line in [
            r#"gateway_routes_with_traffic_problem{fleet="shop/edge",level="error"} 150"#,
            r#"gateway_route_traffic_problem{kind="HTTPRoute",route="shop/route-0",level="error",code="EGX-5108"} 1"#,
            r#"_incident_routes{kind="HTTPRoute",route="shop/route-0",cause="Service shop/db",level="error"} 150"#,
        ] {
            assert!(text.contains(line), "{line} is not in\n{text}");
        }
        assert_eq!(text.matches("gateway_route_traffic_problem{").count(), 100);

        gauges.send_replace(GaugeValues::default());
        assert!(!metrics.encode().contains("traffic_problem{"));
    }
}
