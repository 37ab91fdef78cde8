//! The EnvoyGateway configuration file.

use gateway_api::envoy_gateway::{EnvoyGateway, RuntimeFlag, RuntimeFlags};
use gateway_documents::similar::similar;
use gateway_documents::yaml::Budget;
use serde_yaml::Value;

use super::finding::ManifestFinding;
use super::ignored_settings::ignored_settings;
use super::lines::LineIndex;
use super::service_settings;
use super::source::{ManifestSource, not_json};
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
    let [document] = documents.as_slice() else {
        let (line, message) = match documents.get(1) {
            None => (1, "the file is empty; an EnvoyGateway is expected".to_owned()),
            Some(second) => (
                second.line,
                "a configuration file must contain one document; remove this one".to_owned(),
            ),
        };
        return Err(vec![source.finding(line, 0, None, "", message)]);
    };
    let value = source.parse(document).map_err(|finding| vec![finding])?;
    let lines = LineIndex::of(document.text, document.line);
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
        return Err(vec![finding(
            "",
            "an EnvoyGateway is expected here, a mapping with apiVersion and kind".to_owned(),
        )]);
    };
    let mut take = |key: &str| map.remove(key).and_then(|value| value.as_str().map(str::to_owned));
    let extras = ConfigExtras {
        dns_domain: take("x-dnsDomain"),
        namespace: take("x-namespace"),
    };
    // Both may be left out, as in Envoy Gateway.
    for (key, expected) in [("apiVersion", "gateway.envoyproxy.io/v1alpha1"), ("kind", KIND)] {
        if let Some(found) = take(key)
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
    let found = |FieldError {
                     path,
                     message,
                     instead: _,
                 }| finding(&path, message);
    if !faults.is_empty() {
        return Err(faults.into_iter().map(found).collect());
    }
    let (typed, empty) = decode_with_zero_values::<EnvoyGateway>(value);
    let empty = empty
        .iter()
        .map(|path| finding(path, "is required, but is empty".to_owned()));
    let unknown = typed
        .unknown
        .iter()
        .map(|path| finding(path, super::typed::UNKNOWN_FIELD.to_owned()));
    let unknown = unknown.chain(pruned.into_iter().map(found));
    let unquoted = typed
        .unquoted
        .iter()
        .map(|path| finding(path, super::typed::UNQUOTED.to_owned()));
    let capitalized = typed
        .capitalized
        .iter()
        .map(|path| finding(path, super::typed::CAPITALIZED.to_owned()));
    let unused = typed
        .result
        .iter()
        .flat_map(|config| [unknown_flags(config), ignored_settings(config)].concat());
    let unused = unused.map(|(path, message)| finding(&path, message));
    let warnings: Vec<_> = unknown
        .chain(unquoted)
        .chain(capitalized)
        .chain(empty)
        .chain(unused)
        .collect();
    match typed.result {
        Ok(config) => Ok(DecodedConfig {
            config,
            extras,
            warnings,
        }),
        Err(mistake) => Err(std::iter::once(finding(&mistake.path, mistake.message))
            .chain(warnings)
            .collect()),
    }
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
            let suggestion = similar(name, RuntimeFlag::NAMES.iter().copied())
                .first()
                .map(|it| format!("; did you mean {it}?"));
            let message = format!(
                "unknown runtime flag {name:?} has no effect{}",
                suggestion.unwrap_or_default()
            );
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
