//! Keeps old routes away from the new backends of a cluster that can't be renamed.
//!
//! Its endpoints are labelled with a hash of the backends, and its routes ask for that label. Envoy's subset load
//! balancer finds no endpoint for a route of another version, so that request gets 503. A call without a label, such
//! as that of a script, may use any endpoint.

use super::shapes::{LOAD_BALANCING_POLICY, content_at, text};
use crate::cluster::load_balancing::packed_policy;
use crate::message::decode::contents;
use crate::message::encode::{encode, pack, put_field};
use crate::message::pb::core::Metadata;
use crate::message::pb::lb::subset::v3::Subset;
use crate::message::pb::lb::subset::v3::subset::lb_subset_selector::LbSubsetSelectorFallbackPolicy;
use crate::message::pb::lb::subset::v3::subset::{LbSubsetFallbackPolicy, LbSubsetSelector};
use crate::message::values::{string_value, structure};

const LABEL: &str = "gateway.envoyproxy.io/backends";

/// The load balancers that work inside a subset.
const NESTABLE: [&str; 6] = [
    "LeastRequest",
    "Maglev",
    "OverrideHost",
    "Random",
    "RingHash",
    "RoundRobin",
];

/// The field number of `LoadBalancingPolicy.policies`, and the path from one of those to its `Any`.
const POLICIES: u32 = 1;
const POLICY_CONFIG: [u32; 2] = [4, 2];
/// The paths from that `Any` to its type URL, and to `OverrideHost.fallback_policy`.
const TYPE_URL: [u32; 1] = [1];
const FALLBACK_POLICY: [u32; 2] = [2, 3];
/// The field number of `Subset.subset_lb_policy`.
const NESTED_POLICY: u32 = 9;

/// The hash of what a cluster means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BackendsLabel(pub(super) u64);

impl BackendsLabel {
    /// The encoded `Metadata` for endpoints, and for the `metadata_match` of routes.
    pub(super) fn label(self) -> Vec<u8> {
        let label = structure([(LABEL, string_value(&format!("{:016x}", self.0)))]);
        encode(&Metadata {
            filter_metadata: [("envoy.lb".to_owned(), label)].into(),
            ..Metadata::default()
        })
    }
}

/// Whether the load balancer of the encoded `cluster` works inside a subset.
pub(super) fn can_be_guarded(cluster: &[u8]) -> bool {
    let Some(outermost) = content_at(cluster, &[LOAD_BALANCING_POLICY]) else {
        return false;
    };
    let mut unchecked: Vec<&[u8]> = contents(outermost, POLICIES).collect();
    while let Some(policy) = unchecked.pop() {
        let config = content_at(policy, &POLICY_CONFIG).unwrap_or_default();
        let type_url = text(content_at(config, &TYPE_URL).unwrap_or_default());
        let message = type_url.rsplit('.').next().unwrap_or_default();
        if !NESTABLE.contains(&message) {
            return false;
        }
        if message == "OverrideHost" {
            let fallback = content_at(config, &FALLBACK_POLICY).unwrap_or_default();
            unchecked.extend(contents(fallback, POLICIES));
        }
    }
    true
}

/// The encoded `LoadBalancingPolicy` that applies `policy` to the endpoints with a route's label.
pub(super) fn guarded_policy(policy: &[u8]) -> Vec<u8> {
    let mut config = pack(&Subset {
        fallback_policy: LbSubsetFallbackPolicy::AnyEndpoint.into(),
        subset_selectors: vec![LbSubsetSelector {
            keys: vec![LABEL.to_owned()],
            fallback_policy: LbSubsetSelectorFallbackPolicy::NoFallback.into(),
            ..LbSubsetSelector::default()
        }],
        locality_weight_aware: true,
        ..Subset::default()
    });
    put_field(&mut config.value, NESTED_POLICY, policy);
    encode(&packed_policy("subset", config))
}
