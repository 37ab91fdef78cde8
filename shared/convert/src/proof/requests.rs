//! Derives requests from the servers: each host and path, and the cases at their edges.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kubernetes::metadata::ObjectKey;

use super::examples;
use super::outcome::{KnownDifference, Prediction, TestRequest};
use crate::annotations::canary::HeaderValue;
use crate::annotations::snippets::SnippetPath;
use crate::controller::Controller;
use crate::manifests::gateway::Gateway;
use crate::nginx::predict::predict;
use crate::nginx::servers::{Location, Server, Servers};

/// A host that no Ingress has (RFC 2606).
const UNKNOWN_HOST: &str = "unknown.invalid";

/// A request, and what ingress-nginx does with it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Probe {
    /// The Gateway that replaces its controller.
    pub gateway: ObjectKey,
    /// The request.
    pub request: TestRequest,
    /// What ingress-nginx does.
    pub prediction: Prediction,
}

pub(crate) fn derive(gateway: &Gateway, servers: &Servers<'_>, controller: &Controller) -> Vec<Probe> {
    let mut requests: BTreeMap<TestRequest, Option<KnownDifference>> = BTreeMap::new();
    let root = |host: &str| TestRequest {
        host: host.to_owned(),
        target: "/".to_owned(),
        ..TestRequest::default()
    };
    if !servers.contains_key("") {
        requests.insert(root(UNKNOWN_HOST), Some(KnownDifference::UnknownHost));
    }
    for (name, server) in servers {
        let host = match name.strip_prefix('*') {
            Some(suffix) => {
                requests.insert(
                    root(&format!("two.labels{suffix}")),
                    Some(KnownDifference::WildcardDepth),
                );
                format!("any-name{suffix}")
            }
            None if name.is_empty() => UNKNOWN_HOST.to_owned(),
            None => name.clone(),
        };
        for request in of_server(server) {
            for is_secure in [false, true].into_iter().filter(|it| !it || gateway.serves_tls(name)) {
                requests.insert(
                    TestRequest {
                        host: host.clone(),
                        is_secure,
                        ..request.clone()
                    },
                    None,
                );
            }
        }
    }
    let probe = |(request, known): (TestRequest, Option<KnownDifference>)| {
        let Prediction {
            outcome,
            known_difference,
        } = predict(servers, controller, &request);
        Probe {
            gateway: gateway.key.clone(),
            request,
            prediction: Prediction {
                outcome,
                known_difference: known.or(known_difference),
            },
        }
    };
    requests.into_iter().map(probe).collect()
}

/// The requests for a server, without host and scheme.
fn of_server(server: &Server<'_>) -> BTreeSet<TestRequest> {
    let of_snippet = server.snippet().into_iter().flat_map(|(_, snippet)| &snippet.locations);
    let of_snippet = of_snippet.flat_map(|(path, reply)| {
        let paths = match path {
            SnippetPath::Exact(path) | SnippetPath::Beginning(path) => vec![path.clone()],
            SnippetPath::Regex {
                pattern,
                ignores_case: _,
            } => examples::matching(pattern),
        };
        paths.into_iter().flat_map(|path| variants(&path, reply.denies()))
    });
    let mut targets: Vec<String> = of_snippet.collect();
    targets.push("/".to_owned());
    let mut requests = BTreeSet::new();
    for location in &server.locations {
        let paths = if location.regex.is_some() {
            examples::matching(&location.path)
        } else {
            vec![location.path.clone()]
        };
        targets.extend(
            paths
                .iter()
                .flat_map(|path| variants(path, location.source.is_protected())),
        );
        requests.extend(
            paths
                .iter()
                .take(1)
                .flat_map(|path| of_clients_and_canaries(server, location, path)),
        );
    }
    requests.extend(targets.into_iter().map(|target| TestRequest {
        target,
        ..TestRequest::default()
    }));
    let is_valid = |target: &str| {
        target.starts_with('/')
            && target
                .chars()
                .all(|it| it.is_ascii_alphanumeric() || "-/._~!$&'()*+,;=:@%?".contains(it))
    };
    let has_lists = server.locations.iter().any(|it| !server.addresses(it).is_empty());
    let with_client = |it: TestRequest| {
        if has_lists && it.from.is_none() {
            it.with_any_client()
        } else {
            it
        }
    };
    requests
        .into_iter()
        .filter(|it| is_valid(&it.target))
        .map(with_client)
        .collect()
}

/// `path` and its neighbors. A protected path is also spelled in the ways that nginx treats as the same.
fn variants(path: &str, is_protected: bool) -> Vec<String> {
    let bare = path.trim_end_matches('/');
    let mut variants = vec![
        path.to_owned(),
        format!("{path}?query=1"),
        format!("{bare}/"),
        format!("{bare}/below/x.js"),
    ];
    if !bare.is_empty() {
        variants.extend([bare.to_owned(), format!("{bare}x"), path.to_ascii_uppercase()]);
    }
    if is_protected && !bare.is_empty() {
        let escaped: String = bare
            .bytes()
            .map(|it| {
                if it == b'/' {
                    "/".to_owned()
                } else {
                    format!("%{it:02X}")
                }
            })
            .collect();
        variants.extend([
            format!("/{path}"),
            format!("/x/..{path}"),
            format!("{bare}%2Fbelow"),
            escaped,
        ]);
    }
    variants
}

/// The requests for `path` from each kind of listed client, and with each header that selects or avoids a canary.
fn of_clients_and_canaries<'a>(server: &Server<'a>, location: &Location<'a>, path: &str) -> Vec<TestRequest> {
    let plain = TestRequest {
        target: path.to_owned(),
        ..TestRequest::default()
    };
    let rules = server.addresses(location);
    let ranges = rules.iter().filter_map(|rule| rule.ranges.as_ref());
    let edges = ranges.flat_map(|ranges| ranges.first().into_iter().chain(ranges.last()));
    let mut requests: Vec<_> = edges
        .map(|range| TestRequest {
            from: Some(range.first),
            ..plain.clone()
        })
        .collect();
    let Some((canary, _)) = &location.canary else {
        return requests;
    };
    let mut headers = Vec::new();
    if let Some((name, value)) = &canary.header {
        let mut values = vec!["always".to_owned(), "never".to_owned()];
        match value {
            HeaderValue::AlwaysOrNever => {}
            HeaderValue::Exact(value) => values.push(value.clone()),
            HeaderValue::Pattern(pattern) => values.extend(examples::matching(pattern.as_str())),
        }
        let is_valid = |value: &String| !value.is_empty() && value.chars().all(|it| it.is_ascii_graphic());
        headers.extend(values.into_iter().filter(is_valid).map(|value| (name.clone(), value)));
    }
    headers.extend(
        canary
            .cookie
            .iter()
            .flat_map(|name| ["always", "never"].map(|it| ("cookie".to_owned(), format!("a=b; {name}={it}")))),
    );
    requests.extend(headers.into_iter().map(|header| TestRequest {
        headers: [header].into(),
        ..plain.clone()
    }));
    requests
}
