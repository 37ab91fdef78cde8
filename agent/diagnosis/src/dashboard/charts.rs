//! Draws the steps of traffic as SVG. A chart stretches to its box, so its labels are HTML beside it.

use gateway_inspect::timeline::TrafficStep;
use maud::{Markup, html};

/// The width of a step, and of its bar.
const STEP: usize = 10;
const BAR: usize = 8;

/// The height of a chart.
const HEIGHT: f64 = 100.0;

/// The least height of a bar, so that a few failures among many requests are visible.
const MIN_BAR: f64 = 6.0;

/// The steps of a chart, the oldest first. One about which nothing is known is left empty.
pub(super) type Steps<'s> = &'s [Option<TrafficStep>];

/// The highest rate of `steps`, per second.
pub(super) fn peak_rate(steps: Steps<'_>) -> f64 {
    steps.iter().flatten().map(TrafficStep::per_second).fold(0.0, f64::max)
}

/// The highest latency of `steps`, in milliseconds.
pub(super) fn peak_latency(steps: Steps<'_>) -> Option<u64> {
    steps.iter().flatten().filter_map(|step| step.p99).max()
}

/// One bar for each step: its rate, with the failures at the bottom and the unserved requests above them. `changes` are
/// positions in steps.
pub(super) fn rate_chart(steps: Steps<'_>, changes: &[f64], label: &str) -> Markup {
    let peak = peak_rate(steps);
    let bar = |class: &str, index: usize, step: &TrafficStep, count: u64| {
        let rate = count as f64 / step.seconds.max(1) as f64;
        let height = (rate * HEIGHT / peak).clamp(MIN_BAR, HEIGHT).round();
        html! { @if count > 0 { rect class=(class) x=(index * STEP) y=(HEIGHT - height) width=(BAR) height=(height) {} } }
    };
    let bars = html! {
        @for (index, step) in steps.iter().enumerate() {
            @if let Some(step) = step {
                (bar("all", index, step, step.requests))
                @if step.unserved > 0 { (bar("doubt", index, step, step.failures.saturating_add(step.unserved))) }
                (bar("bad", index, step, step.failures))
            }
        }
    };
    chart(steps.len(), changes, label, &bars)
}

/// The median and the 99th percentile, as lines that break where no request was measured.
pub(super) fn latency_chart(steps: Steps<'_>, changes: &[f64], label: &str) -> Markup {
    let peak = peak_latency(steps).unwrap_or_default().max(1);
    let lines = html! {
        path.p99 d=(line(steps, peak, |step| step.p99)) {}
        path.p50 d=(line(steps, peak, |step| step.p50)) {}
    };
    chart(steps.len(), changes, label, &lines)
}

/// The path data with a level piece for each step that has a `value`.
fn line(steps: Steps<'_>, peak: u64, value: fn(&TrafficStep) -> Option<u64>) -> String {
    let mut data = String::new();
    let mut is_drawing = false;
    for (index, step) in steps.iter().enumerate() {
        let Some(milliseconds) = step.as_ref().and_then(value) else {
            is_drawing = false;
            continue;
        };
        let y = (HEIGHT - milliseconds as f64 * HEIGHT / peak as f64).round();
        let command = if is_drawing { 'L' } else { 'M' };
        data.push_str(&format!("{command}{} {y}h{STEP}", index * STEP));
        is_drawing = true;
    }
    data
}

fn chart(steps: usize, changes: &[f64], label: &str, content: &Markup) -> Markup {
    let view_box = format!("0 0 {} {HEIGHT}", steps.max(1) * STEP);
    html! {
        svg.chart viewBox=(view_box) preserveAspectRatio="none" role="img" aria-label=(label) {
            (content)
            @for position in changes { path.change d={ "M" ((position * STEP as f64).round()) " 0v" (HEIGHT) } {} }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(requests: u64, failures: u64, p50: Option<u64>) -> Option<TrafficStep> {
        Some(TrafficStep {
            seconds: 10,
            requests,
            failures,
            p50,
            ..TrafficStep::default()
        })
    }

    #[test]
    fn one_failure_among_thousands_of_requests_has_a_visible_bar() {
        let svg = rate_chart(&[None, step(5_000, 1, None)], &[1.5], "").into_string();
        assert!(svg.contains(r#"class="bad" x="10" y="94""#), "{svg}");
        assert!(svg.contains(r#"d="M15 0v100""#), "{svg}");
    }

    #[test]
    fn a_latency_line_breaks_at_a_step_without_requests() {
        let steps = [
            step(1, 0, Some(10)),
            step(1, 0, Some(20)),
            step(0, 0, None),
            step(1, 0, Some(0)),
        ];
        assert_eq!(line(&steps, 20, |step| step.p50), "M0 50h10L10 0h10M30 100h10");
    }
}
