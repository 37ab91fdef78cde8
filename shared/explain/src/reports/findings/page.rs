//! Renders the catalogue as `docs/findings.md`. A test keeps the two in sync.

use std::fmt::Write as _;

use super::catalogue::{CATALOGUE, FindingType};
use crate::reports::report::Severity;

/// Renders `docs/findings.md`; `mistakes` returns the mistakes that lead to a code, one sentence each.
pub fn page(mistakes: impl Fn(&str) -> Vec<String>) -> String {
    let mut page =
        "# Findings\n\nThis page lists every finding of `explain` and `status` by code. Codes are stable. The first \
         digit is the layer:\n1 attachment, 2 IR, 3 snapshot, 4 delivery, 5 traffic (`warming` in JSON), 6 \
         infrastructure, 9 client.\n"
            .to_owned();
    for definition in CATALOGUE {
        let severity = match definition.severity {
            Severity::Error => "error",
            Severity::Warning => "warning",
            Severity::Info => "info",
        };
        let FindingType {
            number: _,
            severity: _,
            title,
            cause,
            fix,
        } = definition;
        let code = definition.code();
        // Writing to a String never fails.
        let _ = write!(
            page,
            "\n## {code}\n\n**{title}** ({severity})\n\n{cause}\n\n*Fix:* {fix}\n"
        );
        let mistakes = mistakes(&code);
        if !mistakes.is_empty() {
            page.push_str("\n*Common causes:*\n\n");
            mistakes
                .iter()
                .for_each(|mistake| page.push_str(&format!("- {mistake}\n")));
        }
    }
    page
}
