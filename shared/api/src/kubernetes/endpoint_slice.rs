//! The EndpointSlice kind: where the pods of a Service are.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::api::discovery::v1::{EndpointConditions, EndpointHints, EndpointPort};
use serde::{Deserialize, Serialize};

use crate::kubernetes::metadata::{ObjectMeta, null_is_empty, object};
use crate::schema::string_enum::string_enum;

/// Label that names the Service a slice belongs to.
pub const SERVICE_NAME_LABEL: &str = "kubernetes.io/service-name";
/// Label that names the ServiceImport a slice belongs to.
pub const SERVICE_IMPORT_NAME_LABEL: &str = "multicluster.kubernetes.io/service-name";

string_enum! {
    /// The address type of a slice.
    pub open enum EndpointSliceAddressType {
        Ipv4 = "IPv4",
        Ipv6 = "IPv6",
        Fqdn = "FQDN",
    }
}

/// Some of the endpoints of a Service, with the ports they share. The parts are Kubernetes' own types.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct EndpointSlice {
    /// Metadata; a label names the Service.
    #[serde(default)]
    pub metadata: ObjectMeta,
    /// The address type; IPv4 when absent.
    #[serde(default = "ipv4")]
    pub address_type: EndpointSliceAddressType,
    /// The endpoints.
    #[serde(default, deserialize_with = "null_is_empty", skip_serializing_if = "Vec::is_empty")]
    pub endpoints: Vec<Endpoint>,
    /// The ports that all of the endpoints share.
    #[serde(default, deserialize_with = "null_is_empty", skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<EndpointPort>,
}

/// One endpoint. There are many, so common but unused fields are stored compactly.
#[apply(api_struct!)]
pub struct Endpoint {
    /// Its addresses, all of the slice's type.
    #[serde(default, deserialize_with = "null_is_empty")]
    #[serde_with(skip_apply)]
    pub addresses: Vec<String>,
    /// Whether it is ready, and whether it is terminating.
    pub conditions: Option<EndpointConditions>,
    /// Topology labels of its node, in slices from the earlier API version.
    pub deprecated_topology: Option<Box<BTreeMap<String, String>>>,
    /// Which zones and nodes should use it.
    pub hints: Option<Box<EndpointHints>>,
    /// Its host name.
    pub hostname: Option<Box<str>>,
    /// The node it runs on.
    pub node_name: Option<Box<str>>,
    /// The pod behind it.
    pub target_ref: Option<Box<ObjectReference>>,
    /// The zone it is in.
    pub zone: Option<String>,
}

object!(EndpointSlice);

fn ipv4() -> EndpointSliceAddressType {
    EndpointSliceAddressType::Ipv4
}
