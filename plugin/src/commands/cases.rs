//! Requests in a file, each with what is expected of it: a test suite for a route table.

use std::collections::BTreeMap;
use std::net::IpAddr;

use gateway_shared::trace::report::{LiveResult, RouteCandidate, Trace};
use gateway_shared::trace::request::Request;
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
        let (method, url) = self
            .request
            .trim()
            .split_once(' ')
            .unwrap_or(("GET", self.request.trim()));
        Ok(Request::parse(method, url.trim(), &headers, None)?.from(self.from))
    }

    pub(super) fn title(&self) -> &str {
        self.name.as_deref().unwrap_or(&self.request)
    }
}

impl Expectation {
    /// Whether anything is expected at all.
    pub(super) const fn is_set(&self) -> bool {
        self.status.is_some() || self.route.is_some() || self.backend.is_some() || self.location.is_some()
    }

    /// How the outcome differs from the expectation; empty if it matches. Without an expectation, the request has to
    /// succeed.
    pub(super) fn differences(&self, trace: &Trace) -> Vec<String> {
        let Self {
            status,
            route,
            backend,
            location,
        } = self;
        let mut wrong = Vec::new();
        if !self.is_set() {
            wrong.extend((!trace.succeeds()).then(|| trace.answer.text.clone()));
        }
        if let Some(status) = *status {
            let otherwise = if trace.succeeds() { 200 } else { 0 };
            let predicted = (trace.answer.status.unwrap_or(otherwise), trace.answer.text.clone());
            let observed_status = |observed: &LiveResult| match &observed.response {
                Some(response) => (response.status, format!("{} from {}", response.status, observed.proxy)),
                None if observed.connection.is_some() => (200, format!("a connection through {}", observed.proxy)),
                None => (0, format!("no response from {}", observed.proxy)),
            };
            // Observed responses take precedence over the prediction.
            let answers = if trace.live.is_empty() {
                vec![predicted]
            } else {
                trace.live.iter().map(observed_status).collect()
            };
            let others = answers
                .into_iter()
                .filter(|(got, text)| *got != status || text.is_empty());
            wrong.extend(others.map(|(_, text)| format!("expected status {status}, got {text}")));
        }
        if self.is_set() {
            wrong.extend(trace.live.iter().filter_map(|observed| observed.problem.clone()));
        }
        let object = |route: &RouteCandidate| {
            route
                .object
                .as_ref()
                .map_or_else(|| "another Route".to_owned(), |it| it.key())
        };
        let taken = trace.winner().map(object);
        if route.is_some() && *route != taken {
            let taken = taken.unwrap_or_else(|| "none".to_owned());
            wrong.push(format!(
                "expected Route {}, got {taken}",
                route.as_deref().unwrap_or_default()
            ));
        }
        let leads_to = |name: &String| trace.backends.iter().any(|it| includes_backend(&it.name, name));
        if let Some(backend) = backend.as_ref().filter(|name| !leads_to(name)) {
            let all: Vec<&str> = trace.backends.iter().map(|backend| backend.name.as_str()).collect();
            let all = if all.is_empty() {
                "none".to_owned()
            } else {
                all.join(" and ")
            };
            wrong.push(format!("expected backend {backend}, got {all}"));
        }
        if location.is_some() && *location != trace.answer.location {
            let found = trace.answer.location.as_deref().unwrap_or("no redirect");
            wrong.push(format!(
                "expected a redirect to {}, got {found}",
                location.as_deref().unwrap_or_default()
            ));
        }
        wrong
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
