//! Reads why a change of a fleet's objects isn't applied. Only the leader gets the API server's error, so every replica,
//! the leader too, takes it from the status of the fleet's Gateways.

use gateway_agent_provider::kube::StatusCache;
use gateway_api::kubernetes::metadata::Object as _;
use gateway_api::status::live::unapplied_change;
use gateway_pipeline::PipelineOutput;

/// Why a change of the objects of the fleet `key` isn't applied, if one isn't.
pub(in crate::evidence) fn why_unapplied(
    statuses: &StatusCache,
    outcome: &PipelineOutput,
    key: &str,
) -> Option<String> {
    for gateway in &outcome.translation.fleets.get(key)?.gateways {
        if let Some(status) = statuses.status("Gateway", &gateway.gateway.key())
            && let Some(why) = unapplied_change(&status)
        {
            return Some(why.to_owned());
        }
    }
    None
}
