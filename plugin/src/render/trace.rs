//! Renders the trace of one request: one line per stage, and the final response.

use gateway_shared::reports::report::{ReportedObject, Severity, Verdict};
use gateway_shared::trace::report::{
    FilterStep, Flag, LiveResult, LoggedRequest, Rating, Response, RouteCandidate, ServedChain, Trace, TracedBackend,
};

use super::style::{Mark, Style, Tone};
use super::text::wrap;

/// The column where the text after the labels begins.
const TEXT: usize = 11;

/// How many non-matching routes are shown when no route matches.
const NEAREST: usize = 5;

/// The trace as text, with `all` routes that were considered.
pub fn trace(trace: &Trace, style: &Style, all: bool) -> String {
    let Trace {
        api_version: _,
        kind: _,
        request,
        fleet: _,
        addresses,
        gateway,
        listener,
        requires,
        host,
        routes,
        considered,
        client,
        filters,
        changes,
        backends,
        sent: _,
        answer,
        cause,
        fix,
        findings: _,
        listener_findings: _,
        unknown,
        live,
        unsent,
        redacted,
        source: _,
    } = trace;
    let from = request.from.map(|from| format!(" from {from}")).unwrap_or_default();
    let mut text = style.paint(Tone::Strong, &format!("{request}{from}")) + "\n\n";
    let mut write_line = |label: &str, content: &str| line(&mut text, label, content, style);
    let at = gateway.as_ref().map_or_else(
        || {
            if host.is_some() || !considered.is_empty() {
                "a Gateway you may not read"
            } else {
                "no Gateway"
            }
            .to_owned()
        },
        |gateway| {
            let listener = if listener.is_empty() {
                String::new()
            } else {
                format!(", listener {listener}")
            };
            format!("{gateway}{listener}")
        },
    );
    let address = match addresses.as_slice() {
        [] => format!("port {}", request.port),
        [address, ..] if address.contains(':') => format!("[{address}]:{}", request.port),
        [address, ..] => format!("{address}:{}", request.port),
    };
    write_line("address", &format!("{address} → {at}"));
    for (index, requirement) in requires.iter().enumerate() {
        write_line(if index == 0 { "requires" } else { "" }, &requirement.text);
    }
    if let Some(host) = host {
        let routes = if *routes == 1 {
            "1 route".to_owned()
        } else {
            format!("{routes} routes")
        };
        write_line("host", &format!("{host}, with {routes}"));
    }
    let shown: Vec<&RouteCandidate> = match trace.winner() {
        _ if all => considered.iter().collect(),
        Some(_) => considered
            .iter()
            .filter(|route| route.taken || route.fits || route.unsure)
            .collect(),
        None => considered.iter().take(NEAREST).collect(),
    };
    for (index, route) in shown.iter().enumerate() {
        write_line(if index == 0 { "route" } else { "" }, &route_line(route, style));
    }
    if let Some(client) = client {
        write_line("client", client);
    }
    for (
        index,
        FilterStep {
            filter: _,
            does,
            unsure,
            policy,
            details,
        },
    ) in filters.iter().enumerate()
    {
        let sign = if *unsure {
            style.painted_sign(Mark::Unknown) + " "
        } else {
            String::new()
        };
        let policy = policy.as_ref().map(|policy| format!(" ({policy})")).unwrap_or_default();
        write_line(
            if index == 0 { "filters" } else { "" },
            &format!("{sign}{does}{policy}"),
        );
        details.iter().for_each(|detail| write_line("", detail));
    }
    for (index, change) in changes.iter().enumerate() {
        write_line(if index == 0 { "changes" } else { "" }, change);
    }
    for (index, backend) in backends.iter().enumerate() {
        write_line(
            if index == 0 { "backend" } else { "" },
            &backend_line(backend, backends.len(), style),
        );
        backend.notes.iter().for_each(|note| write_line("", note));
    }
    write_line(
        "answer",
        &format!("{} {}", sign(trace.rating(), style), trace.conditional_answer()),
    );
    unknown
        .iter()
        .for_each(|why| write_line("", &format!("not confirmed, because {why}")));
    redacted.iter().for_each(|note| write_line("", note));
    if let Some(cause) = cause.as_ref().filter(|cause| **cause != answer.text) {
        write_line("cause", cause);
    }
    for (index, fix) in fix.iter().enumerate() {
        write_line(if index == 0 { "fix" } else { "or" }, &fix.text);
    }
    for finding in trace.other_findings() {
        let (label, mark) = if finding.severity == Severity::Error {
            ("error", Mark::No)
        } else {
            ("warning", Mark::Warning)
        };
        write_line(
            label,
            &format!("{} {} ({})", style.painted_sign(mark), finding.cause, finding.code),
        );
        finding
            .fix
            .iter()
            .take(1)
            .for_each(|fix| write_line("", &format!("fix: {}", fix.text)));
    }
    for observed in live {
        for (index, part) in live_result_lines(observed, trace, style).iter().enumerate() {
            write_line(if index == 0 { "live" } else { "" }, part);
        }
        for (index, difference) in observed.differences.iter().enumerate() {
            write_line(if index == 0 { "differs" } else { "" }, difference);
        }
    }
    if let Some(why) = unsent {
        write_line(
            "live",
            &format!("{} not sent: {why}", style.painted_sign(Mark::Unknown)),
        );
    }
    text
}

fn sign(rating: Rating, style: &Style) -> String {
    style.painted_sign(match rating {
        Rating::Success => Mark::Yes,
        Rating::Warning => Mark::Warning,
        Rating::Neutral => Mark::NotReached,
        Rating::Unknown => Mark::Unknown,
        Rating::Failure => Mark::No,
    })
}

/// `✓ 200 after 12 ms from envoy-infra-edge-5d9c7-x2k`, and below it what the proxy logged for the request.
fn live_result_lines(observed: &LiveResult, trace: &Trace, style: &Style) -> Vec<String> {
    let LiveResult {
        proxy,
        response,
        connection,
        inconclusive,
        failure,
        problem,
        chain,
        log,
        unlogged,
        differences: _,
    } = observed;
    // A redirect that matches the prediction may be part of a loop.
    let loops = trace.answer.location.is_some() && !trace.succeeds();
    let sign = sign(
        if loops {
            Rating::Failure
        } else {
            observed.rating(&trace.request)
        },
        style,
    );
    let mut lines = Vec::new();
    if let Some(response) = response {
        let Response {
            status,
            milliseconds,
            location,
            grpc_status,
            certificate,
            unfinished,
        } = response;
        let grpc = grpc_status
            .zip(response.grpc_name())
            .map(|(code, name)| format!(", grpc-status {code} ({name}),"));
        let more = if *unfinished { ", still streaming" } else { "" };
        let location = location
            .as_ref()
            .map(|location| format!(", redirects to {location}"))
            .unwrap_or_default();
        lines.push(format!(
            "{sign} {status}{} after {milliseconds} ms from {proxy}{more}{location}",
            grpc.unwrap_or_default()
        ));
        let unverified = certificate.as_ref().filter(|_| chain.is_none());
        lines.extend(unverified.map(|shown| format!("certificate (not verified): {shown}")));
    }
    lines.extend(
        connection
            .iter()
            .chain(inconclusive)
            .map(|what| format!("{sign} through {proxy}: {what}")),
    );
    lines.extend(
        failure
            .as_ref()
            .map(|why| format!("{sign} no response from {proxy}: {why}")),
    );
    lines.extend(problem.clone().filter(|_| *problem != trace.cause));
    if let Some(ServedChain {
        certificate,
        verdict,
        reason,
    }) = chain
    {
        let (mark, word) = match verdict {
            Verdict::Yes => (Mark::Yes, "verified"),
            Verdict::No => (Mark::No, "invalid"),
            Verdict::Unknown | Verdict::NotReached => (Mark::Unknown, "not verified"),
        };
        lines.extend([
            format!("certificate {certificate}"),
            format!("{} {word}: {reason}", style.painted_sign(mark)),
        ]);
    }
    if let Some(LoggedRequest {
        object,
        rule,
        cluster,
        endpoint,
        milliseconds: _,
        backend_milliseconds,
        details,
        flags,
    }) = log
    {
        let rule = rule.map(|rule| format!(", rule {rule}")).unwrap_or_default();
        let took = object
            .as_ref()
            .map_or_else(|| "no Route".to_owned(), |object| format!("{object}{rule}"));
        let to = endpoint
            .as_ref()
            .or(cluster.as_ref())
            .map(|to| format!(" → {to}"))
            .unwrap_or_default();
        let time = backend_milliseconds
            .map(|it| format!(", which took {it} ms"))
            .unwrap_or_default();
        lines.push(format!("{took}{to}{time}"));
        lines.extend(flags.iter().map(|Flag { flag, meaning, object }| {
            let object = object.as_ref().map(|object| format!(" ({object})")).unwrap_or_default();
            format!("{flag}: {meaning}{object}")
        }));
        if flags.is_empty() {
            let own = details.as_ref().filter(|details| *details != "via_upstream");
            lines.extend(own.map(|details| format!("local reply from Envoy: {details}")));
        }
    }
    let unknown = style.painted_sign(Mark::Unknown);
    lines.extend(
        unlogged
            .as_ref()
            .map(|why| format!("{unknown} no access log entry: {why}")),
    );
    lines
}

/// `✓ HTTPRoute shop/cart, rule 0: PathPrefix /api`, and why it doesn't match the request.
fn route_line(route: &RouteCandidate, style: &Style) -> String {
    let RouteCandidate {
        object,
        rule,
        matches,
        taken,
        fits: _,
        unsure,
        why,
    } = route;
    let sign = style.painted_sign(match (taken, unsure) {
        (true, _) => Mark::Yes,
        (false, true) => Mark::Unknown,
        (false, false) => Mark::NotReached,
    });
    let object = object
        .as_ref()
        .map_or_else(|| "a Route you may not read".to_owned(), ReportedObject::to_string);
    let rule = rule.map(|rule| format!(", rule {rule}")).unwrap_or_default();
    let why = if why.is_empty() {
        String::new()
    } else {
        format!(" ({why})")
    };
    format!("{sign} {object}{rule}: {matches}{why}")
}

/// `✓ Service shop/cart:80 → 10.1.0.4:8080`.
fn backend_line(backend: &TracedBackend, of: usize, style: &Style) -> String {
    const NAMED: usize = 3;
    let TracedBackend {
        name,
        cluster: _,
        percent,
        endpoints,
        trouble,
        panic_mode: _,
        notes,
    } = backend;
    let sign = style.painted_sign(match trouble {
        Some(_) => Mark::No,
        None if notes.is_empty() => Mark::Yes,
        None => Mark::Warning,
    });
    let share = if of > 1 {
        format!("{percent} % to ")
    } else {
        String::new()
    };
    let mut named: Vec<String> = endpoints.iter().take(NAMED).cloned().collect();
    if endpoints.len() > NAMED {
        named.push(format!("{} more", endpoints.len() - NAMED));
    }
    let endpoints = if named.is_empty() {
        String::new()
    } else {
        format!(" → {}", named.join(", "))
    };
    let trouble = trouble
        .as_ref()
        .map(|trouble| format!(": {trouble}"))
        .unwrap_or_default();
    format!("{sign} {share}{name}{endpoints}{trouble}")
}

/// One case of a file: `✓ GET http://shop.example.com/cart  HTTPRoute shop/checkout`, and what is wrong below it.
pub fn case(title: &str, trace: &Trace, wrong: &[String], style: &Style) -> String {
    let mark = if wrong.is_empty() { Mark::Yes } else { Mark::No };
    let taken = trace
        .winner()
        .and_then(|route| route.object.as_ref())
        .map(|route| format!("  {route}"));
    let mut text = format_line!("{} {title}{}", style.painted_sign(mark), taken.unwrap_or_default());
    for wrong in wrong {
        text.push_str(&format_line!("    {wrong}"));
    }
    text
}

/// `label      text`, wrapped.
fn line(text: &mut String, label: &str, content: &str, style: &Style) {
    for (index, part) in wrap(content, style.width.saturating_sub(TEXT)).iter().enumerate() {
        let label = if index == 0 { label } else { "" };
        text.push_str(format!("{label:<TEXT$}{part}").trim_end());
        text.push('\n');
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::super::snapshots::{check, documents};
    use super::*;

    /// A request to `shop.example.com/api/cart`, with `more` members.
    fn trace_with(more: &Value) -> Trace {
        let object =
            |kind: &str, namespace: &str, name: &str| json!({"kind": kind, "namespace": namespace, "name": name});
        let mut trace = json!({
            "apiVersion": "v",
            "kind": "Trace",
            "request": {"method": "GET", "secure": false, "address": "shop.example.com", "port": 80,
                        "authority": "shop.example.com", "path": "/api/cart", "from": "203.0.113.7"},
            "gateway": object("Gateway", "infra", "edge"),
            "listener": "http",
            "addresses": ["172.30.0.1"],
            "host": "shop.example.com",
            "routes": 3,
            "considered": [
                {"object": object("HTTPRoute", "shop", "beta"), "rule": 1, "matches": "PathPrefix /api, header x-who 1",
                 "taken": false, "fits": false, "unsure": true, "why": "nobody but Envoy can tell"},
                {"object": object("HTTPRoute", "shop", "cart"), "rule": 0, "matches": "PathPrefix /api", "taken": true, "fits": true},
                {"object": object("HTTPRoute", "shop", "legacy"), "rule": 2, "matches": "PathPrefix /api", "taken": false,
                 "fits": true, "why": "fits too, and comes later: the route that takes it has precedence"},
                {"object": object("HTTPRoute", "shop", "other"), "rule": 0, "matches": "PathPrefix /other", "taken": false,
                 "fits": false, "why": "another path"},
            ],
            "client": "203.0.113.7, by the header x-forwarded-for",
            "filters": [
                {"filter": "envoy.filters.http.local_ratelimit", "unsure": true,
                 "does": "lets 10 requests through in 60 s, and answers more with 429"},
                {"filter": "envoy.filters.http.router", "does": "answers 504 if the backend takes more than 5 s"},
            ],
            "changes": ["adds x-shop 1", "rewrites the path to /cart"],
            "backends": [{"name": "Service shop/web:8080", "cluster": "c", "percent": 100, "endpoints": ["10.244.0.7:3001"]}],
            "answer": {"text": "the response of Service shop/web:8080"},
        });
        let (Some(trace_of), Some(more)) = (trace.as_object_mut(), more.as_object()) else {
            panic!()
        };
        trace_of.extend(more.clone());
        serde_json::from_value(trace).unwrap()
    }

    #[test]
    fn trace_output_matches_snapshots() {
        let why = "no endpoint takes connections: the last 18 attempts failed";
        let refused = trace_with(&json!({
            "backends": [{"name": "Service shop/web:8080", "cluster": "c", "percent": 100, "endpoints": ["10.244.0.7:3001"], "trouble": why}],
            "answer": {"status": 503, "text": format!("503 from Envoy: {why}")},
            "cause": "the endpoint of cluster httproute/shop/cart/rule/0 takes no connection (EGX-5105)",
            "fix": [{"text": "See whether the backend listens on that address and port, and whether a firewall is between."}],
        }));
        documents("trace", &refused);
        check("trace", |style| trace(&refused, style, false));
        let ailing = trace_with(&json!({
            "backends": [{"name": "Service shop/web:8080", "cluster": "c", "percent": 100,
                          "endpoints": ["10.244.0.7:3001", "10.244.0.8:3001"],
                          "notes": ["10.244.0.8:3001, for 40 s at least: 12 attempts failed, none went well"]}],
        }));
        check("trace-all", |style| trace(&ailing, style, true));
    }

    #[test]
    fn trace_cases_output_matches_snapshot() {
        let found = trace_with(&json!({}));
        let wrong = ["expected status 301, got what shop/web answers".to_owned()];
        check("cases", |style| {
            case("the cart", &found, &[], style) + &case("GET http://h/", &found, &wrong, style)
        });
    }

    #[test]
    fn live_trace_output_matches_snapshots() {
        let cart = json!({"kind": "HTTPRoute", "namespace": "shop", "name": "cart"});
        let live = trace_with(&json!({"live": [
            {
                "proxy": "envoy-infra-edge-5d9c7-x2k",
                "response": {"status": 200, "milliseconds": 12, "certificate": "for *.example.com, by CN=Example, until Jan 31 2027"},
                "log": {"object": cart, "rule": 0, "cluster": "c", "endpoint": "10.244.0.7:3001", "backendMilliseconds": 9, "details": "via_upstream"},
            },
            {
                "proxy": "envoy-infra-edge-5d9c7-p8w",
                "response": {"status": 503, "milliseconds": 3},
                "log": {"object": cart, "rule": 0, "cluster": "c", "endpoint": "10.244.0.7:3001", "flags": [
                    {"flag": "UF", "meaning": "the connection to the backend failed", "object": "Service shop/web:8080 at 10.244.0.7:3001"},
                ]},
                "differences": ["a backend was to answer, and Envoy itself did: upstream_reset_before_response_started"],
            },
            {
                "proxy": "envoy-infra-edge-5d9c7-zz1",
                "failure": "there was no answer within 6 s",
                "unlogged": "the access log is sent to a service",
                "differences": ["an answer was foretold, and there was none"],
            },
        ]}));
        check("trace-live", |style| trace(&live, style, false));
        let unsent = trace_with(&json!({"unsent": "port 80 carries bytes, not requests"}));
        check("trace-unsent", |style| trace(&unsent, style, false));
    }
}
