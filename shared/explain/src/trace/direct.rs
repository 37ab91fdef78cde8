//! Says how far a trace through a locally translated cluster describes the running proxies.

use gateway_api::kinds::ObjectKind;

use super::report::{ExpectedResponse, Trace};
use crate::reports::explain;
use crate::reports::facts::ExplainContext;
use crate::reports::filter::Filter;
use crate::reports::findings::{CONTROLLER_REFUSES, STATUS_DIFFERS};
use crate::reports::question::{ExplainKind, ExplainQuery};
use crate::reports::report::{Finding, Layer, LayerName, ReportedObject, Verdict};
use crate::reports::status::status;

/// `trace`, without an answer that may only be the effect of unread objects or of a difference between the controllers,
/// and the reason why the proxies don't confirm it.
pub fn with_uncertainty(context: &ExplainContext<'_>, trace: Trace) -> (Trace, Option<String>) {
    let Some(reading) = context.cluster_read() else {
        return (trace, None);
    };
    let key = |object: &ReportedObject| object.object_key();
    if let Some(why) = trace
        .gateway
        .as_ref()
        .and_then(|gateway| context.why_unread(ObjectKind::Gateway, &key(gateway)))
    {
        return unknown(Trace::new(&trace.request), why);
    }
    let route = trace.winner().and_then(|route| route.object.clone());
    let question = |object: &ReportedObject| {
        Some(ExplainQuery {
            kind: ExplainKind::parse(&object.kind)?,
            key: key(object),
            all: true,
        })
    };
    let report = route
        .as_ref()
        .or(trace.gateway.as_ref())
        .and_then(question)
        .map(|it| explain(&it, context));
    let layers = report.map(|report| report.layers).unwrap_or_default();
    let is_theirs = |it: &&Finding| [STATUS_DIFFERS.code(), CONTROLLER_REFUSES.code()].contains(&it.code);
    if let Some(finding) = layers.iter().flat_map(|layer| &layer.findings).find(is_theirs) {
        return unknown(trace, format!("for {}, {}", finding.object, finding.cause));
    }
    let reason = |is_it: fn(&Layer) -> bool| layers.iter().find(|it| is_it(it)).map(|it| it.reason().to_owned());
    let unconfirmed =
        reason(|it| it.verdict == Verdict::Unknown || it.name == LayerName::Delivery && it.verdict == Verdict::No);
    if trace.succeeds() {
        // A Route that wasn't read may take precedence.
        return (trace, unconfirmed.or_else(|| reading.unread.of_routing()));
    }
    let doubt = match route {
        Some(_) if layers.iter().any(|layer| layer.verdict == Verdict::No) => return (trace, None),
        Some(_) => reason(|it| it.verdict == Verdict::Unknown && it.name <= LayerName::Snapshot),
        None => reading.unread.any().or_else(|| {
            let rows = status(context, &Filter::default()).items;
            let differing = rows.into_iter().find(|row| row.code == Some(STATUS_DIFFERS.code()))?;
            Some(format!("for {}, {}", differing.object, differing.why))
        }),
    };
    match doubt {
        Some(why) => unknown(trace, why),
        None => (trace, unconfirmed),
    }
}

fn unknown(trace: Trace, why: String) -> (Trace, Option<String>) {
    let answer = ExpectedResponse {
        status: None,
        text: "unknown".to_owned(),
        location: None,
    };
    let backends = Vec::new();
    let fix = Vec::new();
    (
        Trace {
            answer,
            cause: Some(why.clone()),
            backends,
            fix,
            sent: None,
            ..trace
        },
        Some(why),
    )
}
