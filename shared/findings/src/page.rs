//! Renders the catalogue as `docs/findings.md`. A test keeps the two in sync.

use crate::catalogue::{CATALOGUE, FindingType};
use crate::report::Severity;

/// Renders `docs/findings.md`; `mistakes` returns the mistakes that lead to a code, one sentence each.
pub fn page(mistakes: impl Fn(&str) -> Vec<String>) -> String {
    let mut page =
        "# Findings\n\nThis page lists every finding of `explain` and `status` by code. Codes are stable. The first \
         digit is the layer:\n1 attachment, 2 IR, 3 snapshot, 4 delivery, 5 traffic (`warming` in JSON), 6 \
         infrastructure, 9 client.\n"
            .to_owned();
    for definition in CATALOGUE {
        page.push_str(&section(definition, &mistakes(&definition.code())));
    }
    page
}

/// The section of one finding, with the `mistakes` that lead to it.
fn section(definition: &FindingType, mistakes: &[String]) -> String {
    let FindingType {
        number: _,
        severity,
        title,
        cause,
        fix,
    } = definition;
    let severity = match severity {
        Severity::Error => "error",
        Severity::Warning => "warning",
        Severity::Info => "info",
    };
    let code = definition.code();
    let mut section = format!("\n## {code}\n\n**{title}** ({severity})\n\n{cause}\n\n*Fix:* {fix}\n");

    if !mistakes.is_empty() {
        section.push_str("\n*Common causes:*\n\n");
        for mistake in mistakes {
            section.push_str(&format!("- {mistake}\n"));
        }
    }
    section
}
