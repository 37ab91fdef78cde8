//! Renders the summary of a conversion.

use std::collections::BTreeMap;

use gateway_shared::convert::proof::{Difference, Proof};
use gateway_shared::convert::report::ConversionReport;
use gateway_shared::convert::summary::{Note, Notes, Summary, Treatment};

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
    lines.list(
        "Skipped",
        skipped.iter().map(|(ingress, why)| format!("Ingress {ingress}: {why}")),
    );
    lines.notes("Controller", controller);
    let (undecided, ready): (Vec<_>, Vec<_>) = ingresses.iter().partition(|(_, it)| it.notes.need_decision());
    for (name, ingress) in ready.iter().chain(&undecided) {
        lines.notes(&format!("Ingress {name}"), &ingress.notes);
    }
    lines.list("Before you apply", prerequisites.iter().cloned());
    lines.list("Different on Envoy Gateway", on_envoy_gateway.iter().cloned());
    lines.proof(report.proof);
    let notes = || ingresses.values().flat_map(|it| &it.notes.0);
    let counts = [
        Treatment::Converted,
        Treatment::NotNeeded,
        Treatment::Approximated,
        Treatment::NotConverted,
    ]
    .map(|treatment| {
        format!(
            "{} {}",
            notes().filter(|it| it.treatment == treatment).count(),
            word(treatment)
        )
    });
    let closed = undecided
        .iter()
        .filter(|(_, it)| it.notes.0.iter().any(|note| note.returns_500))
        .count();
    lines.push("", &format!("Annotations and fields: {}", counts.join(", ")));
    lines.push(
        "",
        &format!(
            "Ingresses: {} ready, {} to decide on, {closed} of them with 500",
            ready.len(),
            undecided.len()
        ),
    );
    lines.lines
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
            items.for_each(|item| self.push("  ", &item));
            self.lines.push(String::new());
        }
    }

    fn notes(&mut self, heading: &str, notes: &Notes) {
        let shown: Vec<&Note> = notes
            .0
            .iter()
            .filter(|it| self.shows_all || it.treatment >= Treatment::Approximated)
            .collect();
        if shown.is_empty() {
            return;
        }
        self.heading(heading);
        for Note {
            subject,
            treatment,
            details,
            needs_decision,
            returns_500,
        } in shown
        {
            let mark = match treatment {
                _ if *needs_decision => Mark::No,
                Treatment::NotNeeded => Mark::NotReached,
                Treatment::Converted => Mark::Yes,
                Treatment::Approximated | Treatment::NotConverted => Mark::Warning,
            };
            self.marked(
                mark,
                &format!(
                    "{subject}: {}{}",
                    word(*treatment),
                    if *returns_500 { ", returns 500" } else { "" }
                ),
            );
            details.iter().for_each(|detail| self.push("      ", detail));
        }
        self.lines.push(String::new());
    }

    fn proof(
        &mut self,
        Proof {
            requests,
            closed,
            differences,
            invalid,
            expectations: _,
        }: &Proof,
    ) {
        let alike = requests.saturating_sub(closed + differences.len());
        self.heading(&format!(
            "Traced {requests} requests: {alike} as in ingress-nginx, {closed} with 500, {} different",
            differences.len()
        ));
        let mut known: BTreeMap<_, Vec<&Difference>> = BTreeMap::new();
        differences
            .iter()
            .for_each(|it| known.entry(it.known).or_default().push(it));
        let unexplained = known.remove(&None).unwrap_or_default();
        for (cause, all) in known.iter().filter_map(|(cause, all)| Some((cause.as_ref()?, all))) {
            self.marked(Mark::Warning, &format!("{cause} ({})", all.len()));
            for difference in all.iter().take(if self.shows_all { usize::MAX } else { 1 }) {
                self.push("      ", &difference.request);
                self.outcomes(difference);
            }
        }
        let shown = if self.shows_all { usize::MAX } else { SHOWN_DIFFERENCES };
        for difference in unexplained.iter().take(shown) {
            self.marked(Mark::No, &difference.request);
            self.outcomes(difference);
        }
        if unexplained.len() > shown {
            self.push(
                "  ",
                &format!("and {} more; --all lists them", unexplained.len() - shown),
            );
        }
        invalid
            .iter()
            .for_each(|fault| self.marked(Mark::No, &format!("invalid: {fault}")));
        self.lines.push(String::new());
    }

    fn outcomes(
        &mut self,
        Difference {
            request: _,
            ingress_nginx,
            converted,
            known: _,
        }: &Difference,
    ) {
        self.push("      ", &format!("ingress-nginx: {ingress_nginx}"));
        self.push("      ", &format!("converted: {converted}"));
    }
}
