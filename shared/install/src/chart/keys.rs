//! The table of all keys of a values file, and the check of a file against it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::LazyLock;

use serde::de::{DeserializeSeed, Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

/// Every key by its dotted path. A test checks that the table parses.
pub static KEYS: LazyLock<BTreeMap<String, ValuesKey>> =
    LazyLock::new(|| serde_yaml::from_str(include_str!("keys.yaml")).unwrap_or_default());

/// One key of a values file.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ValuesKey {
    /// What its value must be.
    pub r#type: ValueType,
    /// Its default; null for none.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub default: Value,
    /// Whether it is one of the agent's own keys, which are fields of `Values`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub own: bool,
    /// The keys that this own key is merged over.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sets: Vec<String>,
    /// The keys that have no effect while this own key is set.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replaces: Vec<String>,
    /// Whether it is left out of the values that are stored on the Deployment.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub transient: bool,
}

/// What a value must be, unless it is null. The API server checks the inside of objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ValueType {
    /// A string.
    String,
    /// `true` or `false`.
    Boolean,
    /// A whole number, 0 or more.
    Count,
    /// A count or a percentage.
    Amount,
    /// An image pull policy.
    PullPolicy,
    /// A namespace mode.
    NamespaceMode,
    /// A profile of proxies.
    ProxyProfile,
    /// A list of strings.
    Strings,
    /// A map of strings.
    Labels,
    /// Any map.
    Object,
    /// A list of maps.
    Objects,
    /// A list of maps with a `name`.
    Named,
    /// A list of Service ports.
    Ports,
}

impl ValueType {
    /// What is expected instead of `value`, if it doesn't fit.
    fn expected(self, value: &Value) -> Option<&'static str> {
        if value.is_null() || self.accepts(value) {
            return None;
        }
        Some(self.description())
    }

    fn accepts(self, value: &Value) -> bool {
        match self {
            Self::String => value.is_string(),
            Self::Boolean => value.is_boolean(),
            Self::Count => value.is_u64(),
            Self::Amount => value.is_u64() || value.is_string(),
            Self::PullPolicy => matches!(value.as_str(), Some("" | "Always" | "IfNotPresent" | "Never")),
            Self::NamespaceMode => matches!(value.as_str(), Some("ControllerNamespace" | "GatewayNamespace")),
            Self::ProxyProfile => matches!(value.as_str(), Some("Compatible" | "Lean" | "LeanStatistics")),
            Self::Strings => is_list_of(value, Value::is_string),
            Self::Labels => is_label_map(value),
            Self::Object => value.is_object(),
            Self::Objects => is_list_of(value, Value::is_object),
            Self::Named => is_list_of(value, has_name),
            Self::Ports => is_list_of(value, is_port),
        }
    }

    /// The values that it accepts, for messages.
    const fn description(self) -> &'static str {
        match self {
            Self::String => "a string",
            Self::Boolean => "true or false",
            Self::Count => "a whole number, 0 or more",
            Self::Amount => "a whole number or a percentage",
            Self::PullPolicy => "Always, IfNotPresent or Never",
            Self::NamespaceMode => "ControllerNamespace or GatewayNamespace",
            Self::ProxyProfile => "Compatible, Lean or LeanStatistics",
            Self::Strings => "a list of strings",
            Self::Labels => "a map of strings, with numbers and booleans in quotes",
            Self::Object => "a map",
            Self::Objects => "a list of maps",
            Self::Named => "a list of maps that have a `name`",
            Self::Ports => "a list of maps that have a `name` and a `port`",
        }
    }
}

fn is_list_of(value: &Value, is_item: fn(&Value) -> bool) -> bool {
    value.as_array().is_some_and(|items| items.iter().all(is_item))
}

fn is_label_map(value: &Value) -> bool {
    let Some(labels) = value.as_object() else { return false };
    labels.values().all(|label| label.is_string() || label.is_null())
}

fn is_port(item: &Value) -> bool {
    has_name(item) && item.get("port").is_some_and(Value::is_u64)
}

fn has_name(item: &Value) -> bool {
    item.get("name").is_some_and(Value::is_string)
}

/// The names of the keys directly below `prefix`, which is empty or ends with a dot.
pub fn names_below(prefix: &str) -> BTreeSet<&'static str> {
    KEYS.keys()
        .filter_map(|path| path.strip_prefix(prefix)?.split('.').next())
        .collect()
}

/// Reads a values file only to check its keys and their types, so that an error has the key's path and line.
#[derive(Clone, Copy, Debug)]
pub struct ValuesKeyCheck;

impl<'de> Deserialize<'de> for ValuesKeyCheck {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Section(String::new())).map(|()| Self)
    }
}

/// The map of the keys that start with this prefix.
struct Section(String);

impl<'de> Visitor<'de> for Section {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_unit<E: Error>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        while let Some(name) = map.next_key::<String>()? {
            map.next_value_seed(Entry { prefix: &self.0, name })?;
        }
        Ok(())
    }
}

/// One entry of a section.
struct Entry<'a> {
    prefix: &'a str,
    name: String,
}

impl<'de> DeserializeSeed<'de> for Entry<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        let Self { prefix, name } = self;
        let known = names_below(prefix);
        if !known.contains(name.as_str()) {
            let known = Vec::from_iter(known).join("`, `");
            return Err(Error::custom(format!(
                "unknown field `{name}`, expected one of `{known}`"
            )));
        }
        let Some(key) = KEYS.get(&format!("{prefix}{name}")) else {
            return deserializer.deserialize_any(Section(format!("{prefix}{name}.")));
        };

        let value = Value::deserialize(deserializer)?;
        if key.own {
            // `Values` and `InstallOptions` check the own keys.
            return Ok(());
        }
        match key.r#type.expected(&value) {
            Some(expected) => Err(Error::custom(format!("must be {expected}"))),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use gateway_resources::decode;

    use super::*;

    #[test]
    fn key_table_has_valid_defaults_and_refers_only_to_known_keys() {
        let keys: BTreeMap<String, ValuesKey> = serde_yaml::from_str(include_str!("keys.yaml")).unwrap();
        for (path, key) in &keys {
            assert_eq!(key.r#type.expected(&key.default), None, "{path}");
            assert!(
                key.sets
                    .iter()
                    .chain(&key.replaces)
                    .all(|other| keys.contains_key(other)),
                "{path}"
            );
        }
    }

    #[test]
    fn a_wrong_key_is_reported_with_its_path_and_line() {
        let fault = |text: &str| decode::plain::<ValuesKeyCheck>("values.yaml", text).unwrap_err();
        let unknown = fault("replicas: 2\ndeployment:\n  pod:\n    lables: {}\n");
        assert_eq!((unknown.line, unknown.path.as_str()), (4, "deployment.pod.lables"));
        assert!(unknown.message.contains("labels"), "{unknown}");
        assert_eq!(fault("hpa: {enabled: 'yes'}").path, "hpa.enabled");
        assert_eq!(fault("hpa: true").path, "hpa");
        assert!(fault("hpa.enabled: true").message.contains("unknown field"));
        decode::plain::<ValuesKeyCheck>("values.yaml", "deployment:\nconfig: {envoyGateway: {any: 1}}").unwrap();
    }
}
