//! Parses a rejection (NACK): which of the response's resources Envoy names, and whether it applied the others.

pub(super) mod secrets;
pub(super) mod unrecorded;

use std::sync::Arc;

use gateway_envoy_process::nack::{entry_position, mentions_name, taken_address};

/// What can be read from the text of a rejection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParsedNack {
    /// The resources of the response that the text names as rejected. Empty: it names none.
    pub rejected_names: Vec<Arc<str>>,
    /// What became of the other changes.
    pub rest: RestOfResponse,
}

/// What Envoy has done with the changes of a rejected response that its error doesn't name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestOfResponse {
    /// It has applied them. It rejects clusters and listeners one by one.
    Applied,
    /// It has applied the removals and the valid updates, but the error may not name all invalid ones.
    PartlyApplied,
    /// It has looked at nothing after the first error.
    Unapplied,
}

/// The prefixes of Envoy's error when it processed a response resource by resource (`cds_api_helper.cc`, `lds_api.cc`).
const PER_RESOURCE_PREFIXES: [&str; 2] = [
    "Error adding/updating cluster(s) ",
    "Error adding/updating listener(s) ",
];

/// The suffix Envoy appends when it truncates an error longer than 4,096 bytes (`Utility::truncateGrpcStatusMessage`).
const TRUNCATION_SUFFIX: &str = "...(truncated)";

/// Parses `text`, Envoy's error message for a response that carried `names`.
pub fn read(text: &str, names: &[Arc<str>]) -> ParsedNack {
    let Some(list) = per_resource_errors(text) else {
        return ParsedNack {
            rejected_names: suspected_names(text, names),
            rest: RestOfResponse::Unapplied,
        };
    };

    // Each entry is `NAME: message`, separated by ", " or a line break; a message may contain either.
    let mut rejected_names = names.to_vec();
    rejected_names.retain(|name| entry_position(list, name).is_some());
    let is_truncated = text.ends_with(TRUNCATION_SUFFIX);
    if is_truncated && rejected_names.len() > 1 {
        // The last message may lack the cause. Its resource is sent again, and gets a whole one.
        rejected_names.sort_by_cached_key(|name| entry_position(list, name));
        rejected_names.pop();
    }
    let is_complete = !rejected_names.is_empty() && !is_truncated;
    if rejected_names.is_empty() {
        rejected_names = suspected_names(text, names);
    }
    let rest = if is_complete {
        RestOfResponse::Applied
    } else {
        RestOfResponse::PartlyApplied
    };
    ParsedNack { rejected_names, rest }
}

/// The `names` that free text mentions, or the only one.
fn suspected_names(text: &str, names: &[Arc<str>]) -> Vec<Arc<str>> {
    if names.len() == 1 {
        return names.to_vec();
    }
    names.iter().filter(|name| mentions_name(text, name)).cloned().collect()
}

/// The list of errors in `text`, if Envoy processed the response resource by resource.
fn per_resource_errors(text: &str) -> Option<&str> {
    let text = text.trim_start();
    PER_RESOURCE_PREFIXES
        .iter()
        .find_map(|prefix| text.strip_prefix(prefix))
}

/// Whether `text` rejects the listener `name` because its port is in use, which may be temporary.
pub fn is_port_in_use(text: &str, name: &str) -> bool {
    // Each listener has a line of its own, unless there is only one.
    let is_about_one_listener = per_resource_errors(text).is_none();
    text.lines()
        .filter(|line| taken_address(line).is_some())
        .any(|line| is_about_one_listener || mentions_name(line, name))
}

#[cfg(test)]
mod tests {
    use super::RestOfResponse::{Applied, PartlyApplied, Unapplied};
    use super::*;

    fn parse(text: &str, names: &[&str]) -> (Vec<String>, RestOfResponse) {
        let names: Vec<Arc<str>> = names.iter().map(|name| Arc::from(*name)).collect();
        let ParsedNack { rejected_names, rest } = read(text, &names);
        (rejected_names.iter().map(ToString::to_string).collect(), rest)
    }

    #[test]
    fn per_resource_nack_identifies_listeners_and_clusters() {
        let text = "Error adding/updating listener(s) infra/edge/http: duplicate address\n\
                    infra/edge/https: bad key\n";
        assert_eq!(
            parse(text, &["infra/edge/http", "infra/edge/https", "infra/edge/tcp"]),
            (vec!["infra/edge/http".into(), "infra/edge/https".into()], Applied)
        );
        let text = "Error adding/updating cluster(s) a/b: no such host, c: unknown";
        assert_eq!(
            parse(text, &["a", "a/b", "b", "c", "d"]),
            (vec!["a/b".into(), "c".into()], Applied)
        );
    }

    #[test]
    fn truncated_nack_does_not_prove_the_rest_was_applied() {
        let text = "Error adding/updating listener(s) a: bad key\nb: ba...(truncated)";
        assert_eq!(parse(text, &["a", "b", "c"]), (vec!["a".into()], PartlyApplied));
    }

    #[test]
    fn entry_that_truncation_cuts_counts_only_if_it_is_the_first() {
        let text = "Error adding/updating cluster(s) b: bad, c: bad, a: ba...(truncated)";
        assert_eq!(
            parse(text, &["a", "b", "c"]),
            (vec!["b".into(), "c".into()], PartlyApplied)
        );
        let text = "Error adding/updating cluster(s) b: ba...(truncated)";
        assert_eq!(parse(text, &["a", "b"]), (vec!["b".into()], PartlyApplied));
    }

    #[test]
    fn nack_of_a_single_resource_blames_it_without_its_name() {
        assert_eq!(
            parse("missing closing ): a(", &["infra/edge/http"]),
            (vec!["infra/edge/http".into()], Unapplied)
        );
    }

    #[test]
    fn name_in_free_text_nack_is_blamed_and_the_rest_is_not_applied() {
        assert_eq!(
            parse(
                "route config infra/edge/http is bad.",
                &["infra/edge", "infra/edge/http"]
            )
            .0,
            ["infra/edge/http"]
        );
        assert_eq!(
            parse("duplicate cluster a.", &["a", "b"]),
            (vec!["a".into()], Unapplied)
        );
    }

    #[test]
    fn port_in_use_is_distinguished_from_other_listener_errors() {
        let text = "Error adding/updating listener(s) infra/edge/http: cannot bind '0.0.0.0:10080': Address already in use\n\
                    infra/edge/https: bad key\n";
        assert!(is_port_in_use(text, "infra/edge/http"));
        assert!(!is_port_in_use(text, "infra/edge/https"));
        assert!(is_port_in_use(
            "cannot bind '0.0.0.0:10080': Address already in use",
            "infra/edge/http"
        ));
        assert!(!is_port_in_use(
            "cannot bind '0.0.0.0:80': Permission denied",
            "infra/edge/http"
        ));
    }

    #[test]
    fn nack_without_a_name_blames_none_of_several_resources() {
        assert_eq!(parse("missing closing ): a(b", &["r1", "r2"]), (vec![], Unapplied));
    }
}
