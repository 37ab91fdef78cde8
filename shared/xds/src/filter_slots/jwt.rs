//! JWT authentication in slots. A changed filter downloads all its keys again, so each requirement with remote keys
//! gets its own.

use std::collections::{BTreeMap, BTreeSet};

use xxhash_rust::xxh3::xxh3_64;

use super::kinds::unpack;
use super::parts::{SplitFilter, SplitPart};
use crate::message::encode::{encode, pack};
use crate::message::pb::core::http_uri::HttpUpstreamType;
use crate::message::pb::extensions::filters::http::jwt_authn::v3::jwt_provider::JwksSourceSpecifier;
use crate::message::pb::extensions::filters::http::jwt_authn::v3::jwt_requirement::RequiresType;
use crate::message::pb::extensions::filters::http::jwt_authn::v3::per_route_config::RequirementSpecifier;
use crate::message::pb::extensions::filters::http::jwt_authn::v3::{
    JwtAuthentication, JwtProvider, JwtRequirement, PerRouteConfig,
};
use crate::message::pb::wkt::Any;
use crate::table::slot_plan::PartKey;

/// The distinct requirements by hash, each with its names.
fn requirements(config: &JwtAuthentication) -> BTreeMap<u64, (&JwtRequirement, Vec<&String>)> {
    // The name of a provider has a hash of its content, so this identifies a requirement.
    let mut distinct = BTreeMap::new();
    for (name, requirement) in &config.requirement_map {
        let (_, names) = distinct
            .entry(xxh3_64(&encode(requirement)))
            .or_insert((requirement, Vec::new()));
        names.push(name);
    }
    distinct
}

/// Splits `config` into at most `room` filters. The requirements with only local keys share one. If the others don't fit,
/// they share filters by their hash.
pub(super) fn split(config: &JwtAuthentication, room: usize) -> SplitFilter {
    let distinct = requirements(config);
    let downloads = |requirement: &JwtRequirement| {
        let mut used = providers(requirement, config).into_iter();
        used.any(|(_, provider)| matches!(provider.jwks_source_specifier, Some(JwksSourceSpecifier::RemoteJwks(_))))
    };
    let remote = distinct
        .values()
        .filter(|(requirement, _)| downloads(requirement))
        .count();
    let has_local_filter = remote < distinct.len() && room > 1;
    let room = room - usize::from(has_local_filter);
    // A power of two, so that the groups rarely change with the room.
    let group_mask = if remote <= room && (has_local_filter || remote == distinct.len()) {
        u64::MAX
    } else {
        (1 << room.max(1).ilog2()) - 1
    };

    let mut groups: BTreeMap<_, (JwtAuthentication, Vec<(PartKey, Any)>)> = BTreeMap::new();
    for (hash, (requirement, names)) in distinct {
        let group = (!has_local_filter || downloads(requirement)).then_some(hash & group_mask);
        let (filter, routes) = groups.entry(group).or_default();
        // Envoy returns 403 if a route asks another filter for this name.
        let unique_name = format!("{hash:016x}");
        for name in names {
            let config = xxh3_64(&encode(&route_config(name)));
            routes.push((PartKey { config, route: None }, route_config(&unique_name)));
        }
        for (name, provider) in providers(requirement, config) {
            filter.providers.insert(name.clone(), provider.clone());
        }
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

/// The providers that `requirement` names. Translation writes only these two forms.
fn providers<'c>(requirement: &JwtRequirement, config: &'c JwtAuthentication) -> Vec<(&'c String, &'c JwtProvider)> {
    match &requirement.requires_type {
        Some(RequiresType::ProviderName(name)) => Vec::from_iter(config.providers.get_key_value(name)),
        Some(RequiresType::RequiresAny(list)) => list
            .requirements
            .iter()
            .flat_map(|alternative| providers(alternative, config))
            .collect(),
        _ => Vec::new(),
    }
}

/// The clusters from which the filter with this `config` downloads keys in the background. Only a JWT filter has any.
pub(super) fn key_servers(config: &Any) -> BTreeSet<String> {
    let mut clusters = BTreeSet::new();
    let Some(filter) = unpack::<JwtAuthentication>(config) else {
        return clusters;
    };
    for provider in filter.providers.into_values() {
        if let Some(JwksSourceSpecifier::RemoteJwks(keys)) = provider.jwks_source_specifier
            && keys.async_fetch.is_some()
        {
            let cluster = keys.http_uri.and_then(|uri| uri.http_upstream_type);
            clusters.insert(cluster.map_or_else(String::new, |HttpUpstreamType::Cluster(name)| name));
        }
    }
    clusters
}

#[cfg(test)]
mod tests {
    use crate::message::pb::extensions::filters::http::jwt_authn::v3::{JwksAsyncFetch, RemoteJwks};
    use envoy_types::pb::google::protobuf::Duration;

    use super::*;

    /// A filter with a requirement for each of `remote` and `local` providers.
    fn filter(remote: usize, local: usize, pause: Duration) -> JwtAuthentication {
        let keys = JwksSourceSpecifier::RemoteJwks(RemoteJwks {
            cache_duration: Some(pause),
            async_fetch: Some(JwksAsyncFetch {
                fast_listener: true,
                failed_refetch_duration: Some(pause),
            }),
            ..RemoteJwks::default()
        });
        let mut config = JwtAuthentication::default();
        for index in 0..remote + local {
            let provider = JwtProvider {
                jwks_source_specifier: (index < remote).then(|| keys.clone()),
                ..JwtProvider::default()
            };
            config.providers.insert(index.to_string(), provider);
            let requires_type = Some(RequiresType::ProviderName(index.to_string()));
            config
                .requirement_map
                .insert(index.to_string(), JwtRequirement { requires_type });
        }
        config
    }

    #[test]
    fn local_keys_share_one_filter_and_all_fit_their_room() {
        for (remote, local, room, filters) in [
            (3, 20, 4, 4),
            (1, 20, 1, 1),
            (0, 20, 1, 1),
            (0, 20, 9, 1),
            (40, 1, 4, 3),
        ] {
            assert_eq!(split(&filter(remote, local, Duration::default()), room).len(), filters);
        }
    }

    #[test]
    fn pause_below_a_second_is_sent_as_written() {
        let pause = Duration {
            seconds: 0,
            nanos: 1_000_000,
        };
        let written = filter(1, 0, pause);
        let sent: JwtAuthentication = unpack(&split(&written, 1).parts[0].config).unwrap();
        assert_eq!(sent.providers, written.providers);
    }

    #[test]
    fn only_a_filter_with_remote_keys_has_key_servers() {
        assert_eq!(key_servers(&pack(&filter(1, 2, Duration::default()))).len(), 1);
        assert_eq!(key_servers(&pack(&filter(0, 2, Duration::default()))).len(), 0);
    }
}
