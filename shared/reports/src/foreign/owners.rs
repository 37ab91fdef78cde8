//! The other controllers of one cluster, and the translation that stands in for theirs.

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_pipeline::PipelineOutput;
use serde_json::Value;

use crate::direct::reading::ObjectId;

/// What serves an object in the place of this controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owner {
    /// What messages call it: its `controllerName`, or `the controller of class cilium`.
    pub label: String,
    /// Its `controllerName`, if that is known.
    pub controller: Option<String>,
    /// Whether the user named its class. Otherwise its errors are warnings.
    pub is_named: bool,
}

impl Owner {
    /// The owner of a parentRef to a Service (GEP-1294), or to a kind outside of Gateway API.
    pub(super) fn mesh() -> Self {
        Self {
            label: "a service mesh".to_owned(),
            controller: None,
            is_named: false,
        }
    }
}

/// What is known about the other controllers of one cluster.
#[derive(Clone, Debug, Default)]
pub struct OtherControllers {
    /// The owners of their GatewayClasses, by the name of the class.
    pub owners: BTreeMap<String, Owner>,
    /// The translation in which those classes, and no others, are ours. `None` if no object is another controller's.
    pub adopted: Option<PipelineOutput>,
    /// The Services of that translation that stand in for backends of other kinds, each with the name of its backend.
    pub backends: BTreeMap<ObjectKey, String>,
    /// The stored statuses, if the objects are from a cluster.
    pub statuses: Option<BTreeMap<ObjectId, Value>>,
    /// What isn't checked, one sentence each.
    pub not_checked: Vec<String>,
}
