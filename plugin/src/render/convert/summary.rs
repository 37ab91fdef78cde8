//! Renders the summary of a conversion.

use std::collections::BTreeMap;

use gateway_shared::convert::proof::{Difference, Proof};
use gateway_shared::convert::report::ConversionReport;
use gateway_shared::convert::summary::{IngressSummary, Note, Notes, Summary, Treatment};

use crate::render::escape::line;
use crate::render::style::{Mark, Style, Tone};
use crate::render::text::wrap;

/// How many differences that need a decision are shown without `--all`.
const SHOWN_DIFFERENCES: usize = 20;

/// The lines of the summary. What needs a decision comes last, where it stays on the screen.
pub fn summary(report: &ConversionReport<'_>, shows_all: bool, style: &Style) -> Vec<String> {
    let Summary {
        ingresses,
        skipped,
        controller,
        prerequisites,
        on_envoy_gateway,
    } = report.summary;
    let mut lines = Lines {
        lines: Vec::new(),
        style,
        shows_all,
    };
    let skipped = skipped.iter().map(|(ingress, why)| format!("Ingress {ingress}: {why}"));
    lines.list("Skipped", skipped);
    lines.notes("Controller", controller);
    let (undecided, ready): (Vec<_>, Vec<_>) = ingresses.iter().partition(|(_, ingress)| ingress.notes.need_decision());
    for (name, ingress) in ready.iter().chain(&undecided) {
        lines.notes(&format!("Ingress {name}"), &ingress.notes);
    }
    lines.list("Before you apply", prerequisites.iter().cloned());
    lines.list("Different on Envoy Gateway", on_envoy_gateway.iter().cloned());
    lines.proof(report.proof);

    lines.push("", &treatment_totals(ingresses));
    lines.push("", &ingress_totals(ingresses));
    lines.lines
}

/// `Annotations and fields: 7 converted, 2 not needed, …`.
fn treatment_totals(ingresses: &BTreeMap<String, IngressSummary>) -> String {
    let treatments = [
        Treatment::Converted,
        Treatment::NotNeeded,
        Treatment::Approximated,
        Treatment::NotConverted,
    ];
    let mut totals = Vec::new();
    for treatment in treatments {
        let notes = ingresses.values().flat_map(|ingress| &ingress.notes.0);
        let count = notes.filter(|note| note.treatment == treatment).count();
        totals.push(format!("{count} {}", word(treatment)));
    }
    format!("Annotations and fields: {}", totals.join(", "))
}

/// `Ingresses: 5 ready, 2 to decide on, 1 of them with 500`.
fn ingress_totals(ingresses: &BTreeMap<String, IngressSummary>) -> String {
    let (undecided, ready): (Vec<&Notes>, Vec<&Notes>) = ingresses
        .values()
        .map(|ingress| &ingress.notes)
        .partition(|notes| notes.need_decision());
    let returns_500 = |notes: &Notes| notes.0.iter().any(|note| note.returns_500);
    let closed = undecided.iter().filter(|notes| returns_500(notes)).count();
    format!(
        "Ingresses: {} ready, {} to decide on, {closed} of them with 500",
        ready.len(),
        undecided.len()
    )
}

const fn word(treatment: Treatment) -> &'static str {
    match treatment {
        Treatment::NotNeeded => "not needed",
        Treatment::Converted => "converted",
        Treatment::Approximated => "approximated",
        Treatment::NotConverted => "not converted",
    }
}

struct Lines<'s> {
    lines: Vec<String>,
    style: &'s Style,
    shows_all: bool,
}

impl Lines<'_> {
    fn push(&mut self, indent: &str, text: &str) {
        let wrapped = wrap(&line(text), self.style.width.saturating_sub(indent.len()).max(20));
        self.lines.extend(wrapped.iter().map(|text| format!("{indent}{text}")));
    }

    fn heading(&mut self, text: &str) {
        self.lines.push(self.style.paint(Tone::Strong, &line(text)));
    }

    fn marked(&mut self, mark: Mark, text: &str) {
        self.lines
            .push(format!("  {} {}", self.style.painted_sign(mark), line(text)));
    }

    fn list(&mut self, heading: &str, items: impl ExactSizeIterator<Item = String>) {
        if items.len() > 0 {
            self.heading(heading);
            for item in items {
                self.push("  ", &item);
            }
            self.lines.push(String::new());
        }
    }

    fn notes(&mut self, heading: &str, notes: &Notes) {
        let shown: Vec<&Note> = notes
            .0
            .iter()
            .filter(|note| self.shows_all || note.treatment >= Treatment::Approximated)
            .collect();
        if shown.is_empty() {
            return;
        }
        self.heading(heading);
        for note in shown {
            self.note(note);
        }
        self.lines.push(String::new());
    }

    fn note(&mut self, note: &Note) {
        let Note {
            subject,
            treatment,
            details,
            needs_decision,
            returns_500,
        } = note;
        let mark = match treatment {
            _ if *needs_decision => Mark::No,
            Treatment::NotNeeded => Mark::NotReached,
            Treatment::Converted => Mark::Yes,
            Treatment::Approximated | Treatment::NotConverted => Mark::Warning,
        };
        let effect = if *returns_500 { ", returns 500" } else { "" };
        self.marked(mark, &format!("{subject}: {}{effect}", word(*treatment)));
        for detail in details {
            self.push("      ", detail);
        }
    }

    fn proof(&mut self, proof: &Proof) {
        let Proof {
            requests,
            closed,
            differences,
            invalid,
            expectations: _,
        } = proof;
        let alike = requests.saturating_sub(closed + differences.len());
        self.heading(&format!(
            "Traced {requests} requests: {alike} as in ingress-nginx, {closed} with 500, {} different",
            differences.len()
        ));

        self.known_differences(differences);
        self.unexplained_differences(differences);
        for error in invalid {
            self.marked(Mark::No, &format!("invalid: {error}"));
        }
        self.lines.push(String::new());
    }

    /// Each known cause among `differences`, with one example, or with all its requests.
    fn known_differences(&mut self, differences: &[Difference]) {
        let mut by_cause: BTreeMap<_, Vec<&Difference>> = BTreeMap::new();
        for difference in differences {
            if let Some(cause) = difference.known {
                by_cause.entry(cause).or_default().push(difference);
            }
        }

        let limit = if self.shows_all { usize::MAX } else { 1 };
        for (cause, examples) in by_cause {
            self.marked(Mark::Warning, &format!("{cause} ({})", examples.len()));
            for difference in examples.iter().take(limit) {
                self.push("      ", &difference.request);
                self.outcomes(difference);
            }
        }
    }

    fn unexplained_differences(&mut self, differences: &[Difference]) {
        let unexplained: Vec<&Difference> = differences
            .iter()
            .filter(|difference| difference.known.is_none())
            .collect();
        let limit = if self.shows_all { usize::MAX } else { SHOWN_DIFFERENCES };
        for difference in unexplained.iter().take(limit) {
            self.marked(Mark::No, &difference.request);
            self.outcomes(difference);
        }
        if unexplained.len() > limit {
            let more = unexplained.len() - limit;
            self.push("  ", &format!("and {more} more; --all lists them"));
        }
    }

    fn outcomes(&mut self, difference: &Difference) {
        let Difference {
            request: _,
            ingress_nginx,
            converted,
            known: _,
        } = difference;
        self.push("      ", &format!("ingress-nginx: {ingress_nginx}"));
        self.push("      ", &format!("converted: {converted}"));
    }
}
