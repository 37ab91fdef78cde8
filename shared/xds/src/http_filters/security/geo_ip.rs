//! Client geolocation. The filter writes it into internal headers, which authorization rules match on and backends
//! never see.

use gateway_api::security_policy::authorization::{ClientIpGeoLocation, GeoIpAnonymousMatch};
use gateway_ir::listener::geo_ip::GeoIpMaxMindProvider;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::security::authorization::Authorization;

use crate::http_filters::kind::{self, HttpFilterKind};
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::pb::cncf::r#type::matcher::v3::matcher::matcher_list::Predicate;
use crate::message::pb::extensions::filters::http::geoip::v3::Geoip;
use crate::message::pb::extensions::geoip_providers::common::v3::CommonGeoipProviderConfig;
use crate::message::pb::extensions::geoip_providers::common::v3::common_geoip_provider_config::GeolocationFieldKeys;
use crate::message::pb::extensions::geoip_providers::maxmind::v3::MaxMindConfig;
use crate::message::pb::hcm::HttpFilter;
use crate::message::predicate::{all, header_is};
use crate::message::values::extension;
use crate::problem::BuildError;

/// A geolocation property: its header, and the value a rule requires along with whether to ignore case.
struct GeoProperty {
    header: &'static str,
    required_value: fn(&ClientIpGeoLocation) -> Option<(String, bool)>,
    field: fn(&mut GeolocationFieldKeys) -> &mut String,
}

/// Every property.
const PROPERTIES: &[GeoProperty] = &[
    GeoProperty {
        header: "x-eg-internal-geoip-country",
        required_value: |place| text(place.country.as_ref()),
        field: |keys| &mut keys.country,
    },
    GeoProperty {
        header: "x-eg-internal-geoip-region",
        required_value: |place| text(place.region.as_ref()),
        field: |keys| &mut keys.region,
    },
    GeoProperty {
        header: "x-eg-internal-geoip-city",
        required_value: |place| text(place.city.as_ref()),
        field: |keys| &mut keys.city,
    },
    GeoProperty {
        header: "x-eg-internal-geoip-asn",
        required_value: |place| Some((place.asn?.to_string(), false)),
        field: |keys| &mut keys.asn,
    },
    GeoProperty {
        header: "x-eg-internal-geoip-isp",
        required_value: |place| text(place.isp.as_ref()),
        field: |keys| &mut keys.isp,
    },
    GeoProperty {
        header: "x-eg-internal-geoip-anon",
        required_value: |place| anonymity_flag(place, |way| way.is_anonymous),
        field: |keys| &mut keys.anon,
    },
    GeoProperty {
        header: "x-eg-internal-geoip-anon-vpn",
        required_value: |place| anonymity_flag(place, |way| way.is_vpn),
        field: |keys| &mut keys.anon_vpn,
    },
    GeoProperty {
        header: "x-eg-internal-geoip-anon-hosting",
        required_value: |place| anonymity_flag(place, |way| way.is_hosting),
        field: |keys| &mut keys.anon_hosting,
    },
    GeoProperty {
        header: "x-eg-internal-geoip-anon-tor",
        required_value: |place| anonymity_flag(place, |way| way.is_tor),
        field: |keys| &mut keys.anon_tor,
    },
    GeoProperty {
        header: "x-eg-internal-geoip-anon-proxy",
        required_value: |place| anonymity_flag(place, |way| way.is_proxy),
        field: |keys| &mut keys.anon_proxy,
    },
];

fn text(value: Option<&String>) -> Option<(String, bool)> {
    value.map(|value| (value.clone(), true))
}

fn anonymity_flag(
    location: &ClientIpGeoLocation,
    by: fn(&GeoIpAnonymousMatch) -> Option<bool>,
) -> Option<(String, bool)> {
    Some((by(location.anonymous.as_ref()?)?.to_string(), false))
}

pub(crate) const KIND: HttpFilterKind = HttpFilterKind::new("envoy.filters.http.geoip", chain);

fn chain(source: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let Some(databases) = databases(chained.listener) else {
        return Ok(Vec::new());
    };
    let routes = || source.listeners.iter().flat_map(|chained| &chained.routes).copied();
    let mut keys = GeolocationFieldKeys::default();
    for property in properties_used_by(routes()) {
        property.header.clone_into((property.field)(&mut keys));
    }
    if keys == GeolocationFieldKeys::default() {
        return Ok(Vec::new());
    }
    let GeoIpMaxMindProvider {
        city_db_path,
        country_db_path,
        asn_db_path,
        isp_db_path,
        anonymous_ip_db_path,
    } = databases.clone();
    let provider = MaxMindConfig {
        city_db_path: city_db_path.unwrap_or_default(),
        country_db_path: country_db_path.unwrap_or_default(),
        asn_db_path: asn_db_path.unwrap_or_default(),
        isp_db_path: isp_db_path.unwrap_or_default(),
        anon_db_path: anonymous_ip_db_path.unwrap_or_default(),
        common_provider_config: Some(CommonGeoipProviderConfig {
            geo_field_keys: Some(keys),
            ..CommonGeoipProviderConfig::default()
        }),
    };
    // Without settings of its own, the filter uses the client address that the listener's `ClientTrust` gives. They
    // would make it read `X-Forwarded-For` again, after Envoy has appended to it.
    let config = Geoip {
        provider: Some(extension("envoy.geoip_providers.maxmind", &provider)),
        ..Geoip::default()
    };
    Ok(vec![kind::filter(KIND.name, &config)])
}

/// Whether the listener has a GeoIP database.
pub(in crate::http_filters) fn has_database(listener: &HttpListener) -> bool {
    databases(listener).is_some()
}

/// The geolocation headers that these routes' rules match on.
pub(crate) fn headers<'a>(routes: impl Iterator<Item = &'a HttpRoute> + Clone) -> Vec<&'static str> {
    let mut rules = routes
        .clone()
        .filter_map(|route| route.security.as_ref()?.authorization.as_deref());
    if !rules.any(Authorization::uses_client_ip_geo_locations) {
        return Vec::new();
    }
    properties_used_by(routes).map(|property| property.header).collect()
}

/// Matches clients at this location; `None` if the location has no conditions.
pub(in crate::http_filters) fn predicate(location: &ClientIpGeoLocation) -> Option<Predicate> {
    let of = |property: &GeoProperty| {
        (property.required_value)(location).map(|(value, ignore_case)| header_is(property.header, &value, ignore_case))
    };
    all(PROPERTIES.iter().filter_map(of).collect())
}

fn databases(listener: &HttpListener) -> Option<&GeoIpMaxMindProvider> {
    listener.geo_ip_provider.as_ref()?.max_mind.as_ref()
}

fn properties_used_by<'a>(
    routes: impl Iterator<Item = &'a HttpRoute> + Clone,
) -> impl Iterator<Item = &'static GeoProperty> {
    PROPERTIES.iter().filter(move |property| {
        let mut rules = routes
            .clone()
            .filter_map(|route| route.security.as_ref()?.authorization.as_deref())
            .flat_map(|authorization| &authorization.rules);
        rules.any(|rule| {
            rule.principal
                .client_ip_geo_locations
                .iter()
                .any(|location| (property.required_value)(location).is_some())
        })
    })
}
