//! Request mirroring.

use gateway_ir::route::mirror::MirrorPolicy;

use crate::message::pb::core::RuntimeFractionalPercent;
use crate::message::pb::route::route_action::RequestMirrorPolicy;
use crate::message::values::{hundredths, millionths};

/// The mirror policies of a route; mirrors of 0% are left out.
pub(crate) fn mirrors(sources: &[MirrorPolicy]) -> Vec<RequestMirrorPolicy> {
    sources.iter().filter_map(mirror).collect()
}

fn mirror(source: &MirrorPolicy) -> Option<RequestMirrorPolicy> {
    let MirrorPolicy {
        destination,
        percentage,
        host,
    } = source;
    let share = match percentage {
        Some(percentage) if *percentage > 0.0 => millionths(*percentage),
        Some(_) => return None,
        None => hundredths(100),
    };
    Some(RequestMirrorPolicy {
        cluster: destination.name.to_string(),
        runtime_fraction: Some(RuntimeFractionalPercent {
            default_value: Some(share),
            ..RuntimeFractionalPercent::default()
        }),
        // Mirrored requests already have their own cluster, so the host needs no `-shadow` suffix.
        disable_shadow_host_suffix_append: true,
        host_rewrite_literal: host.clone().unwrap_or_default(),
        ..RequestMirrorPolicy::default()
    })
}
