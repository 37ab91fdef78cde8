//! The annotation that acknowledges findings: which findings it applies to, and what it does to them.

use gateway_api::kubernetes::metadata::ObjectMeta;
pub use gateway_api::names::SUPPRESS;

use crate::columns::{FindingTraits, UserIntent};
use crate::query::ExplainKind;
use crate::report::{Finding, ReportedObject, Severity};

/// Whether `codes`, a value of [`SUPPRESS`], has `code`.
pub fn lists(codes: &str, code: &str) -> bool {
    codes.split(',').any(|listed| listed.trim().eq_ignore_ascii_case(code))
}

/// Whether the object with this `metadata` suppresses `code`.
pub fn suppresses(metadata: &ObjectMeta, code: &str) -> bool {
    metadata
        .annotations
        .get(SUPPRESS)
        .is_some_and(|codes| lists(codes, code))
}

impl Finding {
    /// Whether the annotation can take it out of a verdict. An error that keeps an object from being served stays.
    pub fn can_be_acknowledged(&self) -> bool {
        FindingTraits::of_code(&self.code).can_be_acknowledged(self.severity)
    }

    /// Takes it out of the verdict, if it [can be](Self::can_be_acknowledged).
    pub fn acknowledge(&mut self) {
        if self.can_be_acknowledged() {
            self.acknowledged = Some(self.severity);
            self.severity = Severity::Info;
        }
    }

    /// How to acknowledge it in the report on `subject`, if it is often intended.
    pub fn how_to_acknowledge(&self, subject: &ReportedObject) -> Option<String> {
        if !self.can_be_acknowledged()
            || !matches!(
                FindingTraits::of_code(&self.code).intent,
                UserIntent::OftenIntended | UserIntent::OftenIntendedOutcome
            )
        {
            return None;
        }
        let is_route = ExplainKind::parse(&subject.kind).is_some_and(|kind| kind.route().is_some());
        let object = if is_route { subject } else { &self.object };
        Some(format!(
            "if this is intended, annotate {object} with `{SUPPRESS}={}`",
            self.code
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalogue::{self, FindingType};

    fn severity_after_acknowledging(definition: FindingType) -> (Severity, Option<Severity>) {
        let route = ReportedObject {
            kind: "HTTPRoute".to_owned(),
            namespace: "shop".to_owned(),
            name: "cart".to_owned(),
            generation: None,
            origin: None,
        };
        let mut finding = definition.finding(route, "a cause");
        // Several objects may suppress one finding.
        finding.acknowledge();
        finding.acknowledge();
        (finding.severity, finding.acknowledged)
    }

    #[test]
    fn warnings_and_traffic_outcomes_become_info_and_keep_their_severity() {
        assert_eq!(
            severity_after_acknowledging(catalogue::NO_SUCCESS),
            (Severity::Info, Some(Severity::Warning))
        );
        assert_eq!(
            severity_after_acknowledging(catalogue::ENVOY_ERROR),
            (Severity::Info, Some(Severity::Error))
        );
    }

    #[test]
    fn errors_that_keep_an_object_from_being_served_stay_errors() {
        for definition in [
            catalogue::NO_SUCH_GATEWAY,
            catalogue::NO_PROXY,
            catalogue::NO_CONNECTION,
        ] {
            assert_eq!(severity_after_acknowledging(definition), (Severity::Error, None));
        }
    }

    #[test]
    fn list_of_codes_ignores_case_and_spaces_but_matches_whole_codes() {
        assert!(lists("EGX-1108, egx-5123", "EGX-5123"));
        assert!(!lists("EGX-512, EGX-51234", "EGX-5123"));
    }
}
