//! What Envoy's JWT, RBAC, CORS and Lua filters get from a SecurityPolicy or an EnvoyExtensionPolicy.

use gateway_pipeline_tests::checkout::{
    TO_CART, checkout, envoy_resource, envoy_route, gateway_with_envoy_proxy, route_policy, translate,
};
use gateway_pipeline_tests::contains::assert_contains;
use gateway_pipeline_tests::manifests::GATEWAY;
use gateway_pipeline_tests::policies::JWKS;
use serde_json::json;

#[test]
fn local_jwks_is_read_inline_or_from_the_jwks_key_or_only_key_of_a_config_map() {
    let inline = format!("type: Inline, inline: '{JWKS}'");
    let reference = "type: ValueRef, valueRef: {group: '', kind: ConfigMap, name: keys}";
    for (source, data) in [
        (inline.as_str(), json!({"jwks": "unused"})),
        (reference, json!({"about": "unused", "jwks": JWKS})),
        (reference, json!({"other": JWKS})),
    ] {
        let map = format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: keys, namespace: shop}}\ndata: {data}");
        let jwt = format!("jwt: {{providers: [{{name: login, localJWKS: {{{source}}}}}]}}");
        let output = translate(&[GATEWAY, &checkout(TO_CART), &map, &route_policy("SecurityPolicy", &jwt)]);
        assert_eq!(output.responses(), [None], "{source} with {data}");
        let listener = envoy_resource(&output, "listeners", "infra/edge/http").to_string();
        let expected = format!(r#""localJwks":{}"#, json!({"inlineString": JWKS}));
        assert!(listener.contains(&expected), "{source} with {data}: {listener}");
    }
}

#[test]
fn header_principal_needs_every_header_and_any_of_its_values() {
    let headers = "[{name: x-team, values: [shop, stock]}, {name: x-role, values: [admin]}]";
    let rules = format!(
        "authorization: {{defaultAction: Deny, rules: [{{action: Allow, principal: {{headers: {headers}}}}}]}}"
    );
    let output = translate(&[GATEWAY, &checkout(TO_CART), &route_policy("SecurityPolicy", &rules)]);
    assert_contains(
        envoy_route(&output),
        "
typedPerFilterConfig:
  envoy.filters.http.rbac:
    rbac:
      matcher:
        onNoMatch: {action: {typedConfig: {action: DENY}}}
        matcherList:
          matchers:
          - onMatch: {action: {typedConfig: {name: securitypolicy/shop/route/authorization/rule/0, action: null}}}
            predicate:
              andMatcher:
                predicate:
                - orMatcher:
                    predicate:
                    - singlePredicate: {input: {typedConfig: {headerName: x-team}}, valueMatch: {exact: shop}}
                    - singlePredicate: {input: {typedConfig: {headerName: x-team}}, valueMatch: {exact: stock}}
                - singlePredicate: {input: {typedConfig: {headerName: x-role}}, valueMatch: {exact: admin}}",
    );
}

#[test]
fn cors_of_a_security_policy_becomes_a_per_route_cors_policy() {
    let cors = "cors: {allowOrigins: ['https://app.test', 'https://*.shop.test'], allowMethods: [GET, PUT], \
        allowHeaders: [x-a, x-b], exposeHeaders: [x-c], maxAge: 10m, allowCredentials: true}";
    let output = translate(&[GATEWAY, &checkout(TO_CART), &route_policy("SecurityPolicy", cors)]);
    assert_contains(
        envoy_route(&output),
        r"
typedPerFilterConfig:
  envoy.filters.http.cors:
    allowOriginStringMatch: [{exact: 'https://app.test'}, {safeRegex: {regex: 'https://.*\.shop\.test'}}]
    allowMethods: GET, PUT
    allowHeaders: x-a, x-b
    exposeHeaders: x-c
    maxAge: '600'
    allowCredentials: true",
    );
}

#[test]
fn lua_script_that_fails_at_run_time_is_served_only_with_validation_disabled() {
    let script = "function envoy_on_request(handle) handle:nothing() end";
    let policy = route_policy(
        "EnvoyExtensionPolicy",
        &format!("lua: [{{type: Inline, inline: '{script}'}}]"),
    );
    for (validation, response) in [("Strict", Some(500)), ("Disabled", None)] {
        let gateway = gateway_with_envoy_proxy(&format!("luaValidation: {validation}"));
        let output = translate(&[&gateway, &checkout(TO_CART), &policy]);
        assert_eq!(output.responses(), [response], "{validation}");
        let listener = envoy_resource(&output, "listeners", "infra/edge/http").to_string();
        assert_eq!(
            listener.contains(script),
            response.is_none(),
            "{validation}: {listener}"
        );
    }
}
