//! Derives requests from the servers: each host and path, and the cases at their edges.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kubernetes::metadata::ObjectKey;

use super::batches::{InvolvedIngresses, NamedServer, ProbeBatch, REQUESTS_PER_BATCH, host_groups};
use super::examples;
use super::outcome::{KnownDifference, Prediction, ServerName, TestRequest};
use crate::annotations::canary::{Canary, HeaderValue};
use crate::annotations::snippets::SnippetPath;
use crate::controller::NginxController;
use crate::manifests::gateway::Gateway;
use crate::nginx::predict::predict;
use crate::nginx::servers::{Location, Server, Servers, wildcards_above};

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

/// Adds the probes for `servers` to `probes`.
pub(crate) fn derive(
    gateway: &Gateway,
    servers: &Servers<'_>,
    controller: &NginxController,
    probes: &mut Vec<Probe>,
) -> Vec<ProbeBatch> {
    let mut batches = Vec::new();
    for (index, hosts) in host_groups(servers).iter().enumerate() {
        let mut requests = requests_for_hosts(gateway, hosts, servers);
        if index == 0 {
            for target in ["/", &controller.health_path] {
                requests.insert(request_to(UNKNOWN_HOST, target), None);
            }
        }

        let involved = InvolvedIngresses::new(hosts, servers);
        let size = if involved.depend_on_path() {
            REQUESTS_PER_BATCH
        } else {
            usize::MAX
        };
        for requests in Vec::from_iter(requests).chunks(size) {
            batches.push(ProbeBatch {
                probes: probes.len()..probes.len() + requests.len(),
                ingresses: involved.for_requests(requests.iter().map(|(request, _)| request)),
            });
            for (request, known_difference) in requests {
                let mut prediction = predict(servers, controller, request);
                prediction.known_difference = known_difference.or(prediction.known_difference);
                probes.push(Probe {
                    gateway: gateway.key.clone(),
                    request: request.clone(),
                    prediction,
                });
            }
        }
    }
    batches
}

/// The requests for `hosts`. Some are meant to show a known difference.
fn requests_for_hosts(
    gateway: &Gateway,
    hosts: &[NamedServer<'_, '_>],
    servers: &Servers<'_>,
) -> BTreeMap<TestRequest, Option<KnownDifference>> {
    let mut requests = BTreeMap::new();
    for &(name, server) in hosts {
        if let Some(suffix) = name.strip_prefix('*') {
            let deep_host = format!("two.labels{suffix}");
            requests.insert(request_to(&deep_host, "/"), Some(KnownDifference::WildcardDepth));
        }

        let other_names = other_server_names(gateway, name, hosts, servers);
        let main_paths: BTreeSet<&str> = server.locations.iter().map(|location| location.path.as_str()).collect();
        for mut request in requests_for_server(server) {
            request.host = example_host(name);
            requests.insert(request.clone(), None);
            if !gateway.serves_tls(name) {
                continue;
            }
            request.is_secure = true;
            if main_paths.contains(request.target.as_str()) && request.headers.is_empty() {
                for server_name in other_names.iter().cloned() {
                    requests.insert(
                        TestRequest {
                            server_name,
                            ..request.clone()
                        },
                        None,
                    );
                }
            }
            requests.insert(request, None);
        }
    }
    requests
}

/// The server names that select another listener than that of the host `name`: none, one below each wildcard above it,
/// and that of another of `hosts`.
fn other_server_names(
    gateway: &Gateway,
    name: &str,
    hosts: &[NamedServer<'_, '_>],
    servers: &Servers<'_>,
) -> Vec<ServerName> {
    // The other listeners pass the connection through, or ask for a certificate that a probe lacks.
    let is_open = |(other, server): &NamedServer<'_, '_>| {
        *other != name
            && gateway.has_own_listener(other)
            && server.passthrough().is_none()
            && server.required_certificates().is_none()
    };
    let wildcards = wildcards_above(name, servers).into_iter().filter(is_open);
    let neighbor = hosts.iter().copied().find(is_open);

    let mut names = vec![ServerName::Absent];
    for (other, _) in wildcards.chain(neighbor) {
        names.push(ServerName::Other(example_host(other)));
    }
    names
}

/// A host that the server `name` takes.
fn example_host(name: &str) -> String {
    match name.strip_prefix('*') {
        Some(suffix) => format!("any-name{suffix}"),
        None if name.is_empty() => UNKNOWN_HOST.to_owned(),
        None => name.to_owned(),
    }
}

fn request_to(host: &str, target: &str) -> TestRequest {
    TestRequest {
        host: host.to_owned(),
        ..request_for(target)
    }
}

/// A plain HTTP request for `target`, without a host.
fn request_for(target: &str) -> TestRequest {
    TestRequest {
        target: target.to_owned(),
        ..TestRequest::default()
    }
}

/// The requests for a server, as plain HTTP and without a host.
fn requests_for_server(server: &Server<'_>) -> BTreeSet<TestRequest> {
    let mut requests = vec![request_for("/")];
    for (snippet_path, reply) in server.snippet_locations() {
        for path in snippet_examples(snippet_path) {
            requests.extend(variants(&path, reply.denies()).iter().map(|target| request_for(target)));
        }
    }
    for location in &server.locations {
        requests.extend(requests_for_location(server, location));
    }
    requests.retain(|request| is_valid_target(&request.target));

    let has_address_lists = server
        .locations
        .iter()
        .any(|location| !server.addresses(location).is_empty());
    if has_address_lists {
        for request in &mut requests {
            request.from = Some(request.client());
        }
    }
    requests.into_iter().collect()
}

fn snippet_examples(path: &SnippetPath) -> Vec<String> {
    match path {
        SnippetPath::Exact(path) | SnippetPath::Beginning(path) => vec![path.clone()],
        SnippetPath::Regex {
            pattern,
            ignores_case: _,
            compiled: _,
        } => examples::matching(pattern),
    }
}

fn requests_for_location<'a>(server: &Server<'a>, location: &Location<'a>) -> Vec<TestRequest> {
    let paths = if location.regex.is_some() {
        examples::matching(&location.path)
    } else {
        vec![location.path.clone()]
    };

    let mut requests = Vec::new();
    for path in &paths {
        for target in variants(path, location.source.is_protected()) {
            requests.push(request_for(&target));
        }
    }
    if let Some(path) = paths.first() {
        requests.extend(requests_from_listed_clients(server, location, path));
        if let Some((canary, _)) = &location.canary {
            requests.extend(requests_for_canary(canary, path));
        }
    }
    requests
}

fn is_valid_target(target: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-/._~!$&'()*+,;=:@%?".contains(c);
    target.starts_with('/') && target.chars().all(is_allowed)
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
        variants.extend([
            format!("/{path}"),
            format!("/x/..{path}"),
            format!("{bare}%2Fbelow"),
            escape_all_but_slashes(bare),
        ]);
    }
    variants
}

fn escape_all_but_slashes(path: &str) -> String {
    let mut escaped = String::new();
    for byte in path.bytes() {
        match byte {
            b'/' => escaped.push('/'),
            _ => escaped.push_str(&format!("%{byte:02X}")),
        }
    }
    escaped
}

/// The requests for `path` from the first and the last range of each address rule.
fn requests_from_listed_clients<'a>(server: &Server<'a>, location: &Location<'a>, path: &str) -> Vec<TestRequest> {
    let mut requests = Vec::new();
    for rule in server.addresses(location) {
        let Some(ranges) = rule.ranges else { continue };
        for range in ranges.first().into_iter().chain(ranges.last()) {
            requests.push(TestRequest {
                from: Some(range.first),
                ..request_for(path)
            });
        }
    }
    requests
}

/// The requests for `path` with each header or cookie that selects or avoids `canary`.
fn requests_for_canary(canary: &Canary, path: &str) -> Vec<TestRequest> {
    let with_header = |name: &str, value: String| TestRequest {
        headers: BTreeMap::from([(name.to_owned(), value)]),
        ..request_for(path)
    };

    let mut requests = Vec::new();
    if let Some((name, selecting)) = &canary.header {
        for value in header_examples(selecting) {
            requests.push(with_header(name, value));
        }
    }
    if let Some(name) = &canary.cookie {
        for value in ["always", "never"] {
            requests.push(with_header("cookie", format!("a=b; {name}={value}")));
        }
    }
    requests
}

/// The values to try for the header of a canary.
fn header_examples(selecting: &HeaderValue) -> Vec<String> {
    let mut values = vec!["always".to_owned(), "never".to_owned()];
    match selecting {
        HeaderValue::AlwaysOrNever => {}
        HeaderValue::Exact(value) => values.push(value.clone()),
        HeaderValue::Pattern { pattern, compiled: _ } => values.extend(examples::matching(pattern.as_str())),
    }
    values.retain(|value| !value.is_empty() && value.chars().all(|c| c.is_ascii_graphic()));
    values
}
