//! JUnit reports, which every CI system reads.

use std::fmt::Write as _;

/// A report with one test case per result, and its failure messages.
pub fn junit<'r>(suite: &str, results: impl IntoIterator<Item = (&'r str, &'r [String])>) -> String {
    let results: Vec<(&str, &[String])> = results.into_iter().collect();
    let failures = results.iter().filter(|(_, messages)| !messages.is_empty()).count();
    let mut text = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuite name=\"{suite}\" tests=\"{}\" failures=\"{failures}\">\n",
        results.len()
    );
    for (name, messages) in results {
        // Writing to a String never fails.
        let _ = write!(text, "  <testcase classname=\"{suite}\" name=\"{}\"", escaped(name));
        if messages.is_empty() {
            text.push_str("/>\n");
        } else {
            let _ = writeln!(text, ">\n    <failure>{}</failure>\n  </testcase>", escaped(&messages.join("\n")));
        }
    }
    text + "</testsuite>\n"
}

/// Escapes text for XML, dropping the control characters that XML can't represent.
fn escaped(text: &str) -> String {
    let known = |sign: &char| !sign.is_control() || matches!(sign, '\n' | '\t');
    let text: String = text.chars().filter(known).collect();
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn junit_report_counts_failures_and_escapes_xml() {
        let messages = ["<404>\u{1b}".to_owned()];
        let report = junit("routes", [("a", &[][..]), ("b & c", &messages)]);
        assert!(report.contains("tests=\"2\" failures=\"1\"") && report.contains("name=\"b &amp; c\""), "{report}");
        assert!(report.contains("<failure>&lt;404&gt;</failure>"), "{report}");
    }
}
