//! The finding for requests that Envoy rejects with 431, before it knows their Route.

use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::RawKind::ClientTrafficPolicy;
use gateway_evidence::requests::RequestOutcome;
use gateway_findings::catalogue::TOO_LARGE;
use gateway_findings::fix::Fix;
use gateway_findings::query::ExplainKind;
use gateway_findings::report::Finding;
use gateway_translate::fleets::fleet::{GatewayContext, ListenerContext};
use serde_json::json;

use crate::facts::{ExplainContext, value_at};
use crate::traffic::limits::{MAY_BE_INTENDED, ONLY_IF_NEEDED};

/// Envoy's default limit for the headers of a request.
pub const DEFAULT_HEADER_LIMIT_KIB: u32 = 60;
/// The highest limit that Envoy accepts.
const MAX_HEADER_LIMIT_KIB: u32 = 8192;
const LIMIT: &str = "spec.headers.maxRequestHeaderLimit";

/// The finding for a 431 at one of `listeners`. It is about the one with the lowest limit.
/// `None` if there is no HTTP listener.
pub(crate) fn too_large<'f>(
    context: &ExplainContext<'_>,
    listeners: impl Iterator<Item = (&'f GatewayContext, &'f ListenerContext)>,
    outcome: &RequestOutcome,
) -> Option<Finding> {
    let (kibibytes, (gateway, listener)) = listeners
        .filter_map(|(gateway, listener)| Some((header_limit(context, gateway, listener)?, (gateway, listener))))
        .min_by_key(|(kibibytes, _)| *kibibytes)?;
    let gateway_key = gateway.gateway.key();
    let gateway_subject = context.subject_of(ExplainKind::Gateway, &gateway_key);
    if outcome.details.contains("too_many_headers") {
        let finding = TOO_LARGE.found(
            gateway_subject,
            "the request has more than Envoy's limit of 100 headers",
        );
        return Some(finding.fix("send fewer headers"));
    }

    let policy = super::handshakes::policy(context, (gateway, listener));
    let is_configured =
        policy.is_some_and(|policy| value_at(&policy.spec, LIMIT.trim_start_matches("spec.")).is_some());
    let note = if is_configured { "" } else { " (the default)" };
    let name = &listener.listener.name;
    let cause = format!("the request headers are larger than the limit of {kibibytes}Ki{note} at listener {name}");

    let raised = format!("{}Ki", (2 * kibibytes).min(MAX_HEADER_LIMIT_KIB));
    let (finding, raise) = match policy {
        Some(policy) => {
            let object = context.subject_of(ExplainKind::Raw(ClientTrafficPolicy), &policy.id.key);
            let raise = Fix::set_within(&object, &policy.manifest(), LIMIT, raised);
            (TOO_LARGE.found(object, cause).at(LIMIT), raise)
        }
        None => (
            TOO_LARGE.found(gateway_subject, cause),
            create_policy(&gateway_key, &raised),
        ),
    };

    let mut finding = finding
        .fix(MAY_BE_INTENDED)
        .fix("send smaller headers, such as fewer cookies");
    if kibibytes < MAX_HEADER_LIMIT_KIB {
        finding = finding.fix(raise.with(ONLY_IF_NEEDED));
    }
    Some(finding)
}

/// The limit for request headers at `listener`, in KiB; `None` if it isn't an HTTP listener.
fn header_limit(context: &ExplainContext<'_>, gateway: &GatewayContext, listener: &ListenerContext) -> Option<u32> {
    let xds = context.outcome.translation.xds.get(&gateway.ir_key)?;
    let ir_listener = xds
        .http
        .iter()
        .find(|candidate| *candidate.core.name == *listener.ir_name)?;
    let configured = ir_listener
        .headers
        .as_ref()
        .and_then(|headers| headers.max_request_headers_kb);
    Some(configured.unwrap_or(DEFAULT_HEADER_LIMIT_KIB))
}

/// The fix that creates a ClientTrafficPolicy with the header `limit` for `gateway`.
fn create_policy(gateway: &ObjectKey, limit: &str) -> Fix {
    let names = ClientTrafficPolicy.names();
    Fix::create(json!({
        "apiVersion": names.api_version(),
        "kind": names.kind,
        "metadata": {"name": &*gateway.name, "namespace": &*gateway.namespace},
        "spec": {
            "targetRefs": [{"group": Gateway::GROUP, "kind": Gateway::KIND, "name": &*gateway.name}],
            "headers": {"maxRequestHeaderLimit": limit},
        },
    }))
}
