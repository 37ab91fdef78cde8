//! JUnit reports, which every CI system reads.

use std::fmt::Write as _;

use gateway_findings::escape::one_line;

/// A report with one test case per result, and its failure messages.
pub fn junit<'r>(suite: &str, results: impl IntoIterator<Item = (&'r str, &'r [String])>) -> String {
    junit_with_properties(suite, &[], results)
}

/// Like [`junit`], with the `properties` of the suite by name.
pub fn junit_with_properties<'r>(
    suite: &str,
    properties: &[(&str, String)],
    results: impl IntoIterator<Item = (&'r str, &'r [String])>,
) -> String {
    let results: Vec<(&str, &[String])> = results.into_iter().collect();
    let failures = results.iter().filter(|(_, messages)| !messages.is_empty()).count();
    let mut text = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuite name=\"{suite}\" tests=\"{}\" failures=\"{failures}\">\n",
        results.len()
    );
    if !properties.is_empty() {
        text.push_str("  <properties>\n");
        for (name, value) in properties {
            text.push_str(&format!(
                "    <property name=\"{name}\" value=\"{}\"/>\n",
                escaped(value)
            ));
        }
        text.push_str("  </properties>\n");
    }
    for (name, messages) in results {
        // Writing to a String never fails.
        let _ = write!(text, "  <testcase classname=\"{suite}\" name=\"{}\"", escaped(name));
        if messages.is_empty() {
            text.push_str("/>\n");
        } else {
            let lines: Vec<String> = messages.iter().map(|message| escaped(message)).collect();
            let _ = writeln!(text, ">\n    <failure>{}</failure>\n  </testcase>", lines.join("\n"));
        }
    }
    text + "</testsuite>\n"
}

/// Escapes text for XML, which can't represent most control characters.
fn escaped(text: &str) -> String {
    one_line(text)
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn junit_report_counts_failures_and_escapes_xml() {
        let messages = ["<404>\u{1b}".to_owned()];
        let report = junit("routes", [("a", &[][..]), ("b & c", &messages)]);
        assert!(
            report.contains("tests=\"2\" failures=\"1\"") && report.contains("name=\"b &amp; c\""),
            "{report}"
        );
        assert!(report.contains("<failure>&lt;404&gt;\\u{1b}</failure>"), "{report}");
    }
}
