//! The EnvoyGateway configuration file.

use gateway_api::envoy_gateway::{EnvoyGateway, RuntimeFlag, RuntimeFlags};
use gateway_documents::similar::similar;
use gateway_documents::yaml::Budget;
use serde_yaml::{Mapping, Value};

use super::finding::ManifestFinding;
use super::ignored_settings::ignored_settings;
use super::lines::LineIndex;
use super::service_settings;
use super::source::{ManifestSource, not_json};
use super::typed::{CAPITALIZED, LenientDecode, UNKNOWN_FIELD, UNQUOTED};
use super::zero_values::decode_with_zero_values;
use crate::schema::{AdmissionResult, FieldError};

/// Extra keys, outside the EnvoyGateway API, that describe where the control plane runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConfigExtras {
    /// `x-dnsDomain`: the cluster's DNS domain.
    pub dns_domain: Option<String>,
    /// `x-namespace`: the namespace the control plane is in.
    pub namespace: Option<String>,
}

/// A configuration file that could be read.
#[derive(Clone, Debug, PartialEq)]
pub struct DecodedConfig {
    /// The configuration as written; [`EnvoyGateway::with_defaults`] fills in the defaults.
    pub config: EnvoyGateway,
    /// The extra keys outside the API.
    pub extras: ConfigExtras,
    /// Fields that were not understood or have no effect.
    pub warnings: Vec<ManifestFinding>,
}

/// A configuration found among the objects of a file.
#[derive(Clone, Debug, PartialEq)]
pub struct FoundConfig {
    /// The line it begins on, from 1.
    pub line: usize,
    /// The decoded configuration, or its errors.
    pub read: Result<DecodedConfig, Vec<ManifestFinding>>,
}

/// Reads a configuration file. `source` names it in messages.
///
/// # Errors
/// What is wrong with it, with lines: not YAML, another kind, several documents, or values of the wrong type.
pub fn config(source: &str, text: &str) -> Result<DecodedConfig, Vec<ManifestFinding>> {
    let source = ManifestSource { file: source };
    let documents = source
        .documents(text, &mut Budget::of_files())
        .map_err(|finding| vec![finding])?;
    let document = match documents.as_slice() {
        [document] => document,
        [] => {
            let message = "the file is empty; an EnvoyGateway is expected".to_owned();
            return Err(vec![source.finding(1, 0, None, "", message)]);
        }
        [_, second, ..] => {
            let message = "a configuration file must contain one document; remove this one".to_owned();
            return Err(vec![source.finding(second.line, 0, None, "", message)]);
        }
    };

    let value = source.parse(document).map_err(|finding| vec![finding])?;
    let lines = LineIndex::new(document.text, document.line);
    read(value, &|path, message| {
        source.finding(lines.line(path), 0, Some(KIND.to_owned()), path, message)
    })
}

/// The kind of a configuration.
pub(super) const KIND: &str = "EnvoyGateway";

/// Reads a configuration. `finding` builds a finding with the location of a field.
pub(super) fn read(
    value: Value,
    finding: &dyn Fn(&str, String) -> ManifestFinding,
) -> Result<DecodedConfig, Vec<ManifestFinding>> {
    let Value::Mapping(mut map) = value else {
        let message = "an EnvoyGateway is expected here, a mapping with apiVersion and kind".to_owned();
        return Err(vec![finding("", message)]);
    };
    let extras = ConfigExtras {
        dns_domain: take_string(&mut map, "x-dnsDomain"),
        namespace: take_string(&mut map, "x-namespace"),
    };
    // Both may be left out, as in Envoy Gateway.
    for (key, expected) in [("apiVersion", "gateway.envoyproxy.io/v1alpha1"), ("kind", KIND)] {
        if let Some(found) = take_string(&mut map, key)
            && found != expected
        {
            return Err(vec![finding(key, format!("must be {expected}, not {found}"))]);
        }
    }

    let mut value = serde_json::to_value(Value::Mapping(map)).map_err(|error| vec![finding("", not_json(&error))])?;
    let AdmissionResult {
        unknown: pruned,
        faults,
    } = service_settings::admit(&mut value);
    if !faults.is_empty() {
        let errors = faults.into_iter().map(|fault| finding(&fault.path, fault.message));
        return Err(errors.collect());
    }

    let profile =
        EnvoyGateway::take_profile(&mut value).map_err(|error| vec![finding("proxyProfile", error.to_string())])?;
    let (typed, empty) = decode_with_zero_values::<EnvoyGateway>(value);
    let mut findings = warnings(&typed, pruned, &empty, finding);
    match typed.result {
        Ok(mut config) => {
            if let Some(profile) = profile {
                config.set_profile(profile);
            }
            Ok(DecodedConfig {
                config,
                extras,
                warnings: findings,
            })
        }
        Err(mistake) => {
            findings.insert(0, finding(&mistake.path, mistake.message));
            Err(findings)
        }
    }
}

/// Removes `key` from `map`, and returns its value if that is a string.
fn take_string(map: &mut Mapping, key: &str) -> Option<String> {
    map.remove(key)?.as_str().map(str::to_owned)
}

/// The warnings about a configuration. `pruned` are the unknown fields of `rateLimit.serviceSettings`, and `empty` the
/// paths of required fields without a value.
fn warnings(
    typed: &LenientDecode<EnvoyGateway>,
    pruned: Vec<FieldError>,
    empty: &[String],
    finding: &dyn Fn(&str, String) -> ManifestFinding,
) -> Vec<ManifestFinding> {
    let mut warnings = Vec::new();
    for path in &typed.unknown {
        warnings.push(finding(path, UNKNOWN_FIELD.to_owned()));
    }
    for field in pruned {
        warnings.push(finding(&field.path, field.message));
    }
    for path in &typed.unquoted {
        warnings.push(finding(path, UNQUOTED.to_owned()));
    }
    for path in &typed.capitalized {
        warnings.push(finding(path, CAPITALIZED.to_owned()));
    }
    for path in empty {
        warnings.push(finding(path, "is required, but is empty".to_owned()));
    }
    if let Ok(config) = &typed.result {
        for (path, message) in unknown_flags(config).into_iter().chain(ignored_settings(config)) {
            warnings.push(finding(&path, message));
        }
    }
    warnings
}

/// The path of each runtime flag that this version doesn't know, with a message.
fn unknown_flags(config: &EnvoyGateway) -> Vec<(String, String)> {
    let Some(RuntimeFlags { enabled, disabled }) = &config.runtime_flags else {
        return Vec::new();
    };
    let mut found = Vec::new();
    for (list, flags) in [("enabled", enabled), ("disabled", disabled)] {
        for (index, flag) in flags.iter().enumerate() {
            let RuntimeFlag::Other(name) = flag else { continue };
            if RuntimeFlags::OTHER_NAMES.contains(&flag.as_str()) {
                continue;
            }
            let mut message = format!("unknown runtime flag {name:?} has no effect");
            if let Some(nearest) = similar(
                name,
                RuntimeFlag::NAMES.iter().chain(RuntimeFlags::OTHER_NAMES).copied(),
            )
            .first()
            {
                message.push_str(&format!("; did you mean {nearest}?"));
            }
            found.push((format!("runtimeFlags.{list}[{index}]"), message));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_runtime_flag_is_reported_with_its_line() {
        let text =
            "runtimeFlags:\n  enabled: [XDSNameSchemeV2]\n  disabled:\n  - EnvoyProxyPatch\n  - EnvoyProxyPach\n";
        let decoded = config("eg.yaml", text).unwrap();
        let [warning] = decoded.warnings.as_slice() else {
            panic!("{:?}", decoded.warnings)
        };
        assert_eq!((warning.line, warning.path.as_str()), (5, "runtimeFlags.disabled[1]"));
        assert!(
            warning.message.contains("EnvoyProxyPach") && warning.message.contains("EnvoyProxyPatch"),
            "{warning}"
        );
    }

    #[test]
    fn config_reads_extra_keys_and_warns_about_unknown_fields() {
        let text = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyGateway\nx-dnsDomain: example.net\n\
                    x-namespace: gw\ngateway:\n  controllerName: example.com/gw\n  colour: red\nextensionApis:\n  enableBackend: true\n";
        let decoded = config("eg.yaml", text).unwrap();
        assert_eq!(
            decoded.extras,
            ConfigExtras {
                dns_domain: Some("example.net".into()),
                namespace: Some("gw".into())
            }
        );
        assert!(decoded.config.extension_apis.unwrap().enable_backend);
        let [warning] = decoded.warnings.as_slice() else {
            panic!("{:?}", decoded.warnings)
        };
        assert_eq!((warning.line, warning.path.as_str()), (7, "gateway.colour"));
    }

    #[test]
    fn invalid_config_file_is_rejected_with_line_and_reason() {
        for (text, line, expected) in [
            ("", 1, "empty"),
            ("kind: EnvoyGateway\n---\nkind: EnvoyGateway\n", 2, "one document"),
            (
                "apiVersion: v1\nkind: Service\n",
                1,
                "must be gateway.envoyproxy.io/v1alpha1",
            ),
            (
                "kind: EnvoyGateway\nadmin:\n  address:\n    port: many\n",
                4,
                "must be an integer",
            ),
            (
                "kind: EnvoyGateway\nproxyProfile: Small\n",
                2,
                "Compatible, Lean, LeanStatistics",
            ),
            ("- a\n", 1, "an EnvoyGateway is expected"),
            ("a: [\n", 2, "not YAML"),
        ] {
            let findings = config("eg.yaml", text).unwrap_err();
            let [finding] = findings.as_slice() else {
                panic!("{findings:?}")
            };
            assert!(finding.message.contains(expected), "{finding}");
            assert_eq!(finding.line, line, "{finding}");
        }
    }
}
