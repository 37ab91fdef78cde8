//! IP families of listeners, and their wildcard addresses.

use std::sync::Arc;

use gateway_api::config::Config;
use gateway_api::envoy_proxy::{EnvoyProxy, IpFamily};

/// The IP family an EnvoyProxy asks for. `PreferDualStack` differs from `DualStack` only in the Service.
pub(super) fn requested_by(envoy_proxy: Option<&EnvoyProxy>) -> Option<IpFamily> {
    match envoy_proxy?.spec.ip_family? {
        IpFamily::PreferDualStack => Some(IpFamily::DualStack),
        family => Some(family),
    }
}

/// The IP family of listeners. In an IPv6 cluster they also accept IPv4, which only the pod's loopback interface has: a
/// port-forward reaches `::1` only on nodes that resolve `localhost` to it.
pub(super) fn for_listeners(envoy_proxy: Option<&EnvoyProxy>, config: &Config) -> Option<IpFamily> {
    match requested_by(envoy_proxy) {
        Some(IpFamily::Ipv6) if config.ipv6_cluster => Some(IpFamily::DualStack),
        family => family,
    }
}

/// The wildcard address that a listener of this family binds to. IPv4 is the default; for dual stack, the IPv6 address
/// also accepts IPv4.
pub(super) const fn any_address(family: Option<IpFamily>) -> &'static str {
    match family {
        Some(IpFamily::Ipv6 | IpFamily::DualStack | IpFamily::PreferDualStack) => "::",
        Some(IpFamily::Ipv4) | None => "0.0.0.0",
    }
}

/// The effective EnvoyProxy with `ipFamily: IPv6`, if it sets none and the cluster's Services are IPv6.
pub(crate) fn with_default(envoy_proxy: Option<Arc<EnvoyProxy>>, config: &Config) -> Option<Arc<EnvoyProxy>> {
    if !config.ipv6_cluster || requested_by(envoy_proxy.as_deref()).is_some() {
        return envoy_proxy;
    }
    let mut envoy_proxy = envoy_proxy.unwrap_or_default();
    Arc::make_mut(&mut envoy_proxy).spec.ip_family = Some(IpFamily::Ipv6);
    Some(envoy_proxy)
}
