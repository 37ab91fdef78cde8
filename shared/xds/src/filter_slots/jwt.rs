//! JWT authentication in slots. A changed filter downloads all its keys again, so each requirement gets its own.

use std::collections::BTreeMap;

use xxhash_rust::xxh3::xxh3_64;

use super::parts::{SplitFilter, SplitPart};
use crate::message::encode::{encode, pack};
use crate::message::pb::extensions::filters::http::jwt_authn::v3::jwt_requirement::RequiresType;
use crate::message::pb::extensions::filters::http::jwt_authn::v3::per_route_config::RequirementSpecifier;
use crate::message::pb::extensions::filters::http::jwt_authn::v3::{JwtAuthentication, JwtRequirement, PerRouteConfig};
use crate::message::pb::wkt::Any;
use crate::table::slot_plan::PartKey;

/// Splits `config` into at most `room` filters. If it has more requirements than that, they share filters by their hash.
pub(super) fn split(config: &JwtAuthentication, room: usize) -> SplitFilter {
    // The name of a provider has a hash of its content, so this identifies a requirement.
    let mut distinct: BTreeMap<u64, (&JwtRequirement, Vec<&String>)> = BTreeMap::new();
    for (name, requirement) in &config.requirement_map {
        let (_, names) = distinct
            .entry(xxh3_64(&encode(requirement)))
            .or_insert((requirement, Vec::new()));
        names.push(name);
    }
    // A power of two, so that the groups rarely change with the room.
    let group_mask = if distinct.len() <= room {
        u64::MAX
    } else {
        (1 << room.max(1).ilog2()) - 1
    };

    let mut groups: BTreeMap<u64, (JwtAuthentication, Vec<(PartKey, Any)>)> = BTreeMap::new();
    for (hash, (requirement, names)) in distinct {
        let (filter, routes) = groups.entry(hash & group_mask).or_default();
        // Envoy returns 403 if a route asks another filter for this name.
        let unique_name = format!("{hash:016x}");
        for name in names {
            let config = xxh3_64(&encode(&route_config(name)));
            routes.push((PartKey { config, route: None }, route_config(&unique_name)));
        }
        copy_providers(requirement, config, filter);
        filter.requirement_map.insert(unique_name, requirement.clone());
    }

    let mut split = SplitFilter::default();
    for (filter, routes) in groups.into_values() {
        split.parts.push(SplitPart {
            config: pack(&filter),
            identity: 0,
            routes,
        });
    }
    split
}

fn route_config(requirement: &str) -> Any {
    pack(&PerRouteConfig {
        requirement_specifier: Some(RequirementSpecifier::RequirementName(requirement.to_owned())),
    })
}

/// Copies the providers that `requirement` names. Translation writes only these two forms.
fn copy_providers(requirement: &JwtRequirement, from: &JwtAuthentication, to: &mut JwtAuthentication) {
    if let Some(RequiresType::ProviderName(name)) = &requirement.requires_type
        && let Some(provider) = from.providers.get(name)
    {
        to.providers.insert(name.clone(), provider.clone());
    } else if let Some(RequiresType::RequiresAny(list)) = &requirement.requires_type {
        for alternative in &list.requirements {
            copy_providers(alternative, from, to);
        }
    }
}
