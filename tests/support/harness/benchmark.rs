//! What the programs of `make bench` measure with: any number of routes, as JSON.

use std::time::Duration;

/// What there is beside the routes and their backends.
pub const BASE_OBJECTS: [&str; 3] = [
    r#"{"apiVersion":"gateway.networking.k8s.io/v1","kind":"GatewayClass","metadata":{"name":"eg"},"spec":{"controllerName":"gateway.envoyproxy.io/gatewayclass-controller"}}"#,
    r#"{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"bench"}}"#,
    r#"{"apiVersion":"gateway.networking.k8s.io/v1","kind":"Gateway","metadata":{"name":"edge","namespace":"bench"},"spec":{"gatewayClassName":"eg","listeners":[{"name":"http","protocol":"HTTP","port":80}]}}"#,
];

/// An HTTPRoute with a host name and a Service of its own, which sets a header to `value`.
pub fn route(index: usize, value: &str) -> String {
    format!(
        r#"{{"apiVersion":"gateway.networking.k8s.io/v1","kind":"HTTPRoute","metadata":{{"name":"r{index}","namespace":"bench"}},"spec":{{"parentRefs":[{{"name":"edge"}}],"hostnames":["r{index}.example.com"],"rules":[{{"matches":[{{"path":{{"type":"PathPrefix","value":"/"}}}}],"filters":[{{"type":"ResponseHeaderModifier","responseHeaderModifier":{{"set":[{{"name":"x-bench","value":"{value}"}}]}}}}],"backendRefs":[{{"name":"s{index}","port":3000}}]}}]}}}}"#
    )
}

/// The Service of that route.
pub fn service(index: usize) -> String {
    format!(
        r#"{{"apiVersion":"v1","kind":"Service","metadata":{{"name":"s{index}","namespace":"bench"}},"spec":{{"clusterIP":"10.0.0.1","ports":[{{"name":"http","port":3000,"targetPort":3000,"protocol":"TCP"}}]}}}}"#
    )
}

/// Its two endpoints, one of which is another in each `round`.
pub fn endpoint_slice(index: usize, round: usize) -> String {
    let a = index / 65_536 % 256;
    let b = index / 256 % 256;
    let c = index % 256;
    let last = round % 250;
    format!(
        r#"{{"apiVersion":"discovery.k8s.io/v1","kind":"EndpointSlice","metadata":{{"name":"s{index}-1","namespace":"bench","labels":{{"kubernetes.io/service-name":"s{index}"}}}},"addressType":"IPv4","ports":[{{"name":"http","port":3000,"protocol":"TCP"}}],"endpoints":[{{"addresses":["10.{a}.{b}.{c}"],"conditions":{{"ready":true}}}},{{"addresses":["11.{b}.{c}.{last}"],"conditions":{{"ready":true}}}}]}}"#
    )
}

/// The time in the middle.
pub fn median(times: &mut [Duration]) -> Duration {
    times.sort_unstable();
    times.get(times.len() / 2).copied().unwrap_or_default()
}

/// A time in milliseconds.
pub fn millis(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}
