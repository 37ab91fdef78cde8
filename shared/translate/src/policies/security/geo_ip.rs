//! GeoIP authorization: the databases available at a listener, and the rules that need missing ones.

use gateway_api::client_traffic_policy::requests::ClientIpDetectionSettings;
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::EnvoyProxy;
use gateway_api::envoy_proxy::geo_ip::{GeoIpMaxMind, GeoIpdbSource};
use gateway_api::security_policy::authorization::ClientIpGeoLocation;
use gateway_ir::listener::client_trust::ClientTrust;
use gateway_ir::listener::geo_ip::{GeoIpMaxMindProvider, GeoIpProvider};
use gateway_ir::listener::http::HttpListener;
use gateway_ir::security::authorization::Authorization;

use crate::policies::attachment::spec::INVALID;

/// The databases a listener looks its clients up in, or why it can't.
pub type Databases = Result<GeoIpMaxMindProvider, &'static str>;

/// The GeoIP databases for a listener. Client addresses must be reliable, so a policy must configure client IP
/// detection.
pub(crate) fn databases(envoy_proxy: Option<&EnvoyProxy>, detection: Option<&ClientIpDetectionSettings>) -> Databases {
    check_client_ip_detection(detection)?;

    let geo_ip = envoy_proxy.and_then(|proxy| proxy.spec.geo_ip.as_ref());
    let Some(max_mind) = geo_ip.and_then(|geo_ip| geo_ip.provider.max_mind.as_ref()) else {
        return Err("geolocation requires GeoIP databases: set geoIP in the EnvoyProxy");
    };
    let GeoIpMaxMind {
        city_db_source,
        country_db_source,
        asn_db_source,
        isp_db_source,
        anonymous_ip_db_source,
    } = max_mind;
    let path = |source: &Option<GeoIpdbSource>| source.as_ref().map(|source| source.local.path.clone());
    Ok(GeoIpMaxMindProvider {
        city_db_path: path(city_db_source),
        country_db_path: path(country_db_source),
        asn_db_path: path(asn_db_source),
        isp_db_path: path(isp_db_source),
        anonymous_ip_db_path: path(anonymous_ip_db_source),
    })
}

/// Checks that a listener detects the client's address in one way, which Envoy's GeoIP filter supports.
fn check_client_ip_detection(detection: Option<&ClientIpDetectionSettings>) -> Result<(), &'static str> {
    let ClientIpDetectionSettings {
        x_forwarded_for,
        custom_header,
        direct_source_ip,
    } = detection.ok_or("geolocation requires a ClientTrafficPolicy that sets clientIPDetection on the listener")?;
    let methods = [
        x_forwarded_for.is_some(),
        custom_header.is_some(),
        direct_source_ip.is_some(),
    ];
    if methods.iter().filter(|is_set| **is_set).count() != 1 {
        return Err("geolocation requires exactly one method in clientIPDetection of the ClientTrafficPolicy");
    }
    if matches!(
        ClientTrust::from_settings(detection),
        Ok(ClientTrust::Ranges(_)) | Err(_)
    ) {
        return Err("geolocation does not support clientIPDetection.xForwardedFor.trustedCIDRs; use numTrustedHops");
    }
    Ok(())
}

/// Why `rules` can't be enforced with `databases`, if they can't.
pub(crate) fn fault(rules: &Authorization, databases: &Databases) -> Option<Diagnostic> {
    if !rules.uses_client_ip_geo_locations() {
        return None;
    }
    let error = match databases {
        Err(error) => (*error).to_owned(),
        Ok(databases) => {
            let field = missing_database(rules, databases)?;
            format!(
                "the rules require a GeoIP database that is not configured: set geoIP.provider.maxMind.{field} in \
                 the EnvoyProxy"
            )
        }
    };
    Some(Diagnostic::new(
        FieldPath::field("authorization").within("spec"),
        INVALID,
        error,
    ))
}

/// The first database that the rules need and that isn't configured.
fn missing_database(rules: &Authorization, databases: &GeoIpMaxMindProvider) -> Option<&'static str> {
    rules
        .rules
        .iter()
        .flat_map(|rule| &rule.principal.client_ip_geo_locations)
        .find_map(|location| missing_database_for(location, databases))
}

/// The EnvoyProxy field of the first database that `location` needs and that isn't configured.
fn missing_database_for(location: &ClientIpGeoLocation, databases: &GeoIpMaxMindProvider) -> Option<&'static str> {
    let ClientIpGeoLocation {
        country,
        region,
        city,
        asn,
        isp,
        anonymous,
    } = location;
    let GeoIpMaxMindProvider {
        city_db_path,
        country_db_path,
        asn_db_path,
        isp_db_path,
        anonymous_ip_db_path,
    } = databases;

    // The database of cities has countries too.
    if country.is_some() && country_db_path.is_none() && city_db_path.is_none() {
        Some("countryDbSource")
    } else if (region.is_some() || city.is_some()) && city_db_path.is_none() {
        Some("cityDbSource")
    } else if asn.is_some() && asn_db_path.is_none() {
        Some("asnDbSource")
    } else if isp.is_some() && isp_db_path.is_none() {
        Some("ispDbSource")
    } else if anonymous.is_some() && anonymous_ip_db_path.is_none() {
        Some("anonymousIpDbSource")
    } else {
        None
    }
}

/// Removes the GeoIP provider from a listener if none of its routes needs it.
pub(crate) fn remove_unused_provider(listener: &mut HttpListener) {
    let Some(GeoIpProvider {
        max_mind: Some(databases),
    }) = &listener.geo_ip_provider
    else {
        return;
    };
    let mut rules = listener
        .routes
        .iter()
        .filter_map(|route| route.security.as_ref()?.authorization.as_deref());
    if !rules.any(|rules| rules.uses_client_ip_geo_locations() && missing_database(rules, databases).is_none()) {
        listener.geo_ip_provider = None;
    }
}
