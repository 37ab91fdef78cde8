//! Why the pods of a fleet's current template don't run, as Kubernetes reports it.

use std::fmt;

use serde_json::Value;

/// A rollout that doesn't finish, or proxies that don't start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RolloutFailure {
    /// The kind of cause.
    pub reason: FailureReason,
    /// The cause in one line. It stays the same while Kubernetes retries.
    pub cause: String,
    /// The message of Kubernetes, if `cause` doesn't quote it.
    pub message: Option<String>,
    /// The pod that shows the cause, if there is one.
    pub pod: Option<FailingPod>,
    /// The paths of the EnvoyProxy fields that can cause it, most likely first. A path that ends in `[name=NAME]`
    /// applies only if that list has an item with this name.
    pub fields: Vec<String>,
    /// Set if proxies of an earlier template still serve.
    pub stuck: Option<StuckRollout>,
}

/// The kind of cause of a [`RolloutFailure`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum FailureReason {
    /// A container's image can't be pulled.
    ImagePull,
    /// No node accepts the pod.
    Unschedulable,
    /// A ResourceQuota or LimitRange forbids the pod.
    Quota,
    /// Admission control or the kubelet refuses the pod.
    Refused,
    /// A volume can't be mounted.
    Volume,
    /// A container can't be created, for example because a Secret is missing.
    ContainerConfig,
    /// A container was killed for lack of memory.
    OutOfMemory,
    /// A container keeps exiting.
    CrashLoop,
    /// The containers run, and the pod doesn't become ready.
    NotReady,
    /// The Deployment is paused.
    Paused,
    /// The API server doesn't accept the change of an object.
    NotApplied,
    /// None of the others, or it is unknown.
    Other,
}

/// A pod that doesn't become ready.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailingPod {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The container that fails, if one does.
    pub container: Option<String>,
}

/// How far a rollout got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StuckRollout {
    /// How many available proxies run the current template.
    pub current: i32,
    /// How many should.
    pub desired: i32,
}

impl RolloutFailure {
    /// A failure that has only a cause.
    pub fn new(reason: FailureReason, cause: impl Into<String>) -> Self {
        Self {
            reason,
            cause: cause.into(),
            message: None,
            pod: None,
            fields: Vec::new(),
            stuck: None,
        }
    }

    /// The first of the fields that is set in `manifest`, an EnvoyProxy.
    pub fn field_in(&self, manifest: &Value) -> Option<&str> {
        self.fields.iter().find_map(|field| path_if_set(field, manifest))
    }
}

/// The path of `field`, one of [`RolloutFailure::fields`], if `manifest` sets it.
pub fn path_if_set<'f>(field: &'f str, manifest: &Value) -> Option<&'f str> {
    let (path, item_name) = match field.split_once("[name=") {
        Some((path, rest)) => (path, rest.strip_suffix(']')),
        None => (field, None),
    };
    let value = path.split('.').try_fold(manifest, Value::get)?;
    let is_set = match item_name {
        Some(name) => {
            let mut items = value.as_array()?.iter();
            items.any(|item| item.get("name").and_then(Value::as_str) == Some(name))
        }
        None => !value.is_null(),
    };
    is_set.then_some(path)
}

/// The cause, after the progress of the rollout if it is stuck.
impl fmt::Display for RolloutFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.reason == FailureReason::NotApplied {
            f.write_str("a change is not applied: ")?;
        } else if let Some(StuckRollout { current, desired }) = self.stuck {
            write!(
                f,
                "the rollout is stuck, {current} of {desired} proxies run the current template: "
            )?;
        }
        f.write_str(&self.cause)
    }
}

impl FailureReason {
    /// Its value as a metric label.
    pub const fn label(self) -> &'static str {
        match self {
            Self::ImagePull => "image_pull",
            Self::Unschedulable => "unschedulable",
            Self::Quota => "quota",
            Self::Refused => "refused",
            Self::Volume => "volume",
            Self::ContainerConfig => "container_config",
            Self::OutOfMemory => "out_of_memory",
            Self::CrashLoop => "crash_loop",
            Self::NotReady => "not_ready",
            Self::Paused => "paused",
            Self::NotApplied => "not_applied",
            Self::Other => "other",
        }
    }
}
