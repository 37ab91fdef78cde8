//! The Helm chart, run by the real Helm: it gives the objects that `install` gives, and its generated files are current.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::GzEncoder;
use gateway_api::envoy_gateway::defaults::{ENVOY_PROXY_IMAGE, RATE_LIMIT_IMAGE};
use gateway_documents::reading;
use gateway_install::changes::changes;
use gateway_install::chart::keys::{KEYS, ValueType, ValuesKeyCheck, names_below};
use gateway_install::configuration::ConfigFile;
use gateway_install::rbac::table::{RBAC_REQUIREMENTS, RbacRequirement};
use gateway_install::values::Values;
use gateway_install::{self as install, CONFIG_KEY, InstallKind, InstallOptions, MANAGED_BY, VALUES_ANNOTATION};
use gateway_resources::crds;
use gateway_tests::helm;
use serde::Deserialize as _;
use serde_json::{Map, Value, json};

const RELEASE: &str = "prod";
const NAMESPACE: &str = "gateways";

/// The table of values, by name.
fn cases() -> BTreeMap<String, Value> {
    serde_yaml::from_str(include_str!("chart.yaml")).unwrap()
}

/// What a command prints, or its error.
fn output(command: &mut Command) -> Result<String, String> {
    let output = command.output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    if output.status.success() {
        Ok(text(output.stdout))
    } else {
        Err(text(output.stderr))
    }
}

/// Runs a Helm command on the chart with these values.
fn run(verb: &str, values: &Value, flags: &[&str]) -> Result<String, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), values.to_string()).unwrap();
    let mut command = helm::command();
    output(
        command
            .args([verb, RELEASE])
            .arg(helm::chart())
            .args(["-n", NAMESPACE, "-f"])
            .arg(file.path())
            .args(flags),
    )
}

fn documents(text: &str) -> Vec<Value> {
    let all = serde_yaml::Deserializer::from_str(text).map(|document| Value::deserialize(document).unwrap());
    all.filter(|document| !document.is_null()).collect()
}

fn template(values: &Value) -> Vec<Value> {
    documents(&run("template", values, &[]).unwrap())
}

fn of_kind<'a>(objects: &'a [Value], kind: &str) -> &'a Value {
    objects.iter().find(|object| object["kind"] == kind).unwrap()
}

/// What `install` gives for these values and, like the plugin in a cluster, for this earlier configuration.
fn installed(values: &Value, namespace: &str, config: Option<&str>) -> Vec<Value> {
    let ValuesKeyCheck = reading::read(values).unwrap();
    let values: Values = reading::read(values).unwrap();
    let config = config.or_else(|| values.chart.non_empty_string("configFile"));
    let config = config
        .map(|text| ConfigFile::read("the file", text).unwrap())
        .unwrap_or_default();
    let options = InstallOptions {
        namespace: namespace.to_owned(),
        instance: RELEASE.to_owned(),
        version: concat!("v", env!("CARGO_PKG_VERSION")).to_owned(),
        config: config.with_values(&values).unwrap(),
        values,
        autoscaled: false,
    };
    assert!(options.faults().is_empty(), "{:?}", options.faults());
    let objects = install::render(&options).into_iter();
    objects
        .filter(|object| object.kind != InstallKind::CustomResourceDefinition)
        .map(|object| object.content)
        .collect()
}

/// The objects by kind, namespace and name, without all that may differ between the chart and `install`.
fn comparable(objects: &[Value]) -> BTreeMap<String, Value> {
    let mut comparable = BTreeMap::new();
    // `install` creates the namespace by default, and Helm has a flag for it.
    for mut object in objects.iter().filter(|object| object["kind"] != "Namespace").cloned() {
        let metadata = object["metadata"].as_object_mut().unwrap();
        // Each tool marks its objects, and Helm runs certgen as a hook. The stored values are compared by their effect.
        for map in ["labels", "annotations"] {
            let entries = metadata
                .entry(map)
                .or_insert_with(|| json!({}))
                .as_object_mut()
                .unwrap();
            entries.retain(|key, _| !key.starts_with("helm.sh/") && key != MANAGED_BY && key != VALUES_ANNOTATION);
        }
        // The configuration is formatted differently, and so has another hash.
        if let Some(text) = object.pointer_mut(&format!("/data/{CONFIG_KEY}")) {
            *text = serde_yaml::from_str(text.as_str().unwrap()).unwrap();
        }
        if let Some(hash) = object.pointer_mut("/spec/template/metadata/annotations/kubectl-gateway~1config-hash") {
            *hash = json!("");
        }
        let key = format!(
            "{} {} {}",
            object["kind"], object["metadata"]["namespace"], object["metadata"]["name"]
        );
        assert!(
            comparable.insert(key.clone(), object).is_none(),
            "{key} is rendered twice"
        );
    }
    comparable
}

#[track_caller]
fn assert_same(case: &str, of_chart: &[Value], of_install: &[Value]) {
    let of_chart = comparable(of_chart);
    let of_install = comparable(of_install);
    assert_eq!(
        Vec::from_iter(of_chart.keys()),
        Vec::from_iter(of_install.keys()),
        "{case}"
    );
    for (key, object) in &of_chart {
        assert!(
            *object == of_install[key],
            "{case}: {key}, from chart to install: {:#?}",
            changes(object, &of_install[key])
        );
    }
}

/// The values on the Deployment, and the configuration file.
fn stored(objects: &[Value]) -> (Value, &str) {
    let values = of_kind(objects, "Deployment")["metadata"]["annotations"][VALUES_ANNOTATION]
        .as_str()
        .unwrap();
    (
        serde_json::from_str(values).unwrap(),
        of_kind(objects, "ConfigMap")["data"][CONFIG_KEY].as_str().unwrap(),
    )
}

#[test]
fn chart_and_install_render_the_same_objects_also_from_stored_values() {
    for (case, values) in cases() {
        let namespace = values["namespaceOverride"]
            .as_str()
            .filter(|name| !name.is_empty())
            .unwrap_or(NAMESPACE);
        let of_chart = template(&values);
        let of_install = installed(&values, namespace, None);
        assert_same(&case, &of_chart, &of_install);
        let has_namespace = |objects: &[Value]| objects.iter().any(|object| object["kind"] == "Namespace");
        assert_eq!(has_namespace(&of_chart), values["createNamespace"] == true, "{case}");
        assert_eq!(has_namespace(&of_install), values["createNamespace"] != false, "{case}");

        let (values, config) = stored(&of_chart);
        assert_same(
            &format!("{case}, install after the chart"),
            &of_chart,
            &installed(&values, namespace, Some(config)),
        );
        let (mut values, config) = stored(&of_install);
        (values["configFile"], values["namespaceOverride"]) = (json!(config), json!(namespace));
        assert_same(
            &format!("{case}, the chart after install"),
            &template(&values),
            &of_install,
        );
    }
}

#[test]
fn chart_test_cases_set_every_values_key() {
    let cases = cases();
    let is_set = |path: &str| {
        cases
            .values()
            .any(|values| !path.split('.').fold(values, |value, name| &value[name]).is_null())
    };
    let missing: Vec<&String> = KEYS.keys().filter(|path| !is_set(path)).collect();
    assert!(
        KEYS.len() > 80 && missing.is_empty(),
        "chart.yaml doesn't set {missing:?}"
    );
    let own = KEYS.iter().filter(|(_, key)| key.own).map(|(name, _)| name);
    let values: Values = reading::read(&cases["own keys"]).unwrap();
    assert_eq!(
        own.filter(|name| values.chart.get(name).is_some()).count(),
        0,
        "an own key isn't a field of Values"
    );
}

#[test]
fn the_chart_and_install_reject_the_same_keys() {
    for (values, name) in [
        (json!({ "replica": 2 }), "replica"),
        (json!({ "deployment": { "pod": { "lables": {} } } }), "lables"),
        (
            json!({ "global": { "imageRegistery": "example.com" } }),
            "imageRegistery",
        ),
        (
            json!({ "global": { "images": { "envoy": { "image": "example.com/envoy" } } } }),
            "envoy",
        ),
        (json!({ "enabled": false }), "enabled"),
        (json!({ "crds": { "enable": false } }), "enable"),
        (json!({ "hpa": { "maxReplicas": "many" } }), "maxReplicas"),
        (json!({ "commonLabels": { "a": 1 } }), "commonLabels"),
        (json!({ "deployment": { "ports": [{ "name": "grpc" }] } }), "ports"),
    ] {
        let errors = [
            run("template", &values, &[]).unwrap_err(),
            reading::read::<ValuesKeyCheck>(&values).unwrap_err().to_string(),
        ];
        assert!(errors.iter().all(|error| error.contains(name)), "{errors:#?}");
    }
}

#[test]
fn chart_rejects_the_envoy_gateway_image_for_the_agent() {
    for values in [
        json!({ "global": { "images": { "envoyGateway": { "image": "docker.io/envoyproxy/gateway:v1.9.0" } } } }),
        json!({ "deployment": { "envoyGateway": { "image": { "repository": "example.com:5000/envoyproxy/gateway" } } } }),
    ] {
        let error = run("template", &values, &[]).unwrap_err();
        assert!(
            error.contains("Envoy Gateway's image") && error.contains("--set image="),
            "{error}"
        );
    }
    // Under another name, it lacks the binary that the hook runs.
    let objects = template(&json!({}));
    assert_eq!(
        of_kind(&objects, "Job")["spec"]["template"]["spec"]["containers"][0]["command"],
        json!(["gateway-agent"])
    );
}

#[test]
fn certgen_runs_after_its_rbac_and_the_webhook_and_before_the_agent() {
    let mut hooks = Vec::new();
    for object in template(&json!({})) {
        let annotations = &object["metadata"]["annotations"];
        if let Some(weight) = annotations["helm.sh/hook-weight"].as_str() {
            assert_eq!(annotations["helm.sh/hook"], "pre-install,pre-upgrade");
            assert_eq!(annotations["helm.sh/hook-delete-policy"], "before-hook-creation");
            hooks.push(format!("{weight} {}", object["kind"].as_str().unwrap()));
        }
    }
    hooks.sort();
    assert_eq!(
        hooks.join(", "),
        "-1 ClusterRole, -1 ClusterRoleBinding, -1 MutatingWebhookConfiguration, -1 Role, -1 RoleBinding, \
         -1 ServiceAccount, 0 Job"
    );
}

#[test]
fn the_crds_are_installed_but_are_not_part_of_the_release() {
    let specs = |values: &Value| {
        let all = documents(&run("template", values, &["--include-crds"]).unwrap());
        let crds = all
            .into_iter()
            .filter(|object| object["kind"] == "CustomResourceDefinition");
        crds.map(|crd| (crd["metadata"]["name"].to_string(), crd["spec"].clone()))
            .collect::<BTreeMap<_, _>>()
    };
    let ours = crds::all()
        .into_iter()
        .map(|crd| (crd["metadata"]["name"].to_string(), crd["spec"].clone()));
    assert!(
        specs(&json!({})) == ours.collect(),
        "the chart's CRDs aren't those of `install`"
    );
    assert!(specs(&json!({ "crds": { "enabled": false } })).is_empty());

    // Helm stores this JSON, with the chart's files and the manifest, in a Secret. It deletes only what the manifest has.
    let release = run("install", &cases()["deployment"], &["--dry-run=client", "-o", "json"]).unwrap();
    let parsed: Value = serde_json::from_str(&release).unwrap();
    let manifest = parsed["manifest"].as_str().unwrap();
    assert!(manifest.contains("kind: Deployment") && !manifest.contains("kind: CustomResourceDefinition"));
    assert!(parsed["chart"]["templates"].is_array(), "the output lacks the chart");
    let mut zipped = GzEncoder::new(Vec::new(), Compression::best());
    zipped.write_all(release.as_bytes()).unwrap();
    let size = STANDARD.encode(zipped.finish().unwrap()).len();
    assert!(size < (1 << 20) / 8, "the release has {size} bytes");
}

#[test]
fn packaged_chart_without_a_cluster_renders_its_image_and_no_gateway_api_crd() {
    let folder = tempfile::tempdir().unwrap();
    let bundle = folder.path().join("bundle.yaml");
    let document = |kind: &str, name: &str| format!("---\napiVersion: v1\nkind: {kind}\nmetadata:\n  name: {name}\n");
    let crd = document("CustomResourceDefinition", "gateways.gateway.networking.k8s.io");
    let policies = ["safe-upgrades.example.com", "external-auth-headers.example.com"]
        .map(|name| document("ValidatingAdmissionPolicy", name));
    std::fs::write(&bundle, crd + &policies.concat()).unwrap();
    let mut package = Command::new(helm::chart().join("../../hack/package-chart.sh"));
    package
        .arg(folder.path())
        .args(["v1.2.3", "registry.example.com/agent"])
        .env("GATEWAY_API_CRDS", &bundle);
    let archive = output(package.env("HELM_BINARY", helm::command().get_program())).unwrap();
    let rendered = |set: &str| {
        output(helm::command().args(["template", RELEASE, archive.trim(), "--include-crds", "--set", set])).unwrap()
    };
    let parts = [
        "image: registry.example.com/agent:v1.2.3",
        "name: gateways.gateway",
        "name: safe-upgrades.example.com\n",
    ];
    for (set, expected) in [
        ("crds.enabled=true", [true, false, false]),
        ("crds.gatewayAPI.safeUpgradePolicy.enabled=true", [true, false, true]),
        ("crds.gatewayAPI.safeUpgradePolicy.enabled=false", [true, false, false]),
        ("crds.gatewayAPI.enabled=false", [true, false, false]),
    ] {
        let text = rendered(set);
        assert_eq!(parts.map(|part| text.contains(part)), expected, "{set}");
        assert!(!text.contains("external-auth-headers"), "{set}");
    }
}

#[test]
fn chart_as_a_dependency_accepts_the_parents_keys_and_has_its_alias_in_the_selector() {
    let selector = |alias: Option<&str>, enabled: bool| {
        let parent = tempfile::tempdir().unwrap();
        let name = alias.unwrap_or("gateway-agent");
        let condition = format!("{name}.enabled");
        let dependency = json!({"name": "gateway-agent", "version": "*", "alias": alias, "condition": condition});
        let chart = json!({"apiVersion": "v2", "name": "platform", "version": "1.0.0", "dependencies": [dependency]});
        let global = json!({"team": "shop", "images": {"shop": {"image": "registry.example.com/shop:v1"}}});
        let values = json!({name: {"enabled": enabled}, "global": global});
        std::fs::write(parent.path().join("Chart.yaml"), chart.to_string()).unwrap();
        std::fs::write(parent.path().join("values.yaml"), values.to_string()).unwrap();
        output(
            helm::command()
                .arg("package")
                .arg(helm::chart())
                .arg("-d")
                .arg(parent.path().join("charts")),
        )
        .unwrap();
        let objects = documents(&output(helm::command().args(["template", RELEASE]).arg(parent.path())).unwrap());
        let deployment = objects.iter().find(|object| object["kind"] == "Deployment")?;
        Some(deployment["spec"]["selector"]["matchLabels"]["app.kubernetes.io/name"].clone())
    };
    assert_eq!(selector(Some("envoy-gateway"), true), Some(json!("envoy-gateway")));
    assert_eq!(selector(None, true), Some(json!("gateway-helm")));
    assert_eq!(selector(Some("envoy-gateway"), false), None);
}

/// The JSON schema of the keys that start with `prefix`.
fn schema(prefix: &str) -> Value {
    let list = |items: Value| json!({ "type": ["array", "null"], "items": items });
    let text = json!({ "type": "string" });
    let mut properties = Map::new();
    for name in names_below(prefix) {
        let Some(key) = KEYS.get(&format!("{prefix}{name}")) else {
            properties.insert(name.to_owned(), schema(&format!("{prefix}{name}.")));
            continue;
        };
        let mut schema = match key.r#type {
            ValueType::String => json!({ "type": ["string", "null"] }),
            ValueType::Boolean => json!({ "type": ["boolean", "null"] }),
            ValueType::Count => json!({ "type": ["integer", "null"], "minimum": 0 }),
            ValueType::Amount => json!({ "type": ["integer", "string", "null"], "minimum": 0 }),
            ValueType::PullPolicy => json!({ "enum": ["", "Always", "IfNotPresent", "Never", null] }),
            ValueType::ProxyProfile => json!({ "enum": ["Compatible", "Lean", "LeanStatistics", null] }),
            ValueType::NamespaceMode => json!({ "enum": ["ControllerNamespace", "GatewayNamespace", null] }),
            ValueType::Strings => list(text.clone()),
            ValueType::Labels => {
                json!({ "type": ["object", "null"], "additionalProperties": { "type": ["string", "null"] } })
            }
            ValueType::Object => json!({ "type": ["object", "null"] }),
            ValueType::Objects => list(json!({ "type": "object" })),
            ValueType::Named => list(json!({ "type": "object", "required": ["name"], "properties": { "name": text } })),
            ValueType::Ports => {
                let properties = json!({ "name": text, "port": { "type": "integer" } });
                list(json!({ "type": "object", "required": ["name", "port"], "properties": properties }))
            }
        };
        if !key.default.is_null() {
            schema["default"] = key.default.clone();
        }
        properties.insert(name.to_owned(), schema);
    }
    // Helm copies `global` into the values of each subchart, and a parent chart adds its own keys to it.
    if ["crds.", "crds.gatewayAPI."].contains(&prefix) {
        properties.insert("global".to_owned(), json!({}));
    }
    // A parent chart's `condition` is a key in the values of its dependency.
    if prefix.is_empty() {
        properties.insert("enabled".to_owned(), json!({ "type": ["boolean", "null"] }));
    }
    let is_shared = ["global.", "global.images."].contains(&prefix);
    json!({ "type": ["object", "null"], "additionalProperties": is_shared, "properties": properties })
}

#[test]
fn generated_chart_files_are_current() {
    let need = |need: &RbacRequirement| json!({ "scope": format!("{:?}", need.scope), "when": format!("{:?}", need.when), "rule": need.rule("{namespace}") });
    let tables = json!({
        "$comment": "Generated from shared/install by make generate. Do not edit.",
        "images": { "envoyProxy": ENVOY_PROXY_IMAGE, "ratelimit": RATE_LIMIT_IMAGE },
        "keys": *KEYS,
        "needs": RBAC_REQUIREMENTS.iter().map(need).collect::<Vec<_>>(),
    });
    let mut schema = schema("");
    schema["$schema"] = json!("http://json-schema.org/draft-07/schema#");
    for (name, wanted) in [("files/tables.json", tables), ("values.schema.json", schema)] {
        let path = helm::chart().join(name);
        let read = || serde_json::from_slice::<Value>(&std::fs::read(&path).unwrap_or_default()).unwrap_or_default();
        if gateway_bless::is_requested() && read() != wanted {
            std::fs::write(&path, format!("{wanted:#}\n")).unwrap();
        }
        assert!(
            read() == wanted,
            "agent/chart/{name} is out of date; run `make generate`: {:#?}",
            changes(&read(), &wanted)
        );
    }
}

/// What the migration guide says about values of Envoy Gateway's chart.
#[test]
fn ignored_key_is_refused_and_image_takes_precedence_over_a_registry_mirror() {
    let ignored = json!({"global": {"images": {"envoyGateway": {"imageRegistry": "mirror.example.com"}}}});
    assert!(run("template", &ignored, &[]).unwrap_err().contains("imageRegistry"));
    let image = |values: Value| {
        of_kind(&template(&values), "Deployment")["spec"]["template"]["spec"]["containers"][0]["image"].clone()
    };
    let global = json!({"imageRegistry": "mirror.example.com"});
    let own = "registry.example.com/gateway-agent:v1";
    assert!(
        image(json!({"global": global}))
            .as_str()
            .unwrap()
            .starts_with("mirror.example.com/")
    );
    assert_eq!(image(json!({"global": global, "image": own})), own);
}
