//! Reads the configuration in a bundle, also if redaction has replaced a value that must have a certain form.

use gateway_plugin_input::decoding::Configuration;
use gateway_plugin_input::exit::Failure;
use gateway_redaction::placeholders::is_placeholder;
use gateway_resources::decode;
use serde_json::Value;

use crate::offline;

/// The configuration in `text`, and the paths of the redacted settings that it has the defaults for.
pub(super) fn read(name: &str, text: &str) -> Result<(Configuration, Vec<String>), Failure> {
    let mut text = text.to_owned();
    let mut assumed = Vec::new();
    while let Err(errors) = decode::config(name, &text)
        && let Ok(mut document) = serde_json::from_str(&text)
        && let Some(error) = errors
            .into_iter()
            .find(|error| remove_placeholder(&mut document, &error.path))
    {
        assumed.push(error.path);
        text = document.to_string();
    }
    Ok((offline::configuration_in(name, &text)?, assumed))
}

/// Removes the value at `path`, such as `a.b[1]`, if it is a placeholder. Returns whether it did.
fn remove_placeholder(document: &mut Value, path: &str) -> bool {
    let pointer = format!("/{}", path.replace(['.', '['], "/").replace(']', ""));
    if !document
        .pointer(&pointer)
        .and_then(Value::as_str)
        .is_some_and(is_placeholder)
    {
        return false;
    }
    let (parent, last) = pointer.rsplit_once('/').unwrap_or_default();
    match (document.pointer_mut(parent), last.parse()) {
        (Some(Value::Object(fields)), _) => fields.remove(last).is_some(),
        (Some(Value::Array(items)), Ok(index)) => items.remove(index).is_string(),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use gateway_redaction::fields;
    use gateway_redaction::placeholders::Placeholders;

    use super::*;

    /// The values of each enumeration that all-settings.yaml doesn't have all of. It has the first one.
    const CHOICES: [(&str, &[&str]); 5] = [
        ("behavior", &["v1.9", "v1.10"]),
        ("proxyProfile", &["Compatible", "Lean", "LeanStatistics"]),
        ("type", &["ControllerNamespace", "GatewayNamespace"]),
        ("encoder", &["Text", "JSON"]),
        ("default", &["info", "trace", "debug", "warn", "error"]),
    ];

    #[test]
    fn every_value_of_every_setting_gives_the_same_settings_after_redaction() {
        let mut texts: Vec<String> = include_str!("all-settings.yaml")
            .split("\n---\n")
            .map(str::to_owned)
            .collect();
        for (field, values) in CHOICES {
            let written = format!("{field}: {}", values[0]);
            assert!(texts[0].contains(&written), "{written}");
            for value in &values[1..] {
                texts.push(texts[0].replace(&written, &format!("{field}: {value}")));
            }
        }
        for text in texts {
            let clear = offline::configuration_in("clear", &text).unwrap();
            let mut document: Value = serde_yaml::from_str(&text).unwrap();
            fields::redact(&mut document, &mut Placeholders::default());
            let (redacted, assumed) = read("bundle", &document.to_string()).unwrap();
            assert_eq!(assumed, [""; 0], "{document}");
            assert_eq!(redacted.settings, clear.settings, "{document}");
            assert_eq!(redacted.runtime_flags(), clear.runtime_flags());
        }
    }

    #[test]
    fn redacted_setting_gets_its_default_and_another_invalid_one_is_an_error() {
        let text = r#"{"behavior": "redacted-1", "logging": {"level": {"default": "redacted-2"}}, "extensionApis": {"enableBackend": true}}"#;
        let (configuration, mut assumed) = read("bundle", text).unwrap();
        assumed.sort();
        assert_eq!(assumed, ["behavior", "logging.level.default"]);
        assert!(configuration.settings.backend_enabled);
        assert!(read("bundle", r#"{"behavior": "v0.1"}"#).is_err());
    }
}
