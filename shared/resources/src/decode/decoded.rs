//! The result of decoding a file: its objects, and the findings about them.

use gateway_api::any_object::AnyObject;
use gateway_api::envoy_gateway::extension::GroupVersionKind;
use gateway_api::raw_object::RawObject;

use super::config::FoundConfig;
use super::finding::ManifestFinding;

/// The decoded contents of a file.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DecodedFile {
    /// The objects that could be read, in file order. Duplicates are kept.
    pub objects: Vec<DecodedObject>,
    /// EnvoyGateway configurations found among the objects. Each carries its own findings.
    pub configurations: Vec<FoundConfig>,
    /// Fields and objects that were ignored.
    pub warnings: Vec<ManifestFinding>,
    /// Documents and objects that could not be read.
    pub errors: Vec<ManifestFinding>,
    /// Objects of kinds we don't read, each with its entry in `warnings` or `errors`, if it has one. An extension server may handle them.
    pub foreign: Vec<(DecodedObject, ManifestFinding)>,
}

impl DecodedFile {
    /// Moves the foreign objects of these kinds to `objects`, and removes their warnings.
    #[must_use]
    pub fn with_extension_kinds(mut self, kinds: &[GroupVersionKind]) -> Self {
        for (object, finding) in std::mem::take(&mut self.foreign) {
            let AnyObject::Raw(raw) = &object.object else { continue };
            if kinds.iter().any(|kind| is_of_kind(raw, kind)) {
                self.warnings.retain(|warning| *warning != finding);
                self.errors.retain(|error| *error != finding);
                self.objects.push(object);
            } else {
                self.foreign.push((object, finding));
            }
        }
        self
    }
}

/// Whether an object for an extension server has this group, version and kind.
fn is_of_kind(object: &RawObject, kind: &GroupVersionKind) -> bool {
    let GroupVersionKind { group, version, kind } = kind;
    let written_version = object.spec.get("apiVersion").and_then(serde_json::Value::as_str);
    let (_, written_kind) = object.id.group_kind();
    written_version == Some(&format!("{group}/{version}")) && written_kind == kind
}

/// An object and its location in the file.
#[derive(Clone, Debug, PartialEq)]
pub struct DecodedObject {
    /// The object.
    pub object: AnyObject,
    /// The line it begins on, from 1. Objects in a `List` have the line of the list.
    pub line: usize,
    /// Which document of the file, from 0.
    pub document: usize,
    /// Why a cluster would reject it. A policy is still read, because we need to know what it may protect.
    pub refused: Vec<ManifestFinding>,
}
