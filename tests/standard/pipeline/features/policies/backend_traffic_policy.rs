//! BackendTrafficPolicy: retries, DNS settings, fault injection and rate limits in the Envoy resources.

use gateway_pipeline_tests::certificates::{TestCa, secret};
use gateway_pipeline_tests::checkout::{
    TO_BACKEND, TO_CART, checkout, envoy_cluster, envoy_resource, envoy_route, fqdn_backend, gateway_policy,
    route_policy, translate,
};
use gateway_pipeline_tests::contains::assert_contains;
use gateway_pipeline_tests::manifests::GATEWAY;

const KIND: &str = "BackendTrafficPolicy";

const RETRY: &str = "retry: {numRetries: 4, numAttemptsPerPriority: 2, \
    retryOn: {triggers: [reset, retriable-status-codes], httpStatusCodes: [502]}, \
    perRetry: {timeout: 300ms, backOff: {baseInterval: 50ms, maxInterval: 2s}}}";

/// The Secret with the certificate that proxies present to the rate limit service.
fn envoy_secret() -> String {
    secret("envoy-gateway-system", "envoy", &TestCa::new().certificate("envoy"))
}

/// A rate limit rule for requests with this `x-plan` header, with `more` members.
fn plan_limit(plan: &str, requests: u32, more: &str) -> String {
    let selector = format!("{{headers: [{{name: x-plan, value: {plan}}}]}}");
    format!("{{clientSelectors: [{selector}], limit: {{requests: {requests}, unit: Minute}}, {more}}}")
}

#[test]
fn policy_retry_sets_triggers_backoff_timeout_and_attempts_per_priority() {
    let output = translate(&[GATEWAY, &checkout(TO_CART), &route_policy(KIND, RETRY)]);
    assert_contains(
        envoy_route(&output),
        "
route:
  retryPolicy:
    retryOn: reset,retriable-status-codes
    retriableStatusCodes: [502]
    numRetries: 4
    perTryTimeout: 0.300s
    retryBackOff: {baseInterval: 0.050s, maxInterval: 2s}
    retryPriority: {typedConfig: {updateFrequency: 2}}",
    );
}

#[test]
fn retry_of_a_rule_replaces_the_retry_of_its_policy() {
    let route = checkout(&format!(
        "retry: {{codes: [500], attempts: 1, backoff: 20ms}}, {TO_CART}"
    ));
    let output = translate(&[GATEWAY, &route, &route_policy(KIND, RETRY)]);
    assert_eq!(output.problems(KIND, "route"), "");
    assert_contains(
        envoy_route(&output),
        "
route:
  retryPolicy:
    retriableStatusCodes: [500]
    numRetries: 1
    perTryTimeout: null
    retryBackOff: {baseInterval: 0.020s, maxInterval: null}
    retryPriority: null",
    );
}

#[test]
fn dns_settings_set_the_lookup_family_and_refresh_rate_of_the_cluster() {
    for (family, in_envoy) in [
        ("IPv4", "V4_ONLY"),
        ("IPv6", "V6_ONLY"),
        ("IPv4Preferred", "V4_PREFERRED"),
        ("IPv6Preferred", "AUTO"),
        ("IPv4AndIPv6", "ALL"),
    ] {
        let dns = format!("dns: {{lookupFamily: {family}, dnsRefreshRate: 7s, respectDnsTtl: false}}");
        let output = translate(&[
            GATEWAY,
            &checkout(TO_BACKEND),
            &fqdn_backend(""),
            &route_policy(KIND, &dns),
        ]);
        let settings = format!("dnsLookupFamily: {in_envoy}, dnsRefreshRate: 7s, respectDnsTtl: null");
        assert_contains(
            envoy_cluster(&output),
            &format!("clusterType: {{typedConfig: {{{settings}}}}}"),
        );
    }
}

#[test]
fn fault_injection_on_a_gateway_aborts_a_share_of_each_routes_requests() {
    let policy = gateway_policy(KIND, "faultInjection: {abort: {httpStatus: 418, percentage: 2.5}}");
    let output = translate(&[GATEWAY, &checkout(TO_CART), &policy]);
    assert_contains(
        envoy_route(&output),
        "
typedPerFilterConfig:
  envoy.filters.http.fault: {abort: {httpStatus: 418, percentage: {numerator: 25000, denominator: MILLION}}}",
    );
}

#[test]
fn merged_global_rate_limit_keeps_the_shared_rule_of_the_gateway() {
    let global = |rule: String| format!("rateLimit: {{global: {{rules: [{rule}]}}}}");
    let parent = gateway_policy(KIND, &global(plan_limit("free", 10, "shared: true")));
    let own = route_policy(
        KIND,
        &format!("mergeType: StrategicMerge, {}", global(plan_limit("paid", 500, ""))),
    );
    let output = translate(&[GATEWAY, &checkout(TO_CART), &envoy_secret(), &parent, &own]);
    assert_contains(
        envoy_route(&output),
        "
typedPerFilterConfig:
  envoy.filters.http.ratelimit:
    domain: infra/edge/http
    rateLimits:
    - actions:
      - genericKey: {descriptorKey: httproute/shop/checkout/rule/0/match/0/*}
      - headerValueMatch: {headers: [{name: x-plan, stringMatch: {exact: paid}}]}
  envoy.filters.http.ratelimit/infra/gateway:
    domain: infra/gateway
    rateLimits:
    - actions:
      - genericKey: {descriptorKey: infra/gateway/rule/0}
      - headerValueMatch: {headers: [{name: x-plan, stringMatch: {exact: free}}]}",
    );
    assert_contains(
        &output.document,
        "
xdsIR:
  infra/edge:
    globalResources: {envoyClientCertificate: {name: envoy-gateway-system/envoy}}
    http:
    - routes:
      - traffic:
          rateLimit:
            global:
              rules:
              - {limit: {requests: 500, unit: Minute}, shared: null}
              - {limit: {requests: 10, unit: Minute}, shared: true}",
    );
    assert_contains(
        envoy_resource(&output, "secrets", "envoy-gateway-system/envoy"),
        "tlsCertificate: {privateKey: {}}",
    );
}

#[test]
fn local_and_global_limits_have_their_own_header_options_and_merge_with_a_parent() {
    let local = plan_limit("free", 5, "xRateLimitHeaders: 'Off'");
    let global = plan_limit("paid", 500, "xRateLimitHeaders: DraftVersion03");
    let limits = format!("rateLimit: {{local: {{rules: [{local}]}}, global: {{rules: [{global}]}}}}");
    let parent = gateway_policy(KIND, "timeout: {tcp: {connectTimeout: 3s}}");
    let own = route_policy(KIND, &format!("mergeType: StrategicMerge, {limits}"));
    let output = translate(&[GATEWAY, &checkout(TO_CART), &envoy_secret(), &parent, &own]);
    assert_contains(
        envoy_route(&output),
        "
typedPerFilterConfig:
  envoy.filters.http.local_ratelimit:
    descriptors: [{tokenBucket: {maxTokens: 5, fillInterval: 60s}}]
    rateLimits: [{xRatelimitOption: 'OFF'}]
  envoy.filters.http.ratelimit:
    rateLimits: [{xRatelimitOption: DRAFT_VERSION_03}]",
    );
    assert_contains(envoy_cluster(&output), "connectTimeout: 3s");
}
