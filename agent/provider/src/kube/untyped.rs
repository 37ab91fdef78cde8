//! An untyped object from the API server. It always deserializes, so that a malformed object can't stop a watch.

use std::borrow::Cow;
use std::fmt;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::core::{ApiResource, DynamicResourceScope, PartialObjectMeta};
use serde::de::{DeserializeSeed, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};

/// The object as JSON, and the metadata that watches need.
#[derive(Clone)]
pub(super) struct UntypedObject {
    metadata: ObjectMeta,
    pub(super) value: Value,
}

impl From<PartialObjectMeta<Self>> for UntypedObject {
    fn from(object: PartialObjectMeta<Self>) -> Self {
        let metadata = object.metadata;
        // Metadata that was parsed from JSON always serializes.
        let value = serde_json::json!({ "metadata": serde_json::to_value(&metadata).unwrap_or_default() });
        Self { metadata, value }
    }
}

/// Shows only the name, since the object may be a Secret.
impl fmt::Debug for UntypedObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("UntypedObject")
            .field("name", &self.metadata.name)
            .finish_non_exhaustive()
    }
}

impl<'de> Deserialize<'de> for UntypedObject {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = SkipFieldSets(&["metadata", "managedFields"]).deserialize(deserializer)?;
        let text = |field| Some(value.get("metadata")?.get(field)?.as_str()?.to_owned());
        let metadata = ObjectMeta {
            name: text("name"),
            namespace: text("namespace"),
            resource_version: text("resourceVersion"),
            ..ObjectMeta::default()
        };
        Ok(Self { metadata, value })
    }
}

/// An entry of `managedFields` without its set of fields, which is often larger than the rest of the object.
#[derive(Default, Deserialize)]
#[serde(default)]
struct FieldManagerEntry {
    manager: Value,
    subresource: Value,
    time: Value,
}

impl From<FieldManagerEntry> for Value {
    fn from(entry: FieldManagerEntry) -> Self {
        serde_json::json!({"manager": entry.manager, "subresource": entry.subresource, "time": entry.time})
    }
}

/// Parses a JSON object, and skips the sets of fields in the `managedFields` at this path.
struct SkipFieldSets(&'static [&'static str]);

impl<'de> DeserializeSeed<'de> for SkipFieldSets {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for SkipFieldSets {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Value, A::Error> {
        let mut fields = Map::new();
        while let Some(name) = map.next_key::<String>()? {
            let value = match self.0 {
                [last] if name == *last => map.next_value::<Option<Vec<FieldManagerEntry>>>()?.into(),
                [first, rest @ ..] if name == *first => map.next_value_seed(Self(rest))?,
                _ => map.next_value()?,
            };
            fields.insert(name, value);
        }
        Ok(Value::Object(fields))
    }
}

impl kube::Resource for UntypedObject {
    type DynamicType = ApiResource;
    type Scope = DynamicResourceScope;

    fn kind(of: &ApiResource) -> Cow<'_, str> {
        of.kind.as_str().into()
    }

    fn group(of: &ApiResource) -> Cow<'_, str> {
        of.group.as_str().into()
    }

    fn version(of: &ApiResource) -> Cow<'_, str> {
        of.version.as_str().into()
    }

    fn plural(of: &ApiResource) -> Cow<'_, str> {
        of.plural.as_str().into()
    }

    fn meta(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}
