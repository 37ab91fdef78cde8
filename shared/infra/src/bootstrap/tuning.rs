//! The settings that make a proxy cheaper, and keep the names of its metrics the same across edits.
//!
//! The agent adds them to what was rendered. They depend only on the installation, the EnvoyProxy and Envoy's version,
//! so no policy, Route or Service restarts a proxy.

use gateway_api::config::Config;
use gateway_api::envoy_proxy::EnvoyProxySpec;
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_documents::yaml;
use serde_json::{Value, json};

use super::edit::{Fields, editable, field, message, remove_tags, set_default};
use super::metrics::zone_tags;
use super::{metric_names, to_yaml};

/// Skips Envoy's search for unknown and deprecated fields in xDS resources. Envoy still validates their values.
pub const SKIP_FIELD_SEARCH: &str = "--ignore-unknown-dynamic-fields";

/// The flags with which `extraArgs` give Envoy more bootstrap.
const BOOTSTRAP_FLAGS: [&str; 3] = ["-c", "--config-path", "--config-yaml"];

const DEFERRED_CLUSTERS: &str = "enable_deferred_cluster_creation";

/// The bins that a worker's histogram starts with, instead of 100. It gets more when it needs them, so no value changes.
const INITIAL_BINS: u32 = 4;

/// What decides about a fleet's settings, besides its EnvoyProxy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProxyTuning {
    /// The version of the fleet's Envoy, if it is known.
    envoy: Option<EnvoyVersion>,
    /// Whether the installation asks for Envoy's search, or lets others write parts of xDS resources.
    needs_field_search: bool,
}

impl ProxyTuning {
    /// For a fleet of the installation `config` that runs this version of Envoy.
    pub fn new(config: &Config, envoy: Option<EnvoyVersion>) -> Self {
        Self {
            envoy,
            needs_field_search: config.check_unknown_fields
                || config.envoy_patch_policy_enabled
                || !config.extension_servers.is_empty(),
        }
    }

    /// Whether the Envoys of the fleet with this `spec` get [`SKIP_FIELD_SEARCH`].
    pub fn skips_field_search(self, spec: &EnvoyProxySpec) -> bool {
        // Another version may lack a field that we send, or deprecate it.
        let supported = EnvoyVersion::OLDEST..=EnvoyVersion::DEFAULT;
        let is_supported = self.envoy.is_some_and(|version| supported.contains(&version));
        // A changed bootstrap may name another xDS server, or make deprecated fields an error.
        let has_own_bootstrap = spec.bootstrap.is_some() || has_flag(spec, &BOOTSTRAP_FLAGS);
        let has_chosen = has_flag(spec, &[SKIP_FIELD_SEARCH, "--reject-unknown-dynamic-fields"]);
        is_supported && !self.needs_field_search && !has_own_bootstrap && !has_chosen
    }

    /// A fleet's bootstrap `text`, which has the overrides of its `spec`, with the settings that those don't make.
    /// `None` if the bootstrap is the user's own.
    pub fn bootstrap(self, text: &str, spec: &EnvoyProxySpec) -> Option<String> {
        if has_flag(spec, &BOOTSTRAP_FLAGS) {
            return None;
        }
        let mut document = editable(text, spec)?;

        if !merges_deferred_clusters(spec)
            && let Some(manager) = message(&mut document, "cluster_manager")
        {
            set_default(manager, DEFERRED_CLUSTERS, json!(true));
        }

        // Envoy counts requests by zone only if it has a zone itself.
        let zone = document.get("node").and_then(|node| node.pointer("/locality/zone"));
        let has_zone = zone.is_some() || has_flag(spec, &["--service-zone"]);
        if let Some(stats) = message(&mut document, "stats_config") {
            if !has_zone {
                remove_tags(stats, &zone_tags());
            }
            // An Envoy that doesn't know a field would not start.
            let has_new_fields = self.envoy.is_some_and(|version| version >= EnvoyVersion::OLDEST);
            metric_names::keep_stable(stats, has_new_fields);
            if self.envoy == Some(EnvoyVersion::OLDEST) {
                metric_names::omit_cluster_scripts(stats);
            }
            if has_new_fields {
                let settings = json!([{ "match": { "prefix": "cluster." }, "bins": INITIAL_BINS }]);
                set_default(stats, "histogram_bucket_settings", settings);
            }
        }
        Some(to_yaml(&Value::Object(document)))
    }
}

/// Whether `extraArgs` have one of these flags. Envoy also reads a flag and its value from one argument.
fn has_flag(spec: &EnvoyProxySpec, flags: &[&str]) -> bool {
    let mut names = spec
        .extra_args
        .iter()
        .filter_map(|argument| argument.split([' ', '=']).next());
    names.any(|name| flags.contains(&name))
}

/// Whether the text that is merged into the bootstrap sets [`DEFERRED_CLUSTERS`]. A merged `false` leaves no trace.
fn merges_deferred_clusters(spec: &EnvoyProxySpec) -> bool {
    let Some(text) = spec.bootstrap.as_ref().and_then(|overrides| overrides.value.as_ref()) else {
        return false;
    };
    let merged: Fields = yaml::embedded(text).unwrap_or_default();
    let manager = field(&merged, "cluster_manager").and_then(Value::as_object);
    manager.is_some_and(|manager| field(manager, DEFERRED_CLUSTERS).is_some())
}

#[cfg(test)]
mod tests {
    use gateway_api::envoy_gateway::EnvoyGateway;
    use gateway_documents::reading;

    use super::super::customize::customized;
    use super::super::{BootstrapOptions, bootstrap};
    use super::*;

    const CURRENT: Option<EnvoyVersion> = Some(EnvoyVersion::DEFAULT);

    fn tuned(options: &BootstrapOptions, envoy: Option<EnvoyVersion>, spec: Value) -> Option<Value> {
        let spec: EnvoyProxySpec = reading::read(&spec).unwrap();
        let text = customized(bootstrap(options), spec.bootstrap.as_ref()).unwrap();
        let text = ProxyTuning::new(&Config::default(), envoy).bootstrap(&text, &spec)?;
        Some(serde_yaml::from_str(&text).unwrap())
    }

    fn standalone(spec: Value) -> Option<Value> {
        tuned(&BootstrapOptions::standalone("127.0.0.1", 1), CURRENT, spec)
    }

    fn merging(text: &str) -> Value {
        json!({"bootstrap": {"type": "Merge", "value": text}})
    }

    fn zone_tag_count(document: Option<Value>) -> usize {
        let document = document.unwrap();
        let tags = document["stats_config"]["stats_tags"].as_array().unwrap();
        tags.iter().filter(|tag| zone_tags().contains(tag)).count()
    }

    fn skips(file: &Value, envoy: Option<EnvoyVersion>, spec: Value) -> bool {
        let config = Config::new(&EnvoyGateway::from_value(file).unwrap());
        ProxyTuning::new(&config, envoy).skips_field_search(&reading::read(&spec).unwrap())
    }

    #[test]
    fn clusters_are_deferred_and_only_a_known_envoy_gets_small_histograms() {
        let options = BootstrapOptions::in_container("agent", "infra/edge");
        let older = Some(EnvoyVersion { major: 1, minor: 33 });
        for (envoy, bins) in [(CURRENT, json!(4)), (older, Value::Null), (None, Value::Null)] {
            let document = tuned(&options, envoy, json!({})).unwrap();
            let manager = json!({"local_cluster_name": "infra/edge", DEFERRED_CLUSTERS: true});
            assert_eq!(document["cluster_manager"], manager);
            assert_eq!(document["stats_config"]["histogram_bucket_settings"][0]["bins"], bins);
        }
    }

    #[test]
    fn zone_tags_are_removed_only_from_a_proxy_without_a_zone() {
        assert_eq!(zone_tag_count(standalone(json!({}))), 0);
        let in_pod = BootstrapOptions::in_container("agent", "infra/edge");
        assert_eq!(zone_tag_count(tuned(&in_pod, CURRENT, json!({}))), 2);
        for spec in [
            merging("node: {locality: {zone: a}}"),
            json!({"extraArgs": ["--service-zone", "a"]}),
            json!({"extraArgs": ["--service-zone a"]}),
        ] {
            assert_eq!(zone_tag_count(standalone(spec)), 2);
        }
    }

    #[test]
    fn settings_of_an_override_take_precedence_in_either_spelling() {
        let own = "clusterManager: {enableDeferredClusterCreation: false}
stats_config: {histogram_bucket_settings: [{match: {prefix: cluster}, buckets: [1.5]}]}";
        let merged = standalone(merging(own)).unwrap();
        assert_eq!(merged["cluster_manager"].get(DEFERRED_CLUSTERS), None);
        let settings = json!([{"match": {"prefix": "cluster"}, "buckets": [1.5]}]);
        assert_eq!(merged["stats_config"]["histogram_bucket_settings"], settings);

        let manager = json!({"enableDeferredClusterCreation": false});
        let patches = json!([{"op": "add", "path": "/clusterManager", "value": manager}]);
        let patched = standalone(json!({"bootstrap": {"type": "JSONPatch", "jsonPatches": patches}})).unwrap();
        assert_eq!(patched["clusterManager"], manager);
        assert_eq!(patched.get("cluster_manager"), None);
    }

    #[test]
    fn a_bootstrap_of_the_user_is_not_tuned() {
        assert_eq!(standalone(json!({"bootstrap": {"value": "admin: {}"}})), None);
        assert_eq!(standalone(json!({"extraArgs": ["--config-yaml", "admin: {}"]})), None);
    }

    #[test]
    fn the_field_search_is_skipped_only_where_it_can_find_nothing() {
        let default = json!({});
        assert!(skips(
            &default,
            CURRENT,
            json!({"extraArgs": ["--disable-hot-restart"]})
        ));
        assert!(skips(&default, Some(EnvoyVersion::OLDEST), json!({})));

        for file in [
            json!({"runtimeFlags": {"enabled": ["UnknownFieldWarnings"]}}),
            json!({"extensionApis": {"enableEnvoyPatchPolicy": true}}),
            json!({"extensionManager": {"service": {"fqdn": {"hostname": "hooks.example", "port": 5005}}}}),
        ] {
            assert!(!skips(&file, CURRENT, json!({})), "{file}");
        }
        for envoy in [None, EnvoyVersion::parse("1.33"), EnvoyVersion::parse("1.99")] {
            assert!(!skips(&default, envoy, json!({})), "{envoy:?}");
        }
        for spec in [
            json!({"extraArgs": [SKIP_FIELD_SEARCH]}),
            json!({"extraArgs": ["--reject-unknown-dynamic-fields"]}),
            merging("stats_flush_interval: 9s"),
        ] {
            assert!(!skips(&default, CURRENT, spec.clone()), "{spec}");
        }
    }
}
