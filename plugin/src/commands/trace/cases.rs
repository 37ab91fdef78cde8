//! Requests in a file, each with what is expected of it: a test suite for a route table.

use std::collections::BTreeMap;
use std::net::IpAddr;

use gateway_trace::report::{LiveResult, Trace};
use gateway_trace::request::Request;
use serde::{Deserialize, Serialize};

/// One request of a file.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct TraceCase {
    /// The name in the report. Defaults to the request itself.
    pub(super) name: Option<String>,
    /// `[METHOD] URL`.
    pub(super) request: String,
    #[serde(default)]
    pub(super) headers: BTreeMap<String, String>,
    /// The client address.
    pub(super) from: Option<IpAddr>,
    #[serde(default)]
    pub(super) expect: Expectation,
}

/// The expected outcome of a request. Unset fields aren't checked.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Expectation {
    /// The status code. A response from a backend counts as 200.
    pub(super) status: Option<u32>,
    /// The Route that it matches, `namespace/name`.
    pub(super) route: Option<String>,
    /// A backend that it may go to: `namespace/name`.
    pub(super) backend: Option<String>,
    /// The location of the redirect.
    pub(super) location: Option<String>,
    /// Whether a filter authenticates the client.
    pub(super) authentication: Option<bool>,
}

/// The result of one case.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct TraceCaseResult {
    /// The case's name, or else the request.
    pub(super) name: String,
    /// How the outcome differs from the expectation, one sentence per difference.
    pub(super) differences: Vec<String>,
    /// Where the request goes.
    pub(super) trace: Trace,
}

impl TraceCase {
    /// The request.
    pub(super) fn request(&self) -> Result<Request, String> {
        let headers: Vec<String> = self
            .headers
            .iter()
            .map(|(name, value)| format!("{name}: {value}"))
            .collect();
        let request = self.request.trim();
        let (method, url) = request.split_once(' ').unwrap_or(("GET", request));
        Ok(Request::parse(method, url.trim(), &headers, None)?.from(self.from))
    }

    pub(super) fn title(&self) -> &str {
        self.name.as_deref().unwrap_or(&self.request)
    }
}

impl Expectation {
    /// Whether anything is expected at all.
    pub(super) const fn is_set(&self) -> bool {
        self.status.is_some()
            || self.route.is_some()
            || self.backend.is_some()
            || self.location.is_some()
            || self.authentication.is_some()
    }

    /// How the outcome differs from the expectation; empty if it matches. Without an expectation, the request has to
    /// succeed.
    pub(super) fn differences(&self, trace: &Trace) -> Vec<String> {
        let Self {
            status,
            route,
            backend,
            location,
            authentication,
        } = self;
        let mut differences = Vec::new();
        if !self.is_set() {
            if !trace.succeeds() {
                differences.push(trace.answer.text.clone());
            }
            return differences;
        }

        if let Some(status) = status {
            differences.extend(status_differences(*status, trace));
        }
        differences.extend(trace.live.iter().filter_map(|observed| observed.problem.clone()));
        if let Some(route) = route {
            differences.extend(route_difference(route, trace));
        }
        if let Some(backend) = backend {
            differences.extend(backend_difference(backend, trace));
        }
        if let Some(location) = location {
            differences.extend(location_difference(location, trace));
        }
        if let Some(authentication) = authentication {
            differences.extend(authentication_difference(*authentication, trace));
        }
        differences
    }
}

/// A status that a request gets.
struct ActualStatus {
    /// 0 if there is no response.
    code: u32,
    description: String,
}

impl ActualStatus {
    fn predicted(trace: &Trace) -> Self {
        let code = match trace.answer.status {
            Some(code) => code,
            None if trace.succeeds() => 200,
            None => 0,
        };
        Self {
            code,
            description: trace.answer.text.clone(),
        }
    }

    fn observed(result: &LiveResult) -> Self {
        let proxy = &result.proxy;
        let (code, description) = match &result.response {
            Some(response) => (response.status, format!("{} from {proxy}", response.status)),
            None if result.connection.is_some() => (200, format!("a connection through {proxy}")),
            None => (0, format!("no response from {proxy}")),
        };
        Self { code, description }
    }
}

/// A sentence for each response that doesn't have the `expected` status.
fn status_differences(expected: u32, trace: &Trace) -> Vec<String> {
    // Observed responses take precedence over the prediction.
    let statuses = if trace.live.is_empty() {
        vec![ActualStatus::predicted(trace)]
    } else {
        trace.live.iter().map(ActualStatus::observed).collect()
    };

    let mut differences = Vec::new();
    if trace.bypassed_service
        && let Some(error) = trace.unreachable_listener()
    {
        differences.push(format!("expected status {expected}, but {}", error.cause));
    }
    for ActualStatus { code, description } in statuses {
        if code != expected || description.is_empty() {
            differences.push(format!("expected status {expected}, got {description}"));
        }
    }
    differences
}

fn route_difference(expected: &str, trace: &Trace) -> Option<String> {
    let Some(winner) = trace.winner() else {
        return Some(format!("expected Route {expected}, got none"));
    };
    let actual = match &winner.object {
        Some(route) => route.key(),
        None => "another Route".to_owned(),
    };
    if actual == expected {
        return None;
    }
    Some(format!("expected Route {expected}, got {actual}"))
}

fn backend_difference(expected: &str, trace: &Trace) -> Option<String> {
    let names: Vec<&str> = trace.backends.iter().map(|backend| backend.name.as_str()).collect();
    if names.iter().any(|name| includes_backend(name, expected)) {
        return None;
    }
    let actual = if names.is_empty() {
        "none".to_owned()
    } else {
        names.join(" and ")
    };
    Some(format!("expected backend {expected}, got {actual}"))
}

fn location_difference(expected: &str, trace: &Trace) -> Option<String> {
    let actual = trace.answer.location.as_deref();
    if actual == Some(expected) {
        return None;
    }
    let actual = actual.unwrap_or("no redirect");
    Some(format!("expected a redirect to {expected}, got {actual}"))
}

fn authentication_difference(is_expected: bool, trace: &Trace) -> Option<String> {
    match (is_expected, trace.has_authentication()) {
        (true, false) => Some(format!("expected authentication, got {} without it", trace.answer.text)),
        (false, true) => Some("expected no authentication, but the route has it".to_owned()),
        (true, true) | (false, false) => None,
    }
}

/// Whether `backend`, like `Service shop/cart:80` (or a list of such), includes `wanted`, like `shop/cart`.
fn includes_backend(backend: &str, wanted: &str) -> bool {
    backend
        .split(' ')
        .any(|word| word == wanted || word.split(':').next() == Some(wanted))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trace_cases_parse_from_yaml_and_reject_unknown_fields() {
        let cases: Vec<TraceCase> = serde_yaml::from_str(
            "- {request: POST http://h/a, headers: {x: '1'}, expect: {status: 200}}\n- request: h\n",
        )
        .unwrap();
        let requests: Vec<String> = cases.iter().map(|case| case.request().unwrap().to_string()).collect();
        assert_eq!(requests, ["POST http://h/a", "GET http://h/"]);
        assert!(serde_yaml::from_str::<Vec<TraceCase>>("- {request: h, expected: {}}").is_err());
    }

    #[test]
    fn expected_backend_matches_whole_namespace_and_name() {
        assert!(includes_backend(
            "Service shop/cart:80 and Backend shop/out",
            "shop/cart"
        ));
        assert!(!includes_backend("Service shop/cart-v2:80", "shop/cart"));
    }
}
