//! The finding for requests that Envoy rejects with 431, before it knows their Route.

use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::kubernetes::metadata::Object as _;
use gateway_api::raw_object::RawKind::ClientTrafficPolicy;
use gateway_translate::fleets::fleet::{GatewayContext, ListenerContext};
use serde_json::json;

use crate::reports::facts::requests::RequestOutcome;
use crate::reports::facts::{ExplainContext, value_at};
use crate::reports::findings::TOO_LARGE;
use crate::reports::fix::Fix;
use crate::reports::question::ExplainKind;
use crate::reports::report::Finding;
use crate::reports::traffic::limits::{MAY_BE_INTENDED, ONLY_IF_NEEDED};

/// Envoy's default limit for the headers of a request.
pub(crate) const DEFAULT_HEADER_LIMIT_KIB: u32 = 60;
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
    let limits = listeners.filter_map(|(gateway, listener)| {
        let xds = context.outcome.translation.xds.get(&gateway.ir_key)?;
        let ir = xds.http.iter().find(|it| *it.core.name == *listener.ir_name)?;
        Some((
            ir.headers
                .as_ref()
                .and_then(|it| it.max_request_headers_kb)
                .unwrap_or(DEFAULT_HEADER_LIMIT_KIB),
            gateway,
            listener,
        ))
    });
    let (kibibytes, gateway, listener) = limits.min_by_key(|(kibibytes, ..)| *kibibytes)?;
    let key = gateway.gateway.key();
    let of_gateway = context.subject_of(ExplainKind::Gateway, &key);
    if outcome.details.contains("too_many_headers") {
        let finding = TOO_LARGE.found(of_gateway, "the request has more than Envoy's limit of 100 headers");
        return Some(finding.fix("send fewer headers"));
    }
    let policy = super::handshakes::policy(context, (gateway, listener));
    let is_default = policy.is_none_or(|it| value_at(&it.spec, LIMIT.trim_start_matches("spec.")).is_none());
    let cause = format!(
        "the request headers are larger than the limit of {kibibytes}Ki{} at listener {}",
        if is_default { " (the default)" } else { "" },
        listener.listener.name
    );
    let raised = format!("{}Ki", (2 * kibibytes).min(MAX_HEADER_LIMIT_KIB));
    let (finding, raise) = match policy {
        Some(policy) => {
            let object = context.subject_of(ExplainKind::Raw(ClientTrafficPolicy), &policy.id.key);
            let raise = Fix::set_within(&object, &policy.manifest(), LIMIT, raised);
            (TOO_LARGE.found(object, cause).at(LIMIT), raise)
        }
        None => {
            let names = ClientTrafficPolicy.names();
            let raise = Fix::create(json!({
                "apiVersion": names.api_version(),
                "kind": names.kind,
                "metadata": {"name": &*key.name, "namespace": &*key.namespace},
                "spec": {
                    "targetRefs": [{"group": Gateway::GROUP, "kind": Gateway::KIND, "name": &*key.name}],
                    "headers": {"maxRequestHeaderLimit": raised},
                },
            }));
            (TOO_LARGE.found(of_gateway, cause), raise)
        }
    };
    Some(
        finding
            .fix(MAY_BE_INTENDED)
            .fix("send smaller headers, such as fewer cookies")
            .fixes((kibibytes < MAX_HEADER_LIMIT_KIB).then(|| raise.with(ONLY_IF_NEEDED))),
    )
}
