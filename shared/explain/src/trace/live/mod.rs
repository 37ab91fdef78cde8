//! Live traces: where to send a real request, what the proxy reported, and how that differs from the prediction.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_translate::decision::RouteKind;
use gateway_xds::request_log::RequestLogLine;

pub use self::result::{ProbeResult, ProxyResult, Reply};
pub use self::target::{LiveProbe, LiveTarget, target};
use super::report::{Flag, LiveResult, LoggedRequest, Rating, Response, RouteCandidate, Trace};
use super::{RecentTraffic, cause, trace_one_hop, with_redirects};
use crate::reports::facts::ExplainContext;
use crate::reports::facts::provenance::source_object;
use crate::reports::report::{Finding, ReportedObject, Severity};
use crate::reports::traffic::findings::of_request;
use crate::reports::traffic::rule::ServedRule;
use crate::trace::live::access_log::AccessLogEntry;
use crate::trace::live::flags::{ResponseFlagOrigin, meaning};

pub mod access_log;
pub(super) mod flags;
mod result;
mod target;

/// [`with_probe_results`] for plain HTTP requests.
pub fn with_results(
    context: &ExplainContext<'_>,
    gateway: Option<&ObjectKey>,
    recent: Trace,
    results: &[ProxyResult],
) -> Trace {
    with_probe_results(
        context,
        gateway,
        recent,
        &results.iter().cloned().map(ProbeResult::from).collect::<Vec<_>>(),
    )
}

/// Adds the `results` of sending a request to its trace. If the configuration alone predicts them, earlier failures
/// don't count. Otherwise the cause is that of the first request that failed.
pub fn with_probe_results(
    context: &ExplainContext<'_>,
    gateway: Option<&ObjectKey>,
    recent: Trace,
    results: &[ProbeResult],
) -> Trace {
    let compared = |trace: Trace| Trace {
        live: results
            .iter()
            .map(|it| compare_with_prediction(context, &trace, it.clone()))
            .collect(),
        ..trace
    };
    let plain = trace_one_hop(context, &recent.request, gateway, RecentTraffic::Ignored).ok();
    let plain = plain.map(|plain| compared(with_redirects(context, plain)));
    // A backend that gets the wrong protocol may respond with 400, which is no recovery.
    let is_same = recent.answer.status == Some(400)
        && results
            .iter()
            .any(|it| it.answer.response().is_some_and(|it| it.status == 400));
    if let Some(plain) = plain.filter(|plain| !is_same && plain.live.iter().all(LiveResult::is_as_predicted)) {
        // A rejection only shows that the rule works if it comes from the backend.
        let is_of_backend = |it: &LiveResult| {
            it.log
                .as_ref()
                .is_some_and(|log| log.details.as_deref() == Some("via_upstream"))
        };
        let works = |it: &LiveResult| it.rating(&plain.request) == Rating::Success || is_of_backend(it);
        if plain.succeeds() && plain.live.iter().all(works) {
            return cause::after_success(context, plain);
        }
        if recent
            .findings
            .iter()
            .chain(&recent.listener_findings)
            .all(|it| it.severity != Severity::Error)
        {
            let Trace {
                findings,
                listener_findings,
                unknown,
                ..
            } = recent;
            return Trace {
                findings,
                listener_findings,
                unknown,
                ..plain
            };
        }
    }
    let finding = results.iter().find_map(|result| {
        let entry = result.log.as_ref()?.as_ref().ok()?;
        let field = |command: &str| entry.get(command).unwrap_or_default();
        let line = RequestLogLine {
            status: u16::try_from(result.answer.response()?.status).ok()?,
            flags: field("RESPONSE_FLAGS"),
            milliseconds: 0,
            route: field("ROUTE_NAME"),
            cluster: field("UPSTREAM_CLUSTER"),
            endpoint: field("UPSTREAM_HOST"),
            details: field("RESPONSE_CODE_DETAILS"),
            reason: field("UPSTREAM_TRANSPORT_FAILURE_REASON"),
            ..RequestLogLine::default()
        };
        let rule = ServedRule::named(context, &recent.fleet, line.route, Some(&recent.listener))?;
        // The caller may not be allowed to read another Route.
        recent.winner().filter(|it| it.object == Some(rule.subject()))?;
        let mut finding = of_request(&rule, &line)?;
        if rule.route.kind == RouteKind::Grpc && !recent.request.is_grpc() {
            finding.fix.insert(
                0,
                "trace a grpc:// or grpcs:// URL: this request isn't a valid gRPC call".into(),
            );
        }
        Some(finding)
    });
    let trace = compared(recent);
    let is_known = |finding: &Finding| trace.cause.as_ref().is_some_and(|cause| cause.contains(&finding.cause));
    match (
        finding,
        results.iter().find_map(|result| result::problem(&trace, result)),
    ) {
        (Some(finding), _) if is_known(&finding) => trace,
        (Some(finding), _) => cause::with_cause(&finding, trace),
        (None, Some((cause, fix))) if trace.cause.is_none() => Trace {
            cause: Some(cause),
            fix: vec![fix.into()],
            ..trace
        },
        (None, _) => trace,
    }
}

/// The result of a request in terms of our objects, compared with the prediction `predicted`.
fn compare_with_prediction(context: &ExplainContext<'_>, predicted: &Trace, probe_result: ProbeResult) -> LiveResult {
    let problem = result::problem(predicted, &probe_result).map(|(cause, _)| cause);
    let ProbeResult {
        proxy,
        answer,
        chain,
        log,
    } = probe_result;
    let mut observed = LiveResult {
        proxy,
        problem,
        chain,
        ..LiveResult::default()
    };
    match log {
        Some(Ok(entry)) => observed.log = Some(summarize_log_entry(context, predicted, &entry, answer.response())),
        Some(Err(why)) => observed.unlogged = Some(why),
        None => {}
    }
    match answer {
        Reply::Response(response) => observed.response = Some(response),
        Reply::Reached(how) => observed.connection = Some(how),
        Reply::Inconclusive(why) => observed.inconclusive = Some(why),
        Reply::NotTls => observed.failure = Some("the reply to the TLS handshake isn't TLS".to_owned()),
        Reply::Alert(why) | Reply::Closed(why) | Reply::Failed(why) => observed.failure = Some(why),
    }
    // The prediction is for a client that meets the requirements.
    if observed.response.is_some() || predicted.requires.iter().all(|it| it.met) {
        observed.differences = differences(predicted, observed.response.as_ref(), observed.log.as_ref());
    }
    observed
}

fn summarize_log_entry(
    context: &ExplainContext<'_>,
    predicted: &Trace,
    entry: &AccessLogEntry,
    response: Option<&Response>,
) -> LoggedRequest {
    let (object, rule) = entry
        .get("ROUTE_NAME")
        .and_then(|name| source_object(context, name))
        .unzip();
    let number = |command: &str| entry.get(command)?.parse().ok();
    let cluster = entry.get("UPSTREAM_CLUSTER").map(str::to_owned);
    let endpoint = entry.get("UPSTREAM_HOST").map(str::to_owned);
    let backend = || {
        let named = predicted
            .backends
            .iter()
            .find(|backend| Some(&backend.cluster) == cluster.as_ref());
        let name = named.map(|backend| backend.name.clone()).or_else(|| cluster.clone())?;
        let at = endpoint
            .as_ref()
            .map(|endpoint| format!(" at {endpoint}"))
            .unwrap_or_default();
        let reason = entry
            .get("UPSTREAM_TRANSPORT_FAILURE_REASON")
            .map(|reason| format!(": {reason}"));
        Some(format!("{name}{at}{}", reason.unwrap_or_default()))
    };
    let flag = |flag: &str| {
        let Some((flag_origin, meaning)) = meaning(flag) else {
            let meaning = "unknown response flag".to_owned();
            return Flag {
                flag: flag.to_owned(),
                meaning,
                object: None,
            };
        };
        let gateway = || predicted.gateway.as_ref().map(ToString::to_string);
        let object = match flag_origin {
            ResponseFlagOrigin::Backend => backend(),
            ResponseFlagOrigin::Route => object.as_ref().map(ToString::to_string).or_else(gateway),
            ResponseFlagOrigin::Gateway => gateway(),
            ResponseFlagOrigin::Client => None,
        };
        let is_down = flag == "UAEX" && entry.get("RESPONSE_CODE_DETAILS") == Some("ext_authz_error");
        let meaning = if is_down {
            "the external authorization service couldn't be reached"
        } else {
            meaning
        };
        Flag {
            flag: flag.to_owned(),
            meaning: meaning.to_owned(),
            object,
        }
    };
    let flags = entry
        .get("RESPONSE_FLAGS")
        .unwrap_or_default()
        .split(',')
        .filter(|flag| !flag.is_empty());
    // We disconnect from a stream, and either side may close a WebSocket.
    let is_websocket = response.is_some_and(|it| it.status == 101);
    let is_cut = is_websocket || response.is_some_and(|it| it.unfinished);
    let is_normal = |flag: &str| (is_cut && matches!(flag, "DC" | "DR")) || (is_websocket && flag == "UC");
    let is_ended_by_us = flags.clone().any(is_normal);
    let flags = flags.filter(|flag| !is_normal(flag)).map(flag).collect();
    let details = match entry.get("RESPONSE_CODE_DETAILS") {
        _ if is_ended_by_us => None,
        // The backend has responded with another status than 101.
        Some("websocket_handshake_unsuccessful") => Some("via_upstream"),
        details => details,
    };
    LoggedRequest {
        object,
        rule: rule.flatten(),
        milliseconds: number("DURATION"),
        backend_milliseconds: number("RESP(X-ENVOY-UPSTREAM-SERVICE-TIME)"),
        details: details.map(str::to_owned),
        flags,
        cluster,
        endpoint,
    }
}

/// The differences between result and prediction, one sentence each.
fn differences(predicted: &Trace, response: Option<&Response>, log: Option<&LoggedRequest>) -> Vec<String> {
    let mut found = Vec::new();
    let winner = predicted.winner();
    let name = |object: Option<&ReportedObject>, rule: Option<usize>| {
        let rule = rule.map(|rule| format!(", rule {rule}")).unwrap_or_default();
        object.map_or_else(
            || "no Route".to_owned(),
            |object| format!("{} {}{rule}", object.kind, object.key()),
        )
    };
    if let Some(log) = log.filter(|log| log.object.is_some() || log.flags.iter().any(|flag| flag.flag == "NR")) {
        let meant = winner.map_or((None, None), |RouteCandidate { object, rule, .. }| {
            (object.as_ref(), *rule)
        });
        let want = name(meant.0, meant.1);
        let got = name(log.object.as_ref(), log.rule);
        if want != got {
            found.push(format!(
                "expected {want} to match, but {got} did: the proxy may have a different configuration"
            ));
        }
    }
    let Some(response) = response else {
        if predicted.answer.status.is_some() || predicted.sent.is_some() {
            found.push("expected a response, but got none".to_owned());
        }
        return found;
    };
    // Any details but `via_upstream` mean that Envoy responded, not a backend.
    let by_envoy = log
        .and_then(|log| log.details.as_deref())
        .filter(|details| *details != "via_upstream");
    match predicted.answer.status {
        Some(status) if response.grpc_status == Some(result::grpc_status_for(status)) => {}
        Some(status) if status != response.status => {
            found.push(format!("expected {status}, but got {}", response.status));
        }
        Some(_) if predicted.answer.location.is_some() && predicted.answer.location != response.location => {
            let leads = response.location.as_deref().unwrap_or("missing");
            found.push(format!("the redirect location is {leads}"));
        }
        None if predicted.sent.is_some() => {
            found.extend(
                by_envoy.map(|why| format!("expected a response from a backend, but Envoy responded directly: {why}")),
            );
        }
        _ => {}
    }
    found
}

#[cfg(test)]
mod tests {
    use super::super::report::UpstreamRequest;
    use super::super::request::Request;
    use super::*;

    fn route(name: &str) -> ReportedObject {
        ReportedObject {
            kind: "HTTPRoute".to_owned(),
            namespace: "shop".to_owned(),
            name: name.to_owned(),
            generation: None,
            origin: None,
        }
    }

    #[test]
    fn live_result_that_differs_from_the_prediction_is_described() {
        let cart = RouteCandidate {
            object: Some(route("cart")),
            rule: Some(0),
            matches: String::new(),
            taken: true,
            fits: true,
            unsure: false,
            why: String::new(),
        };
        let mut predicted = Trace::new(&Request::parse("GET", "h", &[], None).unwrap());
        predicted.considered.push(cart);
        predicted.sent = Some(UpstreamRequest {
            host: None,
            path: "/".to_owned(),
        });
        let came = |status| Response {
            status,
            ..Response::default()
        };
        let log = |name: &str, details: &str| LoggedRequest {
            object: Some(route(name)),
            rule: Some(0),
            details: Some(details.to_owned()),
            ..LoggedRequest::default()
        };
        let well = log("cart", "via_upstream");
        assert_eq!(
            differences(&predicted, Some(&came(404)), Some(&well)),
            Vec::<String>::new()
        );
        assert_eq!(
            differences(&predicted, Some(&came(200)), Some(&log("other", "via_upstream"))),
            [
                "expected HTTPRoute shop/cart, rule 0 to match, but HTTPRoute shop/other, rule 0 did: the proxy may have a different \
              configuration"
            ]
        );
        assert_eq!(
            differences(&predicted, Some(&came(503)), Some(&log("cart", "no_healthy_upstream"))),
            ["expected a response from a backend, but Envoy responded directly: no_healthy_upstream"]
        );
        assert_eq!(
            differences(&predicted, None, None),
            ["expected a response, but got none"]
        );
        predicted.answer.status = Some(301);
        assert_eq!(
            differences(&predicted, Some(&came(404)), Some(&well)),
            ["expected 301, but got 404"]
        );
        predicted.answer.location = Some("https://h/".to_owned());
        assert_eq!(
            differences(&predicted, Some(&came(301)), Some(&well)),
            ["the redirect location is missing"]
        );
    }
}
