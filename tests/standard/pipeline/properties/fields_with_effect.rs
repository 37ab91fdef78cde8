//! Every field of Backend, HTTPRouteFilter and EnvoyProxy has an effect: changing it in an example changes the xDS
//! resources or the rendered objects. A field without effect is reported to the user.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::config::Config;
use gateway_api::envoy_gateway::EnvoyGateway;
use gateway_documents::reading;
use gateway_infra::render::render;
use gateway_infra::settings::InfraSettings;
use gateway_pipeline::{self as pipeline, Cache};
use gateway_pipeline_tests::certificates::{self, TestCa};
use gateway_pipeline_tests::manifests::{GATEWAY, file, filter_ref, http_route, service};
use gateway_pipeline_tests::proto_descriptors::{GET, authorization, config_map};
use gateway_resources::decode::{self, DecodedObject};
use gateway_resources::{Resources, crds};
use gateway_translate::backends::backend;
use gateway_translate::fleets::envoy_proxy;
use gateway_xds::table::XdsResources;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// Fields that can't be varied alone: other values are rejected, other fields would have to change too, or they are the
/// implied group or kind of a reference.
const FIXED_VALUE_FIELDS: &[(&str, &[&str])] = &[
    (
        "Backend",
        &[
            "endpoints.unix.path",
            "tls.clientCertificateRef.group",
            "tls.clientCertificateRef.kind",
        ],
    ),
    (
        "HTTPRouteFilter",
        &[
            "directResponse.body.type",
            "directResponse.body.valueRef.group",
            "directResponse.body.valueRef.kind",
            "directResponse.header.remove",
            "grpcJSONTranscoder.protoDescriptor.valueRef.group",
            "grpcJSONTranscoder.protoDescriptor.valueRef.kind",
            "requestMirror.hostname.type",
            "urlRewrite.hostname.type",
            "urlRewrite.path.type",
        ],
    ),
    (
        "EnvoyProxy",
        &[
            "backendTLS.clientCertificateRef.group",
            "backendTLS.clientCertificateRef.kind",
            "dynamicModules.source.type",
            "geoIP.provider.type",
            "telemetry.accessLog.settings.format.type",
            "telemetry.accessLog.settings.sinks.als.backendRef",
            "telemetry.accessLog.settings.sinks.als.type",
            "telemetry.accessLog.settings.sinks.openTelemetry.backendRef",
            "telemetry.accessLog.settings.sinks.type",
            "telemetry.healthCheckLog.sinks.type",
            "telemetry.metrics.sinks.openTelemetry.backendRef",
            "telemetry.metrics.sinks.type",
            "telemetry.tracing.provider.backendRef",
            "wasmModules.source.type",
        ],
    ),
];

/// Specifications that set all fields of a Backend between them.
const BACKENDS: &[&str] = &[
    "{type: Endpoints, appProtocols: [gateway.envoyproxy.io/h2c], fallback: true,
      endpoints: [{ip: {address: 192.0.2.1, port: 443}, hostname: legacy.example.com, zone: a}],
      tls: {caCertificateRefs: [{group: '', kind: ConfigMap, name: authority}], minVersion: '1.2', maxVersion: '1.2',
            clientCertificateRef: {group: '', kind: Secret, name: client, namespace: shop}, sni: legacy.example.com,
            ciphers: [ECDHE-RSA-AES128-GCM-SHA256], ecdhCurves: [X25519], signatureAlgorithms: [rsa_pss_rsae_sha256],
            alpnProtocols: [h2], fingerprints: [JA3]}}",
    "{endpoints: [{fqdn: {hostname: legacy.example.com, port: 443}}],
      tls: {wellKnownCACertificates: System, autoSNIFromEndpointHostname: true}}",
    "{endpoints: [{ip: {address: 192.0.2.1, port: 443}}], tls: {insecureSkipVerify: true}}",
    "{endpoints: [{unix: {path: /run/legacy.sock}}]}",
    "{type: DynamicResolver}",
    "{type: KubernetesService, kubernetesService: {name: cart, port: 80}}",
];

/// The same of an HTTPRouteFilter.
const FILTERS: &[&str] = &[
    "{urlRewrite: {hostname: {type: Header, header: x-host}, appendXForwardedHost: true,
                   path: {type: ReplaceRegexMatch, replaceRegexMatch: {pattern: /a, substitution: /b}}},
      matches: [{cookies: [{type: Exact, name: tier, value: gold}]}],
      credentialInjection: {header: x-key, overwrite: true,
                            credential: {valueRef: {group: '', kind: Secret, name: key, namespace: shop}}}}",
    "{urlRewrite: {hostname: {type: PathRegex, pathRegex: {pattern: /a, substitution: b}}}}",
    "{directResponse: {contentType: text/plain, statusCode: 503, body: {type: Inline, inline: closed},
                       header: {add: [{name: x-a, value: a}], set: [{name: x-b, value: b}]}}}",
    "{directResponse: {body: {type: ValueRef, valueRef: {group: '', kind: ConfigMap, name: authority}}}}",
    "{backendPriority: 1}",
    "{requestMirror: {hostname: {type: Literal, literal: copy.example.com}}}",
    "{grpcJSONTranscoder: {
        protoDescriptor: {valueRef: {group: '', kind: ConfigMap, name: descriptors}},
        services: [envoy.service.auth.v3.Authorization], ignoreUnknownQueryParameters: true, convertGRPCStatus: true,
        printOptions: {addWhitespace: true, alwaysPrintPrimitiveFields: true, preserveProtoFieldNames: true}}}",
];

/// Fields that count as one with their subfields: those copied into pods and Services, and settings that policies
/// share.
const OPAQUE_FIELDS: &[&str] = &[
    "affinity",
    "backendRef",
    "backendRefs",
    "backendSettings",
    "behavior",
    "env",
    "envoyHpa.metrics",
    "imagePullSecrets",
    "initContainers",
    "jsonPatches",
    "patch",
    "resources",
    "securityContext",
    "strategy",
    "tolerations",
    "topologySpreadConstraints",
    "volumeMounts",
    "volumes",
];

/// What pods of an EnvoyProxy may have.
const POD: &str = "\
    pod: {annotations: {a: b}, labels: {a: b}, nodeSelector: {a: b}, priorityClassName: high, tolerations: [{key: a}],
          imagePullSecrets: [{name: a}], volumes: [{name: v, emptyDir: {}}], securityContext: {runAsUser: 5},
          affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: zone}]}},
          topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: ScheduleAnyway}]},
    container: {env: [{name: A, value: b}], image: 'envoyproxy/envoy:v1.39.0', resources: {limits: {cpu: '1'}},
                securityContext: {runAsUser: 5}, volumeMounts: [{name: v, mountPath: /v}]},
    patch: {type: StrategicMerge, value: {metadata: {labels: {a: b}}}}, name: edge";

/// Specifications that set all fields of an EnvoyProxy between them; `$POD` stands for [`POD`].
const ENVOY_PROXIES: &[&str] = &[
    "{provider: {type: Kubernetes, kubernetes: {
        useListenerPortAsContainerPort: true, envoyServiceAccount: {name: edge},
        envoyDeployment: {strategy: {type: Recreate}, initContainers: [{name: first, image: 'busybox:1'}], $POD},
        envoyService: {annotations: {a: b}, labels: {a: b}, type: LoadBalancer, loadBalancerClass: a, name: edge,
                       allocateLoadBalancerNodePorts: true, loadBalancerSourceRanges: [10.0.0.0/8],
                       loadBalancerIP: 10.0.0.9, externalTrafficPolicy: Local,
                       patch: {type: JSONMerge, value: {metadata: {labels: {c: d}}}}},
        envoyHpa: {minReplicas: 1, maxReplicas: 3, name: edge, behavior: {scaleDown: {stabilizationWindowSeconds: 60}},
                   metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 60}}}],
                   patch: {type: StrategicMerge, value: {metadata: {labels: {a: b}}}}},
        envoyPDB: {minAvailable: 1, name: edge, patch: {type: StrategicMerge, value: {metadata: {labels: {a: b}}}}}}}}",
    "{provider: {type: Kubernetes, kubernetes: {
        envoyDeployment: {replicas: 2, container: {imageRepository: envoyproxy/envoy}}, envoyPDB: {maxUnavailable: 1},
        envoyService: {type: ClusterIP}}}}",
    "{provider: {type: Kubernetes, kubernetes: {envoyDaemonSet: {strategy: {type: OnDelete}, $POD}}}}",
    "{provider: {type: Kubernetes, kubernetes: {envoyDaemonSet: {container: {imageRepository: envoyproxy/envoy}}}}}",
    "{logging: {level: {default: info}}, concurrency: 2, routingType: Service, extraArgs: [--disable-hot-restart],
      mergeGateways: true, mergeType: StrategicMerge, ipFamily: IPv4, preserveRouteOrder: true,
      shutdown: {drainTimeout: 30s, minDrainDuration: 5s, healthCheckFailureDelay: 1s},
      filterOrder: [{name: envoy.filters.http.cors, after: envoy.filters.http.credential_injector}],
      backendTLS: {clientCertificateRef: {group: '', kind: Secret, name: client, namespace: infra}, minVersion: '1.2',
                   maxVersion: '1.2', ciphers: [ECDHE-RSA-AES128-GCM-SHA256], ecdhCurves: [X25519],
                   signatureAlgorithms: [rsa_pss_rsae_sha256], alpnProtocols: [h2], fingerprints: [JA3]},
      bootstrap: {type: Merge, value: 'stats_flush_interval: 7s'}}",
    "{bootstrap: {type: JSONPatch, jsonPatches: [{op: add, path: /stats_flush_interval, value: 7s}]},
      filterOrder: [{name: envoy.filters.http.credential_injector, before: envoy.filters.http.cors}],
      luaValidation: Disabled, dynamicModules: [{name: a, source: {type: Local, local: {path: /a.so}}}],
      mergeBackends: {selector: {matchLabels: {team: shop}, matchExpressions: [{key: team, operator: In, values: [shop]}]}},
      geoIP: {provider: {type: MaxMind, maxMind: {
          cityDbSource: {local: {path: /city.mmdb}}, countryDbSource: {local: {path: /country.mmdb}},
          asnDbSource: {local: {path: /asn.mmdb}}, ispDbSource: {local: {path: /isp.mmdb}},
          anonymousIpDbSource: {local: {path: /anonymous.mmdb}}}}}}",
    "{lua: {validationType: Strict, strictValidation: {allowedPaths: [/data], allowedEnvVars: [REGION]}},
      wasmModules: [{name: a, source: {type: Local, local: {path: /a.wasm}}}]}",
    "{lua: {validationType: Disabled}, dynamicModules: [{name: a, source: {local: {path: /a.so}}}]}",
    "{luaValidation: Disabled, dynamicModules: [{
        name: a, doNotClose: true, loadGlobally: true, source: {type: Remote, remote: {
            url: 'https://a.example.com/a.so', sha256: 7d865e959b2466918c9863afca942d0fb89d7c9ac0c99bafc3749504ded97730}}}]}",
    "{telemetry: {
        accessLog: {settings: [{type: Listener, matches: [response.code >= 400], format: {type: Text, text: hello},
                                sinks: [{type: File, file: {path: /dev/stderr}}]}]},
        healthCheckLog: {sinks: [{type: File, file: {path: /dev/stderr}}], matches: [Failure, Success]},
        requestID: {tracing: Pack},
        metrics: {prometheus: {disable: false, compression: {type: Gzip, minContentLength: 100}}, matches: [{type: Prefix, value: a}],
                  enableVirtualHostStats: true, enablePerEndpointStats: true, enableRequestResponseSizesStats: true,
                  enableGRPCStats: true, enableCircuitBreakerRemainingStats: true, clusterStatName: '%ROUTE_NAME%',
                  sinks: [{type: OpenTelemetry, openTelemetry: {
                      host: a.example.com, port: 4317, reportCountersAsDeltas: true, reportHistogramsAsDeltas: true, prefix: a,
                      headers: [{name: x-a, value: a}], resourceAttributes: {a: b}}}]},
        tracing: {samplingFraction: {numerator: 1, denominator: 10}, clientSamplingFraction: {numerator: 1, denominator: 10},
                  overallSamplingFraction: {numerator: 1, denominator: 10}, tags: {a: b}, spanName: {client: a, server: b},
                  customTags: {c: {type: Literal, literal: {value: b}}},
                  provider: {type: OpenTelemetry, host: a.example.com, port: 4317, serviceName: edge, openTelemetry: {
                      headers: [{name: x-a, value: a}], resourceAttributes: {a: b},
                      sampler: {type: TraceIdRatio, samplingPercentage: {numerator: 1, denominator: 10}}}}}}}",
    "{telemetry: {
        accessLog: {settings: [{sinks: [{type: ALS, als: {
            type: HTTP, logName: a, backendRefs: [{name: collector, port: 80}], backendSettings: {http2: {maxConcurrentStreams: 7}},
            http: {requestHeaders: [x-a], responseHeaders: [x-a], responseTrailers: [x-a]}}}]}]},
        metrics: {sinks: [{type: OpenTelemetry, openTelemetry: {
            backendRefs: [{name: collector, port: 80}], backendSettings: {http2: {maxConcurrentStreams: 7}}}}]},
        tracing: {samplingRate: 5, provider: {
            type: Zipkin, backendRefs: [{name: collector, port: 80}], backendSettings: {connection: {bufferLimit: 7000}},
            zipkin: {enable128BitTraceId: true, disableSharedSpanContext: true}}}}}",
    "{telemetry: {accessLog: {settings: [{format: {type: JSON, json: {a: b}}, sinks: [{type: OpenTelemetry, openTelemetry: {
        host: a.example.com, port: 4317, resources: {a: b}, headers: [{name: x-a, value: a}]}}]}]}}}",
    "{telemetry: {accessLog: {disable: true}}}",
    "{telemetry: {metrics: {prometheus: {compression: {type: Gzip, gzip:
        {compressionLevel: 1, compressionStrategy: RLE, memoryLevel: 8, windowBits: 9, chunkSize: 8192}}}}}}",
    "{telemetry: {metrics: {prometheus: {compression: {type: Brotli, brotli:
        {quality: 5, encoderMode: Text, windowBits: 10, inputBlockBits: 16, disableLiteralContextModeling: true, chunkSize: 8192}}}}}}",
    "{telemetry: {metrics: {prometheus: {compression: {type: Zstd, zstd:
        {compressionLevel: 5, enableChecksum: true, strategy: BTLazy2, chunkSize: 8192}}}}}}",
    "{telemetry: {tracing: {samplingFraction: {numerator: 1, denominator: 10},
                            provider: {type: Datadog, host: a.example.com, port: 8126}}}}",
    "{telemetry: {accessLog: {settings: [{sinks: [{type: OpenTelemetry, openTelemetry: {
        backendRefs: [{name: collector, port: 80}], backendSettings: {http2: {maxConcurrentStreams: 7}},
        resourceAttributes: {a: b}}}]}]}}}",
];

fn envoy_proxies() -> Vec<String> {
    ENVOY_PROXIES
        .iter()
        .map(|example| example.replace("$POD", POD))
        .collect()
}

fn read_yaml<T: DeserializeOwned>(text: &str) -> T {
    let written = serde_yaml::from_str(text).expect("YAML");
    reading::read(&written).expect("the fields fit their types")
}

/// The fields of an EnvoyProxy that are reported as having no effect.
pub(super) fn reported_envoy_proxy_fields() -> BTreeSet<&'static str> {
    // Standalone mode renders no objects.
    let of_host = "{provider: {type: Host, host: {envoyVersion: 1.39.0}}}".to_owned();
    let specs = envoy_proxies().into_iter().chain([of_host]);
    let specs = specs.map(|text| read_yaml(&text));
    specs.flat_map(|spec| envoy_proxy::without_effect(&spec)).collect()
}

/// The same of a Backend.
pub(super) fn reported_backend_fields() -> BTreeSet<&'static str> {
    let specs = BACKENDS.iter().map(|text| read_yaml(text));
    specs.filter_map(|spec| backend::without_effect(&spec)).collect()
}

#[test]
fn every_envoy_proxy_field_has_an_effect_or_is_reported() {
    let examples = envoy_proxies();
    let examples: Vec<&str> = examples.iter().map(String::as_str).collect();
    let reported = reported_envoy_proxy_fields();
    let route = "  rules:
  - {matches: [{path: {type: PathPrefix, value: /}}], backendRefs: [{name: cart, port: 80}]}
  - matches: [{path: {type: PathPrefix, value: /longer}}]
    filters:
    - {type: CORS, cors: {allowOrigins: ['*']}}
    - {type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: credential}}
    backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: vault}, {name: cart, port: 80}]";
    let idle = without_effect("EnvoyProxy", "envoyproxies", &examples, &http_route("checkout", route));
    let is_reported = |field: &&String| reported.iter().any(|reported| field.starts_with(reported));
    let unreported: Vec<&String> = idle.iter().filter(|field| !is_reported(field)).collect();
    assert!(
        unreported.is_empty(),
        "these fields have no effect and are not reported: {unreported:#?}"
    );
    let is_without_effect = |reported: &&&str| idle.iter().any(|field| field.starts_with(**reported));
    assert_eq!(
        reported.iter().filter(is_without_effect).count(),
        reported.len(),
        "of {reported:?} some have an effect"
    );
}

#[test]
fn every_backend_field_has_an_effect_or_is_reported() {
    let route = http_route(
        "checkout",
        "  rules: [{backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: example}]}]",
    );
    let idle = without_effect("Backend", "backends", BACKENDS, &route);
    assert_eq!(
        idle.iter().map(String::as_str).collect::<BTreeSet<_>>(),
        reported_backend_fields()
    );
}

#[test]
fn every_http_route_filter_field_has_an_effect() {
    let filter = filter_ref("example");
    let rules = format!(
        "  rules:
  - {{filters: [{filter}], backendRefs: [{{name: cart, port: 80}}]}}
  - matches: [{{path: {{value: /mirrored}}}}]
    filters: [{filter}, {{type: RequestMirror, requestMirror: {{backendRef: {{name: cart, port: 80}}}}}}]
    backendRefs: [{{name: cart, port: 80}}]
  - {{matches: [{{path: {{value: /backend}}}}], backendRefs: [{{name: cart, port: 80, filters: [{filter}]}}]}}"
    );
    let descriptors = config_map(
        "descriptors",
        "binaryData",
        "api.pb",
        &authorization(&[(GET, "/a")], &[]),
    );
    let route = file(&[&http_route("checkout", &rules), &descriptors]);
    assert_eq!(
        without_effect("HTTPRouteFilter", "httproutefilters", FILTERS, &route),
        BTreeSet::new()
    );
}

/// The fields of `kind` whose change in `examples` changes nothing for a proxy that serves `route`.
fn without_effect(kind: &str, plural: &str, examples: &[&str], route: &str) -> BTreeSet<String> {
    let name = format!("{plural}.gateway.envoyproxy.io");
    let definitions = crds::all();
    let definition = definitions
        .iter()
        .find(|definition| definition["metadata"]["name"] == name.as_str())
        .expect("it is defined");
    let schema = &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
    let mut fields = Vec::new();
    leaves(schema, "", &mut fields);
    let fixture = Fixture::new(kind, route);
    let examples: Vec<Value> = examples
        .iter()
        .map(|text| serde_yaml::from_str(text).expect("YAML"))
        .collect();
    let sent: Vec<Output> = examples
        .iter()
        .map(|spec| {
            fixture
                .proxy_config(kind, spec)
                .unwrap_or_else(|why| panic!("{spec}: {why}"))
        })
        .collect();
    let has_effect = |path: &str, schema: &Value| {
        let steps: Vec<&str> = path.split('.').collect();
        examples.iter().zip(&sent).any(|(spec, sent)| {
            variations(spec, &steps, schema)
                .iter()
                .any(|varied| varied != spec && fixture.proxy_config(kind, varied).is_ok_and(|other| other != *sent))
        })
    };
    let fixed_value = FIXED_VALUE_FIELDS
        .iter()
        .filter(|(fixed_kind, _)| *fixed_kind == kind)
        .flat_map(|(_, fields)| *fields);
    let fixed_value: BTreeSet<&str> = fixed_value.copied().collect();
    let idle = fields
        .into_iter()
        .filter(|(path, schema)| !has_effect(path, schema))
        .map(|(path, _)| path);
    let idle: BTreeSet<String> = idle.collect();
    for field in &fixed_value {
        assert!(
            idle.contains(*field),
            "{kind}: {field} has an effect: take it out of FIXED_VALUE_FIELDS"
        );
    }
    idle.into_iter()
        .filter(|field| !fixed_value.contains(&**field))
        .collect()
}

/// Whether the field at `path` counts as one, with all that is in it.
pub(super) fn is_opaque(path: &str) -> bool {
    OPAQUE_FIELDS
        .iter()
        .any(|whole| path.strip_suffix(whole).is_some_and(|rest| rest.ends_with('.')))
}

/// The fields without fields of their own, by their path below `spec`, with what they may hold.
fn leaves(schema: &Value, within: &str, found: &mut Vec<(String, Value)>) {
    let inside = schema.get("items").unwrap_or(schema);
    let fields = match inside.get("properties") {
        Some(Value::Object(fields)) if !is_opaque(within) => fields,
        _ => {
            found.push((within.to_owned(), inside.clone()));
            return;
        }
    };
    for (name, field) in fields {
        leaves(
            field,
            &if within.is_empty() {
                name.clone()
            } else {
                format!("{within}.{name}")
            },
            found,
        );
    }
}

/// `value` with other values of the field at `path`, and without it. In a list, only the first item is varied.
fn variations(value: &Value, path: &[&str], schema: &Value) -> Vec<Value> {
    match (value, path) {
        (Value::Array(items), _) => {
            let first = items
                .first()
                .map(|first| variations(first, path, schema))
                .unwrap_or_default();
            first
                .into_iter()
                .map(|first| [&[first], &items[1..]].concat().into())
                .collect()
        }
        (Value::Object(fields), [name, rest @ ..]) => {
            let Some(inside) = fields.get(*name) else {
                return Vec::new();
            };
            let with = |other: Option<Value>| {
                let mut fields = fields.clone();
                fields.remove(*name);
                fields.extend(other.map(|other| ((*name).to_owned(), other)));
                Value::Object(fields)
            };
            let without = rest.is_empty().then(|| with(None));
            variations(inside, rest, schema)
                .into_iter()
                .map(|other| with(Some(other)))
                .chain(without)
                .collect()
        }
        (Value::Object(fields), []) => {
            let inside = fields.keys().flat_map(|name| variations(value, &[name], &Value::Null));
            inside.collect()
        }
        (Value::Bool(value), _) => vec![json!(!value)],
        (Value::Number(number), _) => vec![json!(number.as_i64().unwrap_or_default() + 1)],
        (Value::String(text), _) => match schema.get("enum").and_then(Value::as_array) {
            Some(values) => values.clone(),
            // Addresses and checksums must stay valid.
            None => [
                format!("x{text}"),
                format!("{text}x"),
                text.replace(".1", ".2"),
                text.replace("7d", "8d"),
            ]
            .map(Value::from)
            .into(),
        },
        _ => Vec::new(),
    }
}

/// The configuration and the other objects that an example is translated with.
struct Fixture {
    config: Config,
    settings: InfraSettings,
    resources: Resources,
}

/// The xDS resources of each fleet, and the rendered objects as text.
type Output = (Vec<Arc<XdsResources>>, String);

/// The end of the GatewayClass spec, with a reference to the EnvoyProxy.
const CLASS: &str = "gatewayclass-controller,
  parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: example, namespace: infra}}";

/// A TLS Backend, an HTTPRouteFilter that adds an HTTP filter, and a BackendTrafficPolicy.
const SUPPORTING_OBJECTS: &str = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {name: vault, namespace: shop, labels: {team: shop}}
spec: {endpoints: [{ip: {address: 10.0.0.3, port: 443}}], tls: {wellKnownCACertificates: System, sni: vault.example.com}}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
metadata: {name: credential, namespace: shop}
spec: {credentialInjection: {credential: {valueRef: {group: '', kind: Secret, name: key}}}}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: checks, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}]
  healthCheck: {active: {type: TCP, tcp: {}}}
  loadBalancer: {type: RoundRobin, zoneAware: {weightedZones: [{zone: a, weight: 3}]}}
";

/// Routes with extensions and a geolocation rule, which depend on EnvoyProxy settings.
const ROUTES_WITH_EXTENSIONS: &str = "
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: guarded, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [guarded.example.com]
  rules: [{backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: vault}]}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyExtensionPolicy
metadata: {name: code, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: guarded}]
  lua: [{type: Inline, inline: 'function envoy_on_request(handle) handle:nothing() end'}]
  dynamicModule: [{name: a, filterName: a}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyExtensionPolicy
metadata: {name: files, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: files}]
  lua: [{type: Inline, inline: 'function envoy_on_request(handle) io.open([[/data/a]]) os.getenv([[REGION]]) end'}]
  wasm: [{name: a}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: files, namespace: shop}
spec:
  parentRefs: [{name: edge, namespace: infra}]
  hostnames: [files.example.com]
  rules: [{backendRefs: [{name: cart, port: 80}]}]
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: places, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: guarded}]
  authorization:
    rules:
    - action: Deny
      principal: {clientIPGeoLocations: [{country: DE, city: Berlin, asn: 64496, isp: Example, anonymous: {isVPN: true}}]}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: clients, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}
";

impl Fixture {
    fn new(kind: &str, route: &str) -> Self {
        let ca = TestCa::new();
        let client = certificates::secret("shop", "client", &ca.certificate("client.example.com"));
        let pem = ca.ca_pem();
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "authority", "namespace": "shop"},
                         "data": {"ca.crt": pem}});
        let key = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "key", "namespace": "shop"},
                         "stringData": {"credential": "secret"}});
        let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
        let collector = service("infra", "collector", &[("10.0.0.2", 4317)]);
        let of_fleet = certificates::secret("infra", "client", &ca.certificate("client.example.com"));
        // Ports below 1024 are remapped in containers.
        let gateway = GATEWAY.replace("port: 8080", "port: 80");
        let controller = "gatewayclass-controller}";
        let gateway = if kind == "EnvoyProxy" {
            gateway.replace(controller, CLASS)
        } else {
            gateway
        };
        let guarded = if kind == "EnvoyProxy" {
            ROUTES_WITH_EXTENSIONS
        } else {
            ""
        };
        let map = map.to_string();
        let key = key.to_string();
        let objects = [
            &gateway,
            &cart,
            &collector,
            &client,
            &of_fleet,
            &map,
            &key,
            SUPPORTING_OBJECTS,
            guarded,
            route,
        ];
        let configuration = "{extensionApis: {enableBackend: true, enableLua: true}, envoyProxy: {telemetry: {requestID: {tracing: Pack}}}}";
        let configuration: EnvoyGateway = read_yaml(configuration);
        let settings = InfraSettings {
            file: Arc::new(configuration.clone()),
            controller_namespace: "envoy-gateway-system".to_owned(),
            dns_domain: "cluster.local".to_owned(),
            ipv6_cluster: false,
            shutdown_manager_image: "agent:1".to_owned(),
            ca_certificate: None,
        };
        let decoded = decode::applied("objects", &file(&objects));
        assert_eq!(decoded.errors, []);
        let resources = decoded
            .objects
            .into_iter()
            .map(|DecodedObject { object, .. }| object)
            .collect();
        Self {
            config: Config::new(&configuration),
            settings,
            resources,
        }
    }

    /// The xDS resources and rendered objects for an object with this spec, or why it is rejected.
    fn proxy_config(&self, kind: &str, spec: &Value) -> Result<Output, String> {
        let namespace = if kind == "EnvoyProxy" { "infra" } else { "shop" };
        let object = json!({"apiVersion": "gateway.envoyproxy.io/v1alpha1", "kind": kind,
                            "metadata": {"name": "example", "namespace": namespace}, "spec": spec});
        let decoded = decode::applied("example", &object.to_string());
        if let Some(error) = decoded.errors.first() {
            return Err(error.to_string());
        }
        let mut resources = self.resources.clone();
        for DecodedObject { object, .. } in decoded.objects {
            resources.insert(object);
        }
        let outcome = pipeline::run(&resources, &self.config, &mut Cache::default());
        let tables: Vec<_> = outcome
            .snapshots
            .values()
            .map(|snapshot| Arc::clone(&snapshot.table))
            .collect();
        if kind != "EnvoyProxy" {
            return Ok((tables, String::new()));
        }
        let objects: Result<Vec<_>, _> = outcome
            .translation
            .infra()
            .map(|(_, ir)| render(ir, &self.settings))
            .collect();
        match objects {
            Ok(objects) if !objects.is_empty() => Ok((tables, format!("{objects:?}"))),
            refused => Err(format!("{refused:?}")),
        }
    }
}
