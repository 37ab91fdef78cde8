//! What the owner of a Gateway can't do with its EnvoyProxy and labels (docs/operating/security.md).

use gateway_api::envoy_gateway::defaults::ENVOY_PROXY_IMAGE;
use gateway_plugin_input::exit::Exit;
use gateway_tests::manifests::{GATEWAY, file, http_route, service};
use gateway_tests::policies::OIDC_SECRETS;
use serde_json::{Value, json};

use crate::features::offline::{TranslatedManifests, plugin_output, translated};

const CONFIGURATION: &str = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyGateway\n";

/// The Gateway `infra/edge` with its own EnvoyProxy.
fn with_proxy(spec: &str) -> String {
    let reference = "  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: own}}";
    let proxy = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyProxy\nmetadata: {name: own, namespace: infra}";
    file(&[
        &GATEWAY.replace("  listeners:", &format!("{reference}\n  listeners:")),
        &format!("{proxy}\nspec: {spec}"),
    ])
}

fn provider(kubernetes: &str) -> String {
    format!("{{provider: {{type: Kubernetes, kubernetes: {kubernetes}}}}}")
}

fn rendered(kubernetes: &str, configuration: &str) -> TranslatedManifests {
    translated(
        &[],
        &file(&[
            &format!("{CONFIGURATION}{configuration}"),
            &with_proxy(&provider(kubernetes)),
        ]),
    )
}

/// The security contexts of the pod's containers.
fn contexts(written: &str) -> Vec<Value> {
    let made = rendered(
        &format!("{{envoyDeployment: {{container: {{securityContext: {written}}}}}}}"),
        "",
    );
    let containers = made.pod().unwrap()["spec"]["containers"].as_array().unwrap();
    containers
        .iter()
        .map(|container| container["securityContext"].clone())
        .collect()
}

#[test]
fn a_security_context_is_merged_on_top_of_the_hardened_one() {
    let wanted = json!({
        "allowPrivilegeEscalation": false, "privileged": false, "runAsNonRoot": true, "runAsUser": 1000, "runAsGroup": 65532,
        "capabilities": {"add": ["NET_BIND_SERVICE"], "drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"},
    });
    let written = "{runAsUser: 1000, capabilities: {add: [NET_BIND_SERVICE], drop: [NET_RAW]}}";
    assert_eq!(contexts(written), [wanted.clone(), wanted]);
}

#[test]
fn security_context_defaults_that_contradict_user_fields_are_dropped() {
    let context = &contexts("{privileged: true, runAsUser: 0}")[0];
    assert_eq!(
        (context.get("allowPrivilegeEscalation"), context.get("runAsNonRoot")),
        (None, None)
    );
    assert_eq!(context["seccompProfile"]["type"], "RuntimeDefault");
}

#[test]
fn container_security_context_does_not_override_the_pods_user() {
    let contexts =
        "{pod: {securityContext: {runAsUser: 2000}}, container: {securityContext: {readOnlyRootFilesystem: true}}}";
    let made = rendered(&format!("{{envoyDeployment: {contexts}}}"), "");
    let context = &made.pod().unwrap()["spec"]["containers"][0]["securityContext"];
    assert_eq!(
        (context.get("runAsUser"), &context["runAsGroup"]),
        (None, &json!(65532))
    );
}

/// Kubernetes providers that name the object NAME, each with the path of that field.
const SECRET_REFERENCES: [(&str, &str); 8] = [
    (
        "{envoyDeployment: {pod: {volumes: [{name: v, secret: {secretName: NAME}}]}}}",
        "envoyDeployment.pod.volumes[0].secret.secretName",
    ),
    (
        "{envoyDaemonSet: {pod: {volumes: [{name: v, projected: {sources: [{secret: {name: NAME}}]}}]}}}",
        "envoyDaemonSet.pod.volumes[0].projected.sources[0].secret.name",
    ),
    (
        "{envoyDeployment: {pod: {volumes: [{name: v, csi: {driver: d, nodePublishSecretRef: {name: NAME}}}]}}}",
        "envoyDeployment.pod.volumes[0].csi.nodePublishSecretRef.name",
    ),
    (
        "{envoyDeployment: {pod: {imagePullSecrets: [{name: NAME}]}}}",
        "envoyDeployment.pod.imagePullSecrets[0].name",
    ),
    (
        "{envoyDeployment: {container: {env: [{name: K, valueFrom: {secretKeyRef: {name: NAME, key: k}}}]}}}",
        "envoyDeployment.container.env[0].valueFrom.secretKeyRef.name",
    ),
    (
        "{envoyDeployment: {initContainers: [{name: i, envFrom: [{secretRef: {name: NAME}}]}]}}",
        "envoyDeployment.initContainers[0].envFrom[0].secretRef.name",
    ),
    (
        "{envoyDeployment: {patch: {value: {spec: {template: {spec: {volumes: [{name: certs, secret: {secretName: NAME}}]}}}}}}}",
        "envoyDeployment.patch.value.spec.template.spec.volumes[0].secret.secretName",
    ),
    (
        "{envoyDaemonSet: {patch: {type: JSONMerge, value: {spec: {template: {spec: {containers: [{name: c, envFrom: [{secretRef: {name: NAME}}]}]}}}}}}}",
        "envoyDaemonSet.patch.value.spec.template.spec.containers[0].envFrom[0].secretRef.name",
    ),
];
const CONFIG_MAP_REFERENCES: [(&str, &str); 3] = [
    (
        "{envoyDeployment: {pod: {volumes: [{name: v, configMap: {name: NAME}}]}}}",
        "envoyDeployment.pod.volumes[0].configMap.name",
    ),
    (
        "{envoyDeployment: {container: {env: [{name: K, valueFrom: {configMapKeyRef: {name: NAME, key: k}}}]}}}",
        "envoyDeployment.container.env[0].valueFrom.configMapKeyRef.name",
    ),
    (
        "{envoyDeployment: {initContainers: [{name: i, envFrom: [{configMapRef: {name: NAME}}]}]}}",
        "envoyDeployment.initContainers[0].envFrom[0].configMapRef.name",
    ),
];
const ACCOUNT_REFERENCES: [(&str, &str); 3] = [
    ("{envoyServiceAccount: {name: NAME}}", "envoyServiceAccount.name"),
    (
        "{envoyDeployment: {patch: {value: {spec: {template: {spec: {serviceAccountName: NAME}}}}}}}",
        "envoyDeployment.patch.value.spec.template.spec.serviceAccountName",
    ),
    (
        "{envoyDeployment: {patch: {value: {spec: {template: {spec: {serviceAccountName: '', serviceAccount: NAME}}}}}}}",
        "envoyDeployment.patch.value.spec.template.spec.serviceAccount",
    ),
];
const OBJECT_NAMES: [(&str, &str); 4] = [
    ("{envoyDeployment: {name: NAME}}", "envoyDeployment.name"),
    ("{envoyService: {name: NAME}}", "envoyService.name"),
    (
        "{envoyService: {patch: {value: {metadata: {name: NAME}}}}}",
        "envoyService.patch.value.metadata.name",
    ),
    (
        "{envoyHpa: {maxReplicas: 2, patch: {value: {spec: {scaleTargetRef: {name: NAME}}}}}}",
        "envoyHpa.patch.value.spec.scaleTargetRef.name",
    ),
];

#[test]
fn envoy_proxy_that_names_control_plane_objects_is_rejected() {
    let secrets = [
        "envoy-gateway",
        "envoy-oidc-hmac",
        "envoy-rate-limit",
        "envoy-gateway-before-take-over",
    ];
    let cases: [(&[_], &[&str]); 4] = [
        (&SECRET_REFERENCES, &secrets),
        (
            &CONFIG_MAP_REFERENCES,
            &[
                "envoy-gateway-config",
                "envoy-gateway-ca",
                "envoy-gateway-refused",
                "envoy-gateway-discovery",
            ],
        ),
        (
            &ACCOUNT_REFERENCES,
            &["envoy-gateway", "eg-gateway-helm-certgen", "envoy-ratelimit"],
        ),
        (&OBJECT_NAMES, &["envoy-gateway", "envoy-ratelimit"]),
    ];
    for (references, names) in cases {
        for (kubernetes, path) in references {
            for name in names {
                let made = rendered(&kubernetes.replace("NAME", name), "");
                assert_eq!(made.document["infra"], json!([]), "{path} {name}");
                for (kind, object) in [("Gateway", "edge"), ("EnvoyProxy", "own")] {
                    let problems = made.problems(kind, object);
                    assert!(
                        problems.starts_with("Accepted=False InvalidParameters"),
                        "{path} {name}: {problems}"
                    );
                    assert!(
                        problems.contains(&format!("spec.provider.kubernetes.{path}: ")),
                        "{problems}"
                    );
                }
            }
            let own = rendered(&kubernetes.replace("NAME", "mine"), "");
            assert_eq!(
                (own.problems("Gateway", "edge").as_str(), own.errors.as_str()),
                ("", ""),
                "{path}"
            );
        }
    }
}

const GATEWAY_NAMESPACE: &str = "provider: {type: Kubernetes, kubernetes: {deploy: {type: GatewayNamespace}}}";

#[test]
fn reserved_names_are_allowed_outside_the_control_plane_namespace() {
    let kubernetes = SECRET_REFERENCES[0].0.replace("NAME", "envoy-gateway");
    assert!(rendered(&kubernetes, GATEWAY_NAMESPACE).pod().is_some());
    // Unless the control plane runs there too.
    let beside = rendered(&kubernetes, &format!("{GATEWAY_NAMESPACE}\nx-namespace: infra"));
    assert!(
        beside.pod().is_none() && beside.errors.contains("belongs to the control plane"),
        "{}",
        beside.errors
    );
}

#[test]
fn runtime_flag_disables_envoy_proxy_patches() {
    let disabled = "runtimeFlags: {disabled: [EnvoyProxyPatch]}";
    let patch = "patch: {value: {metadata: {annotations: {a: b}}}}";
    for (object, more) in [
        ("envoyDeployment", ""),
        ("envoyDaemonSet", ""),
        ("envoyService", ""),
        ("envoyHpa", ", maxReplicas: 2"),
        ("envoyPDB", ", minAvailable: 1"),
    ] {
        let kubernetes = format!("{{{object}: {{{patch}{more}}}}}");
        assert_eq!(rendered(&kubernetes, "").problems("Gateway", "edge"), "");
        let made = rendered(&kubernetes, disabled);
        let problems = made.problems("Gateway", "edge");
        assert!(
            problems.contains(&format!("{object}.patch: patches are disabled")),
            "{problems}"
        );
        assert_eq!(made.document["infra"], json!([]));
    }
    assert!(rendered("{envoyDeployment: {replicas: 2}}", disabled).pod().is_some());
    let by_default = format!(
        "{CONFIGURATION}{disabled}\nenvoyProxy: {}",
        provider(&format!("{{envoyService: {{{patch}}}}}"))
    );
    assert!(
        translated(&[], &file(&[&by_default, GATEWAY]))
            .errors
            .contains("patches are disabled")
    );
}

#[test]
fn labels_of_the_control_plane_or_another_fleet_are_rejected() {
    for label in [
        "control-plane: envoy-gateway",
        "gateway.envoyproxy.io/owning-gatewayclass: shared",
    ] {
        for kubernetes in [
            format!("{{envoyDeployment: {{pod: {{labels: {{{label}}}}}}}}}"),
            format!("{{envoyService: {{patch: {{value: {{spec: {{selector: {{{label}}}}}}}}}}}}}"),
        ] {
            let made = rendered(&kubernetes, "");
            assert!(
                made.pod().is_none() && made.errors.contains("selects the pods of"),
                "{kubernetes}: {}",
                made.errors
            );
        }
        let labels = format!("  infrastructure: {{labels: {{team: a, {label}}}}}\n  listeners:");
        let made = translated(&[], &GATEWAY.replace("  listeners:", &labels));
        assert!(
            made.problems("Gateway", "edge")
                .contains("spec.infrastructure.labels: the label")
        );
        let apart = file(&[
            &format!("{CONFIGURATION}{GATEWAY_NAMESPACE}"),
            &GATEWAY.replace("  listeners:", &labels),
        ]);
        assert_eq!(translated(&[], &apart).problems("Gateway", "edge"), "");
        let labels = &made.pod().unwrap()["metadata"]["labels"];
        assert_eq!(
            (&labels["team"], labels.get(label.split_once(':').unwrap().0)),
            (&json!("a"), None)
        );
    }
}

#[test]
fn the_client_certificate_of_a_foreign_backend_needs_a_grant() {
    let authority = gateway_tests::certificates::TestCa::new();
    let key = gateway_tests::certificates::secret("shop", "client", &authority.certificate("shop.example.com"));
    let backend = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: Backend\nmetadata: {name: db, namespace: shop}\n\
                   spec: {endpoints: [{ip: {address: 10.0.0.1, port: 443}}], tls: {insecureSkipVerify: true, clientCertificateRef: {name: client}}}";
    let reference = "{group: gateway.envoyproxy.io, kind: Backend, name: db, namespace: shop}";
    let proxy = with_proxy(&format!(
        "{{telemetry: {{tracing: {{provider: {{backendRefs: [{reference}]}}}}}}}}"
    ));
    let objects = file(&[
        &format!("{CONFIGURATION}extensionApis: {{enableBackend: true}}"),
        &proxy,
        backend,
        &key,
    ]);
    let has_key = |made: &TranslatedManifests| made.xds("secrets").iter().any(|secret| secret["name"] == "shop/client");
    let refused = translated(&[], &objects);
    assert!(
        !has_key(&refused)
            && refused
                .problems("Gateway", "edge")
                .contains("a ReferenceGrant in namespace shop")
    );
    let grant = "apiVersion: gateway.networking.k8s.io/v1\nkind: ReferenceGrant\nmetadata: {name: g, namespace: shop}\n\
                 spec: {from: [{group: gateway.envoyproxy.io, kind: EnvoyProxy, namespace: infra}], to: [{group: gateway.envoyproxy.io, kind: Backend}]}";
    assert!(has_key(&translated(&[], &file(&[&objects, grant]))));
}

const GCM: &str = "envoy.reloadable_features.oauth2_use_gcm_encryption";
const CBC: &str = "envoy.reloadable_features.oauth2_legacy_cbc_decrypt_compat";

#[test]
fn proxies_run_a_patched_envoy_that_encrypts_cookies_with_gcm() {
    let made = translated(&[], GATEWAY);
    let envoy = &made.pod().unwrap()["spec"]["containers"][0];
    assert_eq!(ENVOY_PROXY_IMAGE, "docker.io/envoyproxy/envoy:distroless-v1.40.2");
    assert_eq!(envoy["image"], ENVOY_PROXY_IMAGE);
    let mut arguments = envoy["args"]
        .as_array()
        .unwrap()
        .iter()
        .skip_while(|argument| *argument != "--config-yaml");
    let bootstrap: Value = serde_yaml::from_str(arguments.nth(1).unwrap().as_str().unwrap()).unwrap();
    let runtime = &bootstrap["layered_runtime"]["layers"][0]["static_layer"];
    assert_eq!((&runtime[GCM], &runtime[CBC]), (&json!(true), &json!(false)));
}

#[test]
fn envoy_arguments_depend_on_behavior_and_image_version() {
    let has = |behavior: &str, tag: &str| {
        let deployment = format!("{{envoyDeployment: {{container: {{image: 'envoyproxy/envoy:{tag}'}}}}}}");
        let made = rendered(&deployment, &format!("behavior: {behavior}"));
        let arguments = made.pod().unwrap()["spec"]["containers"][0]["args"].to_string();
        ["jwt_authn_sanitize_payload_headers_filter_wide", "--cpuset-threads"]
            .map(|argument| arguments.contains(argument))
    };
    let tags = ["v1.39.6", "v1.40.2", "custom"];
    assert_eq!(
        tags.map(|tag| has("v1.9", tag)),
        [[false, true], [true, true], [true, true]]
    );
    assert_eq!(
        tags.map(|tag| has("v1.10", tag)),
        [[false, true], [false, false], [false, true]]
    );
}

#[test]
fn a_bootstrap_without_gcm_is_a_warning_where_there_is_oidc() {
    let login = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: SecurityPolicy\nmetadata: {name: login, namespace: shop}\nspec:\n  \
        targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: home}]\n  \
        oidc: {clientID: shop, clientSecret: {name: client}, provider: {issuer: 'https://id.example.com', \
        authorizationEndpoint: 'https://id.example.com/a', tokenEndpoint: 'https://id.example.com/t'}}";
    let route = http_route("home", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let warns = |bootstrap: &str, policy: &str| {
        let proxy = with_proxy(&format!("{{bootstrap: {bootstrap}}}"));
        let objects = file(&[&proxy, &route, &cart, OIDC_SECRETS, policy]);
        let (exit, text) = plugin_output(&["explain", "gateway/edge", "-n", "infra"], &objects);
        assert_eq!(exit, Exit::Success, "{text}");
        text.contains("EGX-6105")
    };
    let layer = |keys: &str| format!("'layered_runtime: {{layers: [{{name: mine, static_layer: {{{keys}}}}}]}}'");
    let replaced = |keys: &str| format!("{{type: Replace, value: {}}}", layer(keys));
    assert!(warns(&replaced("a: 1"), login));
    assert!(warns(&replaced(&format!("{GCM}: true")), login));
    assert!(warns(
        &format!("{{type: Merge, value: {}}}", layer(&format!("{CBC}: true"))),
        login
    ));
    // This listener exists only in a pod's bootstrap.
    let patches =
        "[{op: remove, path: /layered_runtime}, {op: add, path: /static_resources/listeners/0/stat_prefix, value: a}]";
    assert!(warns(&format!("{{type: JSONPatch, jsonPatches: {patches}}}"), login));
    assert!(!warns(&replaced("a: 1"), ""), "there is no OIDC");
    assert!(!warns(&replaced(&format!("{GCM}: true, {CBC}: false")), login));
    assert!(!warns(&format!("{{type: Merge, value: {}}}", layer("a: 1")), login));
}
