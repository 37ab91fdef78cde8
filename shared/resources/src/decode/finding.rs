//! What is wrong with a manifest, and where.

use std::fmt;

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;

use crate::schema::Suggestion;

/// A warning or error for the author of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManifestFinding {
    /// The file, as the caller named it, or whatever else the object came from.
    pub file: String,
    /// The line in the file, from 1; 0 for a source without lines, such as a cluster.
    pub line: usize,
    /// Which document of the file, from 0.
    pub document: usize,
    /// The object, if it could be identified: `HTTPRoute shop/checkout`.
    pub object: Option<String>,
    /// The field, such as `spec.rules[1].matches[0]`; empty for the document as a whole.
    pub path: String,
    /// What is wrong, and what to do.
    pub message: String,
    /// A suggested correction, if there is an obvious one.
    pub instead: Option<Box<Suggestion>>,
}

impl ManifestFinding {
    /// The finding for an object (`HTTPRoute shop/checkout`) that is also defined at `location`, where that definition
    /// wins.
    pub fn duplicate_definition(file: String, line: usize, object: String, location: &str) -> Self {
        let message =
            format!("it is also defined at {location}, which takes precedence: remove or rename one of the two");
        let path = "metadata.name".to_owned();
        Self {
            file,
            line,
            document: 0,
            object: Some(object),
            path,
            message,
            instead: None,
        }
    }

    /// Where it is: `file:line`, or what the object came from.
    pub fn location(&self) -> String {
        if self.line == 0 {
            self.file.clone()
        } else {
            format!("{}:{}", self.file, self.line)
        }
    }

    /// The field path relative to its object, without the `items[n]` prefix of a list.
    pub fn field(&self) -> &str {
        let inside = self.path.strip_prefix("items[").and_then(|rest| rest.split_once(']'));
        inside.map_or(self.path.as_str(), |(_, path)| path.trim_start_matches('.'))
    }

    /// Whether it is about this object.
    pub fn is_about(&self, kind: &str, key: &ObjectKey) -> bool {
        let Some(object) = &self.object else { return false };
        let Some(written_key) = object.strip_prefix(kind).and_then(|rest| rest.strip_prefix(' ')) else {
            return false;
        };
        let (namespace, name) = written_key.split_once('/').unwrap_or(("default", written_key));
        *name == *key.name && (*namespace == *key.namespace || key.namespace.is_empty())
    }

    /// Each kind and key for which [`Self::is_about`] holds: with the written namespace, and without any.
    #[doc(hidden)]
    pub fn objects(&self) -> Vec<(&str, ObjectKey)> {
        let Some((kind, written_key)) = self.object.as_deref().and_then(|object| object.split_once(' ')) else {
            return Vec::new();
        };
        let (namespace, name) = written_key.split_once('/').unwrap_or(("default", written_key));
        let mut objects = vec![
            (kind, ObjectKey::new(namespace, name)),
            (kind, ObjectKey::cluster(name)),
        ];
        objects.dedup();
        objects
    }

    /// The name of the ignored object, if this finding reports an unknown kind or version.
    pub fn ignored_object_name(&self) -> Option<&str> {
        if !self.path.is_empty() {
            return None;
        }
        self.object.as_ref()?.rsplit(['/', ' ']).next()
    }

    /// Whether the ignored object may be the one called `key`.
    pub fn ignores_object(&self, key: &ObjectKey) -> bool {
        self.ignored_object_name() == Some(&*key.name)
    }

    /// Whether it is about an object called `key` with an unknown kind, which could be a typo for any kind.
    pub fn is_unknown_kind_for(&self, key: &ObjectKey) -> bool {
        let kind = self.object.as_ref().and_then(|object| object.split(' ').next());
        self.ignores_object(key) && kind.is_some_and(|kind| ObjectKind::named(kind).is_none())
    }
}

impl fmt::Display for ManifestFinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.location())?;
        if let Some(object) = &self.object {
            write!(f, "{object}: ")?;
        }
        if !self.path.is_empty() {
            write!(f, "{}: ", self.path)?;
        }
        f.write_str(&self.message)
    }
}
