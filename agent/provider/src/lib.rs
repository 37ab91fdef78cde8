//! Where objects come from.

pub mod file;
pub mod kube;

use std::sync::Arc;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_resources::Resources;
use gateway_resources::decode::ManifestFinding;
use imbl::OrdMap;

/// The kind and key that identify an object.
pub type ObjectIdentity = (&'static str, ObjectKey);

/// Where in a file an object is defined.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// The file.
    pub file: Arc<str>,
    /// The line it begins on, from 1.
    pub line: usize,
    /// Whether this is the object's last valid version, kept since the file broke or was emptied.
    pub is_kept: bool,
}

/// A provider's current output.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LoadedObjects {
    /// The objects.
    pub resources: Arc<Resources>,
    /// Where each object is defined, for objects from files.
    pub origins: OrdMap<ObjectIdentity, Origin>,
    /// The field manager of the last write, for objects in a cluster that were written since the agent started.
    pub managers: OrdMap<ObjectIdentity, Arc<str>>,
    /// The errors, by file. The objects these files held before, if any, stay in use.
    pub errors: Arc<[ManifestFinding]>,
    /// Warnings about input that was ignored.
    pub warnings: Arc<[ManifestFinding]>,
    /// The objects an earlier agent last read, if they are known and this agent has just started.
    pub earlier: Option<Arc<Resources>>,
    /// Whether no object that the files once held can be missing. An agent that starts with a broken file can't know
    /// its content, and must not take down fleets that may belong to it.
    pub complete: bool,
}
