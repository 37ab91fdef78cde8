//! One object of a fleet, ready to be applied.

use serde_json::Value;

/// The field manager with which the objects are applied.
pub const FIELD_MANAGER: &str = "envoy-gateway";

/// The kinds of objects a fleet is made of. They are applied in this order, so that what a pod needs exists before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum InfraKind {
    /// The identity of its pods.
    ServiceAccount,
    /// The SDS files its Envoys read from disk.
    ConfigMap,
    /// Its pods, as a number of replicas.
    Deployment,
    /// Its pods, one per node.
    DaemonSet,
    /// Where clients reach it.
    Service,
    /// Scales its pods by load.
    HorizontalPodAutoscaler,
    /// Limits how many pods may be unavailable.
    PodDisruptionBudget,
}

/// One object of a fleet, ready to be applied.
#[derive(Clone, Debug, PartialEq)]
pub struct InfraObject {
    /// Its kind.
    pub kind: InfraKind,
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The whole manifest. The code that applies it adds owner references.
    pub content: Value,
}

const CONTAINERS: &str = "/spec/template/spec/containers";

/// The Envoy container in the manifest of a fleet's Deployment or DaemonSet.
pub fn envoy_container(workload: &Value) -> Option<&Value> {
    let containers = workload.pointer(CONTAINERS)?.as_array()?;
    containers.iter().find(|container| is_envoy(container))
}

/// The arguments of a workload's Envoy container, and the position after `--config-yaml`, which holds the bootstrap.
pub fn bootstrap_argument(workload: &mut Value) -> Option<(&mut Vec<Value>, usize)> {
    let containers = workload.pointer_mut(CONTAINERS)?.as_array_mut()?;
    // A patch may put another container first.
    let envoy = containers.iter_mut().find(|container| is_envoy(container))?;
    let arguments = envoy.get_mut("args")?.as_array_mut()?;
    let flag = arguments.iter().position(|argument| argument == "--config-yaml")?;
    Some((arguments, flag.saturating_add(1)))
}

fn is_envoy(container: &Value) -> bool {
    container.get("name").is_some_and(|name| name == "envoy")
}
