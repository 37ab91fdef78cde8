//! Faults in input as values: the field path, the status reason, and how to fix them.

use std::fmt;

pub use gateway_documents::field_path::FieldPath;
use serde_json::Value;

use crate::kubernetes::metadata::ObjectKey;

/// One fault found in an input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// The field at fault.
    pub path: FieldPath,
    /// The reason a status condition carries for it (CamelCase, part of the compatibility surface).
    pub reason: &'static str,
    /// A message on what is wrong and how to fix it.
    pub message: String,
    /// The referenced object to fix, if the fault isn't in the field at `path` itself.
    pub origin: Option<Box<Origin>>,
    /// The fix, if known.
    pub remedy: Option<Box<Remedy>>,
}

/// How to fix a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Remedy {
    /// Set the field to this value, which was probably meant.
    Instead(Value),
    /// A ReferenceGrant has to permit the reference that the field is part of.
    Grant,
    /// This option has to be enabled in the control plane's configuration.
    SwitchOn(&'static str),
    /// External data hasn't been fetched yet, so it is unknown whether anything is wrong.
    Ask,
}

/// A referenced object and its field at fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// The kind, as manifests write it.
    pub kind: &'static str,
    /// Its namespace and name.
    pub key: ObjectKey,
    /// The field; the root for the object as a whole.
    pub path: FieldPath,
}

impl Diagnostic {
    /// A fault at `path`.
    pub fn new(path: FieldPath, reason: &'static str, message: impl Into<String>) -> Self {
        Self {
            path,
            reason,
            message: message.into(),
            origin: None,
            remedy: None,
        }
    }

    /// Sets the fault's origin to the field at `path` of another object, unless it already has an origin.
    #[must_use]
    pub fn with_origin(mut self, kind: &'static str, key: &ObjectKey, path: FieldPath) -> Self {
        self.origin.get_or_insert_with(|| {
            Box::new(Origin {
                kind,
                key: key.clone(),
                path,
            })
        });
        self
    }

    /// Attaches a fix to the fault.
    #[must_use]
    pub fn with_remedy(mut self, remedy: Remedy) -> Self {
        self.remedy = Some(Box::new(remedy));
        self
    }

    /// Whether it only means that external data hasn't been fetched yet.
    pub fn is_awaiting_fetch(&self) -> bool {
        self.remedy.as_deref() == Some(&Remedy::Ask)
    }

    /// Attaches the value that was probably meant for the field, if there is one.
    #[must_use]
    pub fn with_suggestion(self, value: Option<impl Into<Value>>) -> Self {
        match value {
            Some(value) => self.with_remedy(Remedy::Instead(value.into())),
            None => self,
        }
    }

    /// Prefixes the fault's path with the field `name`.
    #[must_use]
    pub fn within(mut self, name: impl Into<String>) -> Self {
        self.path = self.path.within(name);
        self
    }

    /// Prefixes the fault's path with element `index` of the list `name`.
    #[must_use]
    pub fn within_item(mut self, name: impl Into<String>, index: usize) -> Self {
        self.path = self.path.within_item(name, index);
        self
    }
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.path.is_root() {
            write!(f, "{}", self.message)
        } else {
            write!(f, "{}: {}", self.path, self.message)
        }
    }
}
