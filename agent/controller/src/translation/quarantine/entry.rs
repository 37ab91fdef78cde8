//! One object in the quarantine of one fleet.

use std::sync::Arc;

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{AdmissionError, ObjectKey};
use gateway_resources::Resources;
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_128;

/// The IR key of the fleet, and the kind and key of the object.
pub(super) type EntryId = (Arc<str>, ObjectKind, ObjectKey);

/// An object that the proxies of a fleet reject, and the reason.
#[derive(Clone, Debug, PartialEq)]
pub struct QuarantinedObject {
    /// The fleet whose proxies reject it.
    pub ir_key: Arc<str>,
    /// Its kind.
    pub kind: ObjectKind,
    /// Its namespace and name.
    pub key: ObjectKey,
    /// Its content when it was rejected, as [`spec_of`] gives it.
    pub spec: Value,
    /// The version that is served in its place. Without one, the object is marked as rejected and fails closed.
    pub last_acked: Option<AnyObject>,
    /// The field, if known, and Envoy's error message.
    pub refusal: AdmissionError,
}

impl QuarantinedObject {
    pub(super) fn id(&self) -> EntryId {
        (Arc::clone(&self.ir_key), self.kind, self.key.clone())
    }

    /// The object in `resources`.
    pub(super) fn find_in(&self, resources: &Resources) -> Option<AnyObject> {
        resources.get(self.kind.names().kind, &self.key)
    }
}

/// What a fleet is translated with in place of the rejected `object`.
pub(super) fn replacement(object: AnyObject, last_acked: Option<&AnyObject>, refusal: &AdmissionError) -> AnyObject {
    match last_acked.cloned() {
        None => object.with_rejection(refusal.clone()),
        // Its status reports the rejection.
        Some(AnyObject::Raw(mut policy)) => {
            Arc::make_mut(&mut policy).metadata.refused = Some(Box::new(refusal.clone()));
            AnyObject::Raw(policy)
        }
        Some(previous) => previous,
    }
}

/// Whether all that a fleet serves depends on objects of `kind`. They can't fail closed.
pub(super) const fn is_setting(kind: ObjectKind) -> bool {
    matches!(
        kind,
        ObjectKind::GatewayClass | ObjectKind::Gateway | ObjectKind::EnvoyProxy
    )
}

/// An object's manifest without `metadata` and `status`, or for a Secret the hash of that.
pub(super) fn spec_of(object: &AnyObject) -> Value {
    // An object that was decoded from JSON can always be written as JSON.
    let mut manifest = object.manifest().unwrap_or_default();
    if let Some(fields) = manifest.as_object_mut() {
        fields.retain(|name, _| !matches!(name.as_str(), "metadata" | "status"));
    }
    hashed_if_secret(object.row(), manifest)
}

/// The readers of a stored quarantine may not be allowed to read Secrets.
pub(super) fn hashed_if_secret(kind: ObjectKind, spec: Value) -> Value {
    if kind != ObjectKind::Secret || !spec.is_object() {
        return spec;
    }
    Value::from(format!("{:032x}", xxh3_128(spec.to_string().as_bytes())))
}
