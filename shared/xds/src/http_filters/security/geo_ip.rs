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
use crate::message::predicate::{all_of, header_is};
use crate::message::values::extension;
use crate::problem::BuildError;

/// A geolocation property, such as the country.
struct GeoProperty {
    /// The header that the filter writes it to.
    header: &'static str,
    /// The value that a rule's location requires, if any.
    required_value: fn(&ClientIpGeoLocation) -> Option<RequiredValue>,
    /// The field of the provider's config that names the header.
    field: fn(&mut GeolocationFieldKeys) -> &mut String,
}

/// The value that a rule requires in the header of a property.
struct RequiredValue {
    value: String,
    ignore_case: bool,
}

/// Every property.
const PROPERTIES: &[GeoProperty] = &[
    GeoProperty {
        header: "x-eg-internal-geoip-country",
        required_value: |location| in_any_case(location.country.as_ref()),
        field: |keys| &mut keys.country,
    },
    GeoProperty {
        header: "x-eg-internal-geoip-region",
        required_value: |location| in_any_case(location.region.as_ref()),
        field: |keys| &mut keys.region,
    },
    GeoProperty {
        header: "x-eg-internal-geoip-city",
        required_value: |location| in_any_case(location.city.as_ref()),
        field: |keys| &mut keys.city,
    },
    GeoProperty {
        header: "x-eg-internal-geoip-asn",
        required_value: |location| location.asn.map(exactly),
        field: |keys| &mut keys.asn,
    },
    GeoProperty {
        header: "x-eg-internal-geoip-isp",
        required_value: |location| in_any_case(location.isp.as_ref()),
        field: |keys| &mut keys.isp,
    },
    GeoProperty {
        header: "x-eg-internal-geoip-anon",
        required_value: |location| anonymity_flag(location, |flags| flags.is_anonymous),
        field: |keys| &mut keys.anon,
    },
    GeoProperty {
        header: "x-eg-internal-geoip-anon-vpn",
        required_value: |location| anonymity_flag(location, |flags| flags.is_vpn),
        field: |keys| &mut keys.anon_vpn,
    },
    GeoProperty {
        header: "x-eg-internal-geoip-anon-hosting",
        required_value: |location| anonymity_flag(location, |flags| flags.is_hosting),
        field: |keys| &mut keys.anon_hosting,
    },
    GeoProperty {
        header: "x-eg-internal-geoip-anon-tor",
        required_value: |location| anonymity_flag(location, |flags| flags.is_tor),
        field: |keys| &mut keys.anon_tor,
    },
    GeoProperty {
        header: "x-eg-internal-geoip-anon-proxy",
        required_value: |location| anonymity_flag(location, |flags| flags.is_proxy),
        field: |keys| &mut keys.anon_proxy,
    },
];

fn in_any_case(value: Option<&String>) -> Option<RequiredValue> {
    Some(RequiredValue {
        value: value?.clone(),
        ignore_case: true,
    })
}

fn exactly(value: impl ToString) -> RequiredValue {
    RequiredValue {
        value: value.to_string(),
        ignore_case: false,
    }
}

fn anonymity_flag(
    location: &ClientIpGeoLocation,
    flag: fn(&GeoIpAnonymousMatch) -> Option<bool>,
) -> Option<RequiredValue> {
    flag(location.anonymous.as_ref()?).map(exactly)
}

pub(crate) const KIND: HttpFilterKind = HttpFilterKind::new("envoy.filters.http.geoip", chain);

fn chain(source: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    if !source.is_first(chained) {
        return Ok(Vec::new());
    }
    let Some(databases) = source.listeners.iter().find_map(|member| databases(member.listener)) else {
        return Ok(Vec::new());
    };
    let mut keys = GeolocationFieldKeys::default();
    for property in properties_used_by(source.routes()) {
        let field = (property.field)(&mut keys);
        property.header.clone_into(field);
    }
    if keys == GeolocationFieldKeys::default() {
        return Ok(Vec::new());
    }

    // Without settings of its own, the filter uses the client address that the listener's `ClientTrust` gives. They
    // would make it read `X-Forwarded-For` again, after Envoy has appended to it.
    let config = Geoip {
        provider: Some(extension("envoy.geoip_providers.maxmind", &max_mind(databases, keys))),
        ..Geoip::default()
    };
    Ok(vec![kind::filter(KIND.name, &config)])
}

/// The provider that looks clients up in `databases`, and writes the headers in `keys`.
fn max_mind(databases: &GeoIpMaxMindProvider, keys: GeolocationFieldKeys) -> MaxMindConfig {
    let GeoIpMaxMindProvider {
        city_db_path,
        country_db_path,
        asn_db_path,
        isp_db_path,
        anonymous_ip_db_path,
    } = databases.clone();
    MaxMindConfig {
        city_db_path: city_db_path.unwrap_or_default(),
        country_db_path: country_db_path.unwrap_or_default(),
        asn_db_path: asn_db_path.unwrap_or_default(),
        isp_db_path: isp_db_path.unwrap_or_default(),
        anon_db_path: anonymous_ip_db_path.unwrap_or_default(),
        common_provider_config: Some(CommonGeoipProviderConfig {
            geo_field_keys: Some(keys),
            ..CommonGeoipProviderConfig::default()
        }),
    }
}

/// Whether the listener has a GeoIP database.
pub(in crate::http_filters) fn has_database(listener: &HttpListener) -> bool {
    databases(listener).is_some()
}

/// The geolocation headers that these routes' rules match on.
pub(crate) fn headers<'a>(routes: impl Iterator<Item = &'a HttpRoute> + Clone) -> Vec<&'static str> {
    let mut authorizations = routes.clone().filter_map(authorization);
    if !authorizations.any(Authorization::uses_client_ip_geo_locations) {
        return Vec::new();
    }
    properties_used_by(routes).map(|property| property.header).collect()
}

/// Matches clients at this location; `None` if the location has no conditions.
pub(in crate::http_filters) fn predicate(location: &ClientIpGeoLocation) -> Option<Predicate> {
    let mut conditions = Vec::new();
    for property in PROPERTIES {
        if let Some(required) = (property.required_value)(location) {
            conditions.push(header_is(property.header, &required.value, required.ignore_case));
        }
    }
    all_of(conditions)
}

fn authorization(route: &HttpRoute) -> Option<&Authorization> {
    route.security.as_ref()?.authorization.as_deref()
}

fn databases(listener: &HttpListener) -> Option<&GeoIpMaxMindProvider> {
    listener.geo_ip_provider.as_ref()?.max_mind.as_ref()
}

/// The properties that a rule of these routes matches on.
fn properties_used_by<'a>(
    routes: impl Iterator<Item = &'a HttpRoute> + Clone,
) -> impl Iterator<Item = &'static GeoProperty> {
    let rules = routes
        .filter_map(authorization)
        .flat_map(|authorization| &authorization.rules);
    let locations = rules.flat_map(|rule| &rule.principal.client_ip_geo_locations);
    PROPERTIES.iter().filter(move |property| {
        locations
            .clone()
            .any(|location| (property.required_value)(location).is_some())
    })
}
