//! Every policy field affects the IR or the policy's status: removing any field from a full policy changes one of them.
//! Together, the full policies have every field.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::config::Config;
use gateway_ir::build_report::XdsBuildReport;
use gateway_pipeline::{self as pipeline, Cache};
use gateway_pipeline_tests::certificates::TestCa;
use gateway_pipeline_tests::policies::{CLIENT_TRAFFIC_SPECS, referenced_objects};
use gateway_resources::externals::Externals;
use gateway_resources::{Resources, crds, decode};
use gateway_translate::status::object::object_statuses;
use serde_json::Value;

/// A kind, and policies that have all of its fields between them: some exclude each other.
struct FullPolicies {
    kind: &'static str,
    /// What they are attached to.
    target: &'static str,
    specs: &'static str,
    /// Fields without effect, which `explain` reports.
    without_effect: &'static [&'static str],
    /// Fields that can't be tried like this, with the reason.
    untestable: &'static [(&'static str, &'static str)],
}

const CLIENT_TRAFFIC: FullPolicies = FullPolicies {
    kind: "ClientTrafficPolicy",
    target: "Gateway edge",
    specs: CLIENT_TRAFFIC_SPECS,
    without_effect: &["connection.socketBufferLimit"],
    untestable: &[],
};

const BACKEND_TRAFFIC: FullPolicies = FullPolicies {
    kind: "BackendTrafficPolicy",
    target: "HTTPRoute home",
    specs: include_str!("../fixtures/full-policies/backend-traffic-policy.yaml"),
    without_effect: &["connection.socketBufferLimit", "loadBalancer.dynamicModule.config"],
    untestable: &[
        (
            "rateLimit.global",
            "whatever it says, what it covers is closed; policies/enforcement.rs says until when",
        ),
        ("mergeType", "only with a policy above it"),
        (
            "responseOverride[].response.header.remove",
            "it is refused, whatever it says",
        ),
    ],
};

const SECURITY: FullPolicies = FullPolicies {
    kind: "SecurityPolicy",
    target: "HTTPRoute home",
    specs: include_str!("../fixtures/full-policies/security-policy.yaml"),
    without_effect: &[],
    untestable: &[
        ("mergeType", "only with a policy above it"),
        (
            "jwt.providers[].remoteJWKS.backendRef.",
            "it is refused, whatever it says",
        ),
        ("oidc.provider.backendRef.", "it is refused, whatever it says"),
    ],
};

const ENVOY_EXTENSION: FullPolicies = FullPolicies {
    kind: "EnvoyExtensionPolicy",
    target: "HTTPRoute home",
    specs: include_str!("../fixtures/full-policies/envoy-extension-policy.yaml"),
    without_effect: &[],
    untestable: &[
        ("mergeType", "only with a policy above it"),
        ("extProc[].backendRef.", "it is refused, whatever it says"),
        ("wasm[].code.http.sha256", "it is checked when the module is fetched"),
        ("wasm[].code.image.sha256", "the same"),
        ("wasm[].code.pullPolicy", "it says when to fetch it"),
    ],
};

/// The targets and references of route policies, in addition to those of Gateway policies.
const ROUTE_OBJECTS: &str = r#"
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: home, namespace: infra}
spec: {parentRefs: [{name: edge}], rules: [{backendRefs: [{name: home, port: 80}]}]}
---
apiVersion: v1
kind: Service
metadata: {name: home, namespace: infra}
spec: {clusterIP: 10.96.0.1, ports: [{name: http, port: 80}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: home-1, namespace: infra, labels: {kubernetes.io/service-name: home}}
addressType: IPv4
ports: [{name: http, port: 8080, protocol: TCP}]
endpoints: [{addresses: [10.0.0.1]}]
---
apiVersion: v1
kind: Service
metadata: {name: helper, namespace: trust}
spec: {ports: [{name: https, port: 443}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: helper-1, namespace: trust, labels: {kubernetes.io/service-name: helper}}
addressType: IPv4
ports: [{name: https, port: 8443, protocol: TCP}]
endpoints: [{addresses: [10.0.0.2]}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {name: other, namespace: infra}
spec: {endpoints: [{ip: {address: 10.0.0.3, port: 443}}]}
---
apiVersion: v1
kind: Secret
metadata: {name: keys, namespace: trust}
stringData: {first: a-key}
---
apiVersion: v1
kind: Secret
metadata: {name: users, namespace: trust}
stringData: {.htpasswd: "ann:{SHA}0DPiKuNIrrVmD8IUCuw1hQxNqZc="}
---
apiVersion: v1
kind: Secret
metadata: {name: login, namespace: trust}
stringData: {client-secret: hush, client-id: shop}
---
apiVersion: v1
kind: Secret
metadata: {name: registry, namespace: trust}
stringData: {.dockerconfigjson: "{}"}
---
apiVersion: v1
kind: Secret
metadata: {name: envoy-oidc-hmac, namespace: envoy-gateway-system}
stringData: {hmac-secret: hush}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: keys, namespace: infra}
data: {jwks: '{"keys":[{"kty":"oct","k":"Yg"}]}'}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: texts, namespace: infra}
data: {response.body: sorry, context: shop}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: script, namespace: infra}
data: {lua: "function envoy_on_response(handle) end"}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: where, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  clientIPDetection: {directSourceIP: {}}
"#;

/// Modules that were fetched.
const EXTERNALS: &str = "
wasm:
  https://example.com/guard.wasm: &module
    {url: https://agent/guard.wasm, sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855}
  oci://example.com/guard:v1: *module
";

/// The targets of the policies, and everything they refer to.
struct Fixture {
    resources: Resources,
}

impl Fixture {
    fn new(full: &FullPolicies) -> Self {
        let referred = referenced_objects(&TestCa::new(), &[]);
        let objects = format!(
            "
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {{name: eg}}
spec: {{controllerName: gateway.envoyproxy.io/gatewayclass-controller}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {{name: edge, namespace: infra}}
spec:
  gatewayClassName: eg
  infrastructure: {{parametersRef: {{group: gateway.envoyproxy.io, kind: EnvoyProxy, name: proxy}}}}
  listeners:
  - {{name: https, protocol: HTTPS, port: 443, hostname: shop.example.com, tls: {{certificateRefs: [{{name: shop}}]}}}}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {{name: proxy, namespace: infra}}
spec:
  dynamicModules: [{{name: ours, source: {{local: {{path: /ours.so}}}}}}]
  geoIP:
    provider:
      type: MaxMind
      maxMind:
        cityDbSource: {{local: {{path: /city}}}}
        asnDbSource: {{local: {{path: /asn}}}}
        ispDbSource: {{local: {{path: /isp}}}}
        anonymousIpDbSource: {{local: {{path: /anonymous}}}}
---
{referred}"
        );
        let of_routes = if full.target.starts_with("Gateway ") {
            ""
        } else {
            ROUTE_OBJECTS
        };
        let decoded = decode::manifests("objects", &format!("{objects}\n---\n{of_routes}"));
        let mut resources: Resources = decoded.objects.into_iter().map(|decoded| decoded.object).collect();
        resources.set_externals(Arc::new(Externals::read(EXTERNALS).expect("they can be read")));
        Self { resources }
    }

    /// The IR and the policy's status.
    fn ir_and_status(&self, FullPolicies { kind, target, .. }: &FullPolicies, spec: &Value) -> String {
        let mut spec = spec.clone();
        let (target_kind, name) = target.split_once(' ').expect("a kind and a name");
        spec["targetRefs"] =
            serde_json::json!([{"group": "gateway.networking.k8s.io", "kind": target_kind, "name": name}]);
        let policy = serde_json::json!({
            "apiVersion": "gateway.envoyproxy.io/v1alpha1",
            "kind": kind,
            "metadata": {"name": "full", "namespace": "infra"},
            "spec": spec,
        });
        let mut resources = self.resources.clone();
        for decoded in decode::manifests("full", &policy.to_string()).objects {
            resources.insert(decoded.object);
        }
        let config = Config {
            backend_enabled: true,
            lua_enabled: true,
            extension_backends_enabled: true,
            ..Config::default()
        };
        let outcome = pipeline::run(&resources, &config, &mut Cache::default());
        let statuses = object_statuses(
            &outcome.resources,
            &config,
            &outcome.translation,
            None,
            &XdsBuildReport::default(),
        );
        let of_policy: Vec<&Value> = statuses
            .iter()
            .filter(|status| status.kind == *kind)
            .map(|status| &status.status)
            .collect();
        format!("{:?}\n{of_policy:?}", outcome.translation.xds)
    }
}

/// The leaf fields of `value`, each as a JSON pointer and as a field path.
pub(crate) fn leaf_fields(value: &Value, pointer: &str, path: &str, found: &mut Vec<(String, String)>) {
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            for (name, value) in fields {
                let path = if path.is_empty() {
                    name.clone()
                } else {
                    format!("{path}.{name}")
                };
                leaf_fields(value, &format!("{pointer}/{name}"), &path, found);
            }
        }
        Value::Array(items) if !items.is_empty() => {
            for (index, value) in items.iter().enumerate() {
                leaf_fields(value, &format!("{pointer}/{index}"), &format!("{path}[]"), found);
            }
        }
        _ => found.push((pointer.to_owned(), path.to_owned())),
    }
}

/// The leaf fields of a schema.
fn schema_fields(schema: &Value, path: &str, found: &mut BTreeSet<String>) {
    if let Some(items) = schema.get("items") {
        return schema_fields(items, &format!("{path}[]"), found);
    }
    match schema
        .get("properties")
        .and_then(Value::as_object)
        .filter(|properties| !properties.is_empty())
    {
        Some(properties) => {
            for (name, schema) in properties {
                schema_fields(
                    schema,
                    &if path.is_empty() {
                        name.clone()
                    } else {
                        format!("{path}.{name}")
                    },
                    found,
                );
            }
        }
        None => drop(found.insert(path.to_owned())),
    }
}

fn without(spec: &Value, pointer: &str) -> Value {
    let mut spec = spec.clone();
    let (parent, last) = pointer.rsplit_once('/').expect("a pointer has a slash");
    match spec.pointer_mut(parent).expect("it is there") {
        Value::Object(fields) => drop(fields.remove(last)),
        Value::Array(items) => drop(items.remove(last.parse().expect("an index"))),
        _ => unreachable!("only these have fields"),
    }
    spec
}

/// Whether removing a field is expected to change nothing: the default group or kind of a reference, a `type` that its
/// sibling field implies, or an empty object.
fn is_redundant(spec: &Value, pointer: &str) -> bool {
    let is_empty = spec
        .pointer(pointer)
        .and_then(Value::as_object)
        .is_some_and(serde_json::Map::is_empty);
    is_empty || ["/group", "/kind", "/type"].iter().any(|name| pointer.ends_with(name))
}

/// The settings of a service are those of a BackendTrafficPolicy, whose fields are tried one by one.
const SETTINGS: &str = ".backendSettings";

/// The fields of a kind that have no effect, or that no full policy sets.
fn field_errors(full: &FullPolicies) -> Vec<String> {
    let fixture = Fixture::new(full);
    let FullPolicies {
        kind,
        target: _,
        specs,
        without_effect,
        untestable,
    } = full;
    let mut covered = BTreeSet::new();
    let mut idle = BTreeSet::new();
    let mut wrong = Vec::new();
    for spec in specs.split("\n---\n") {
        let spec: Value = serde_yaml::from_str::<serde_yaml::Value>(spec)
            .and_then(serde_yaml::from_value)
            .expect("a spec is YAML");
        let whole = fixture.ir_and_status(full, &spec);
        if !whole.contains("Accepted") || whole.contains("String(\"False\")") {
            let status = whole.rsplit("\n[").next().unwrap_or_default();
            wrong.push(format!("{kind} isn't accepted: {spec}\n{status}"));
            continue;
        }
        let mut found = Vec::new();
        leaf_fields(&spec, "", "", &mut found);
        for (pointer, path) in found {
            let is_left_out = untestable.iter().any(|(other, _)| path.starts_with(other));
            if !is_left_out
                && !is_redundant(&spec, &pointer)
                && fixture.ir_and_status(full, &without(&spec, &pointer)) == whole
            {
                idle.insert(path.clone());
            }
            covered.insert(path);
        }
    }
    let expected: BTreeSet<String> = without_effect.iter().map(|path| (*path).to_owned()).collect();
    wrong.extend(
        idle.difference(&expected)
            .map(|path| format!("{kind}: {path} has no effect and is not reported")),
    );
    wrong.extend(
        expected
            .difference(&idle)
            .map(|path| format!("{kind}: {path} has an effect now")),
    );

    let definitions = crds::all();
    let definition = definitions
        .iter()
        .find(|definition| definition["spec"]["names"]["kind"] == *kind)
        .expect("a definition");
    let schema = &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
    let mut all = BTreeSet::new();
    schema_fields(schema, "", &mut all);
    let all: BTreeSet<&str> = all
        .iter()
        .map(|path| {
            path.find(SETTINGS)
                .map_or(path.as_str(), |at| path.split_at(at + SETTINGS.len()).0)
        })
        .filter(|path| !path.starts_with("target") && !untestable.iter().any(|(other, _)| path.starts_with(other)))
        .collect();
    // A field may hold arbitrary subfields.
    let is_covered = |path: &&&str| {
        let inside = format!("{path}.");
        covered
            .iter()
            .any(|covered| covered == **path || covered.starts_with(&inside))
    };
    wrong.extend(
        all.iter()
            .filter(|path| !is_covered(path))
            .map(|path| format!("{kind}: no full policy has {path}")),
    );
    wrong
}

#[test]
fn every_client_traffic_policy_field_has_an_effect_or_is_reported() {
    let wrong = field_errors(&CLIENT_TRAFFIC);
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn every_backend_traffic_policy_field_has_an_effect_or_is_reported() {
    let wrong = field_errors(&BACKEND_TRAFFIC);
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn every_security_policy_field_has_an_effect_or_is_reported() {
    let wrong = field_errors(&SECURITY);
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn every_envoy_extension_policy_field_has_an_effect_or_is_reported() {
    let wrong = field_errors(&ENVOY_EXTENSION);
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
