//! Draws the stages of recent traffic: how much arrived, and how much stopped at each.

use gateway_findings::distribution::Distribution;
use maud::{Markup, html};

/// One row with a bar for each way in which traffic stopped, and one for the rest.
pub(super) fn draw(distribution: &Distribution) -> Markup {
    let Distribution {
        listener,
        unit: _,
        total,
        passed,
        stops,
        estimated: _,
        in_flight: _,
        queued: _,
    } = distribution;
    let row = |class: &str, stage: &str, count: u64, outcome: &str| {
        html! {
            tr {
                th scope="row" { (stage) }
                td { meter class=(class) max=(total) value=(count) aria-hidden="true" {} }
                td { (count) " " (outcome) }
            }
        }
    };
    html! {
        table.stages {
            caption { @if listener.is_empty() { "Recent: " } @else { "Listener " (listener) ": " } (distribution.arrived())
                @if let Some(open) = distribution.open_text() { "; " (open) }
            }
            @for stop in stops { (row("stopped", stop.stage.label(), stop.count, &stop.outcome)) }
            (row("passed", "passed", *passed, distribution.passed_as()))
        }
    }
}
