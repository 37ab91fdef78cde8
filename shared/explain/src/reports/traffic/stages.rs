//! The stage at which each cause stops traffic, and the words for what clients got.

use super::cause::{Cause, CauseEffect};
use crate::reports::distribution::{Distribution, Stage, Stop};
use crate::reports::facts::requests::{OutcomeGroup, RequestOutcome, RuleRequests};
use crate::reports::report::Finding;
use crate::reports::words::{age, list};

/// `503`, or `gRPC status UNAVAILABLE`.
pub(super) fn status(outcome: &RequestOutcome) -> String {
    match outcome
        .grpc_status
        .filter(|status| *status > 0 && outcome.status == 200)
    {
        Some(number) => match crate::grpc_status::name(number.into()) {
            Some(name) => format!("gRPC status {name}"),
            None => format!("gRPC status {number}"),
        },
        None => outcome.status.to_string(),
    }
}

/// What clients got, to follow `got`.
pub(super) fn describe_response(responses: &OutcomeGroup) -> String {
    let outcome = &responses.outcome;
    match outcome.status {
        0 => "no response".to_owned(),
        _ if responses.failed && outcome.is_cut() && responses.cause() != Cause::Fault => {
            "a response that was cut off".to_owned()
        }
        _ if outcome.flags.contains("URX") => format!("{} after all retries", status(outcome)),
        _ => status(outcome),
    }
}

/// The stage of a cause, and a few words for it.
const fn stage_and_label(cause: Cause) -> (Stage, &'static str) {
    match cause {
        Cause::Silent => (Stage::Connection, "sent nothing"),
        Cause::ConnectionLimit => (Stage::Connection, "hit the connection limit"),
        Cause::NoProxyHeader => (Stage::ProxyHeader, "had no valid PROXY header"),
        Cause::NoServerName => (Stage::Handshake, "no server name"),
        Cause::UnknownServerName => (Stage::Handshake, "unknown server name"),
        Cause::NotTls => (Stage::Handshake, "not TLS"),
        Cause::NoClientCertificate => (Stage::Handshake, "no client certificate"),
        Cause::BadClientCertificate => (Stage::Handshake, "invalid client certificate"),
        Cause::CertificateRefused => (Stage::Handshake, "the client refused the certificate"),
        Cause::TlsParameters => (Stage::Handshake, "no common version, cipher or protocol"),
        Cause::Handshake => (Stage::Handshake, "not completed"),
        Cause::NoRequest => (Stage::Request, "sent nothing after the TLS handshake"),
        Cause::Malformed => (Stage::Request, "invalid request"),
        Cause::SlowClient => (Stage::Request, "slow client"),
        Cause::RequestHeaders => (Stage::Request, "headers too large"),
        Cause::NoRoute => (Stage::Route, "no Route matches"),
        Cause::DirectResponse => (Stage::Route, "direct response"),
        Cause::Anonymous => (Stage::Filter, "no credentials"),
        Cause::Denied => (Stage::Filter, "denied"),
        Cause::RateLimited => (Stage::Filter, "rate limit"),
        Cause::RequestBody => (Stage::Filter, "body too large"),
        Cause::Preflight => (Stage::Filter, "CORS preflight allowed"),
        Cause::PreflightRefused => (Stage::Filter, "CORS preflight refused"),
        Cause::UpgradeRefused => (Stage::Filter, "upgrade not allowed"),
        Cause::Jwks => (Stage::Filter, "JWKS unavailable"),
        Cause::ExtAuth => (Stage::Filter, "external authorization failed"),
        Cause::ExtProc => (Stage::Filter, "external processor failed"),
        Cause::Oidc => (Stage::Filter, "OIDC provider failed"),
        Cause::RateLimitService => (Stage::Filter, "rate limit service failed"),
        Cause::Fault => (Stage::Filter, "fault injection"),
        Cause::Rejected | Cause::Envoy | Cause::Unknown => (Stage::Filter, "from Envoy"),
        Cause::Connect => (Stage::Upstream, "no connection to the backend"),
        Cause::Tls => (Stage::Upstream, "TLS to the backend failed"),
        Cause::NoHealthyUpstream => (Stage::Upstream, "no healthy endpoint"),
        Cause::Overflow => (Stage::Upstream, "circuit breaker"),
        Cause::Reset => (Stage::Upstream, "reset by the backend"),
        Cause::RouteTimeout | Cause::PerTryTimeout | Cause::IdleTimeout | Cause::StreamDuration => {
            (Stage::Upstream, "timeout")
        }
        Cause::ClientGaveUp | Cause::Cancelled => (Stage::Upstream, "cancelled by the client"),
        Cause::Response => (Stage::Response, "response too large"),
        Cause::Replaced => (Stage::Response, "replaced by responseOverride"),
        Cause::NotUpgraded => (Stage::Response, "WebSocket not accepted"),
        Cause::IdleConnection => (Stage::Response, "were closed by the idle timeout"),
        Cause::NoReply => (Stage::Response, "nothing from the backend"),
        Cause::ShortReply => (Stage::Response, "got less than 1 KiB from the backend"),
        Cause::Application | Cause::GrpcError | Cause::BadRequest | Cause::ClientError | Cause::Redirect => {
            (Stage::Response, "from the backend")
        }
    }
}

/// Where `responses` stopped, and what they got.
pub(super) fn stop(responses: &OutcomeGroup) -> Stop {
    let cause = responses.cause();
    let (stage, words) = stage_and_label(cause);
    let outcome = match (stage, cause) {
        (_, Cause::Silent) if responses.outcome.status > 0 => format!("got {}", describe_response(responses)),
        (Stage::Connection | Stage::ProxyHeader, _)
        | (_, Cause::NoRequest | Cause::ShortReply | Cause::IdleConnection) => words.to_owned(),
        (_, Cause::NoRoute) if responses.outcome.status == 421 => "got 421 (misdirected)".to_owned(),
        (Stage::Handshake, _) => format!("failed the TLS handshake ({words})"),
        (_, Cause::Denied | Cause::RateLimited) if responses.clients.count() == 1 => {
            format!(
                "got {} ({words}, all from one client address)",
                describe_response(responses)
            )
        }
        _ => format!("got {} ({words})", describe_response(responses)),
    };
    let is_cut = responses.failed && responses.outcome.is_cut() && stage == Stage::Upstream;
    Stop {
        stage: if is_cut { Stage::Response } else { stage },
        count: responses.count,
        outcome,
    }
}

/// The distribution of `requests`, at `listener` or at a Route; `None` if there are none.
pub(crate) fn distribution(listener: &str, unit: &str, requests: &RuleRequests) -> Option<Distribution> {
    let mut stops: Vec<Stop> = Vec::new();
    let (preflights, others): (Vec<_>, Vec<_>) = requests.others.iter().partition(|it| it.cause() == Cause::Preflight);
    for stop in others.into_iter().map(stop) {
        match stops.iter_mut().find(|known| known.outcome == stop.outcome) {
            Some(known) => known.count += stop.count,
            None => stops.push(stop),
        }
    }
    stops.sort_by_key(|stop| (stop.stage, std::cmp::Reverse(stop.count)));
    (requests.total() > 0).then(|| Distribution {
        listener: listener.to_owned(),
        unit: unit.to_owned(),
        total: requests.total(),
        passed: requests.succeeded + preflights.iter().map(|it| it.count).sum::<u64>(),
        stops,
        estimated: requests.sampling > 1,
    })
}

/// How many of `requests` are `responses`: `all 40 recent requests`.
pub(super) fn describe_share(unit: &str, requests: &RuleRequests, responses: &OutcomeGroup) -> String {
    let number = responses.count;
    let total = requests.total();
    let run = if responses.failed {
        requests.failures_in_a_row()
    } else {
        requests.streak.length
    };
    let is_run = !requests.streak.succeeded && responses.cause().effect() != CauseEffect::Neutral && run >= number;
    let about = if requests.sampling > 1 { "about " } else { "" };
    match (number, (number * 100 + total / 2) / total.max(1)) {
        (1, _) if total == 1 => format!("the only recent {unit}"),
        _ if number == total => format!("all {total} recent {unit}s"),
        (2.., _) if is_run && number * 2 < total => format!("the last {number} of {about}{total} {unit}s"),
        (_, 0) => format!("{number} of {about}{total} recent {unit}s"),
        (_, percent) => format!("{about}{} % of recent {unit}s ({number} of {total})", percent.min(99)),
    }
}

/// Adds when `responses` were seen, and Envoy's own words for them.
pub(super) fn with_evidence(finding: Finding, responses: &OutcomeGroup) -> Finding {
    let OutcomeGroup {
        outcome,
        first,
        last,
        endpoints,
        ..
    } = responses;
    let seen = match (age(first.max(last) / 1000), age(last / 1000)) {
        (first, last) if first == last => format!("{last} ago"),
        (first, last) => format!("from {first} ago until {last} ago"),
    };
    let words = [&outcome.flags, &outcome.details, &outcome.reason]
        .map(String::as_str)
        .into_iter();
    let words = words.filter(|it| !it.is_empty()).collect::<Vec<_>>().join(" ");
    let evidence = [("seen", seen), ("Envoy", words), ("sent to", list(endpoints, "and"))];
    evidence
        .into_iter()
        .filter(|(_, text)| !text.is_empty())
        .fold(finding, |finding, (label, text)| finding.fact(label, text))
}
