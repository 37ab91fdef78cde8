//! The Gateway API features we support, as listed in GatewayClass statuses.

use gateway_api::config::Config;
use gateway_api::gateway_api::gateway_class::SupportedFeature;

/// Supported only with the runtime flag `RouteHostnamePrecedence`.
const HOSTNAME_PRECEDENCE: &str = "GatewayRouteHostnameIntersectionPrecedence";

/// Supported only in GatewayNamespace mode: their conformance test looks for the proxies in the Gateway's namespace.
const INFRASTRUCTURE: &str = "GatewayInfrastructure";
const INFRASTRUCTURE_PROPAGATION: &str = "GatewayInfrastructurePropagation";

/// The features, sorted. Conformance tests run for these by default. `GatewayInfrastructurePropagation`,
/// `HTTPRouteRetry` and `HTTPRouteRetryBackendTimeout` are names that only Gateway API 1.6 and older use.
const SUPPORTED: &[&str] = &[
    "BackendTLSPolicy",
    "BackendTLSPolicySANValidation",
    "ClusterTrustBundle",
    "GRPCRoute",
    "GRPCRouteNamedRouteRule",
    "GRPCRouteRequestHeaderModifier",
    "Gateway",
    "GatewayAddressEmpty",
    "GatewayBackendClientCertificate",
    "GatewayFrontendClientCertificateValidation",
    "GatewayFrontendClientCertificateValidationInsecureFallback",
    "GatewayHTTPListenerIsolation",
    "GatewayHTTPSListenerDetectMisdirectedRequests",
    INFRASTRUCTURE,
    INFRASTRUCTURE_PROPAGATION,
    "GatewayPort8080",
    HOSTNAME_PRECEDENCE,
    "GatewayStaticAddresses",
    "HTTPRoute",
    "HTTPRoute303RedirectStatusCode",
    "HTTPRoute307RedirectStatusCode",
    "HTTPRoute308RedirectStatusCode",
    "HTTPRouteBackendProtocolH2C",
    "HTTPRouteBackendProtocolWebSocket",
    "HTTPRouteBackendRequestHeaderModification",
    "HTTPRouteBackendTimeout",
    "HTTPRouteBackendURLRewrite",
    "HTTPRouteCORS",
    "HTTPRouteDestinationPortMatching",
    "HTTPRouteHostRewrite",
    "HTTPRouteMethodMatching",
    "HTTPRouteNamedRouteRule",
    "HTTPRouteParentRefPort",
    "HTTPRoutePathRedirect",
    "HTTPRoutePathRewrite",
    "HTTPRoutePortRedirect",
    "HTTPRouteQueryParamMatching",
    "HTTPRouteRequestMirror",
    "HTTPRouteRequestMultipleMirrors",
    "HTTPRouteRequestPercentageMirror",
    "HTTPRouteRequestTimeout",
    "HTTPRouteResponseHeaderModification",
    "HTTPRouteRetry",
    "HTTPRouteRetryBackendTimeout",
    "HTTPRouteRetryCodes",
    "HTTPRouteRetryConnectionError",
    "HTTPRouteSchemeRedirect",
    "ListenerSet",
    "ReferenceGrant",
    "TCPRoute",
    "TLSRoute",
    "TLSRouteModeMixed",
    "TLSRouteModeTerminate",
    "UDPRoute",
];

/// The features in status form.
pub(super) fn supported_features(config: &Config) -> Vec<SupportedFeature> {
    let names = SUPPORTED.iter().filter(|name| match **name {
        HOSTNAME_PRECEDENCE => config.route_hostname_precedence,
        INFRASTRUCTURE | INFRASTRUCTURE_PROPAGATION => config.gateway_namespace_mode,
        _ => true,
    });
    names
        .map(|name| SupportedFeature {
            name: (*name).to_owned(),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hostname_precedence_is_only_claimed_with_its_flag() {
        for on in [false, true] {
            let features = supported_features(&Config {
                route_hostname_precedence: on,
                ..Config::default()
            });
            assert_eq!(features.iter().any(|feature| feature.name == HOSTNAME_PRECEDENCE), on);
        }
    }

    #[test]
    fn infrastructure_is_only_claimed_in_gateway_namespace_mode() {
        for on in [false, true] {
            let features = supported_features(&Config {
                gateway_namespace_mode: on,
                ..Config::default()
            });
            for name in [INFRASTRUCTURE, INFRASTRUCTURE_PROPAGATION] {
                assert_eq!(features.iter().any(|feature| feature.name == name), on, "{name}");
            }
        }
    }

    #[test]
    fn features_are_sorted_and_named_once() {
        assert!(SUPPORTED.is_sorted_by(|a, b| a < b));
        assert!(SUPPORTED.len() <= 64, "the CRD takes no more");
    }
}
