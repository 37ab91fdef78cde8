//! Keeps a preview within the limits that the agent serves with.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::any_object::AnyObject;
use gateway_api::config::Config;
use gateway_api::kubernetes::metadata::Object as _;
use gateway_preview::overlay::apply_manifests;
use gateway_resources::Resources;
use gateway_translate::budget::limits::raising_annotations;
use gateway_translate::translate::grows_beyond_one_namespace;
use tonic::Status;

/// Removes the annotations that would raise a limit, and returns an assumption for each.
pub(super) fn keep_stored_limits(before: &Resources, objects: &mut [AnyObject]) -> Vec<String> {
    let mut assumed = Vec::new();
    for object in objects {
        let AnyObject::GatewayClass(class) = object else {
            continue;
        };
        let raising = raising_annotations(class, before.gateway_classes().get(&class.key()).map(Arc::as_ref));
        let metadata = &mut Arc::make_mut(class).metadata;
        let kept = metadata.annotations.iter().filter(|(name, _)| !raising.contains(name));
        metadata.annotations = kept.collect();
        for annotation in raising {
            assumed.push(format!(
                "{annotation} of GatewayClass {} doesn't change (a preview can't raise the agent's limits)",
                metadata.name
            ));
        }
    }
    assumed
}

/// Checks that `objects` in several namespaces don't add more than one namespace may have.
///
/// # Errors
/// `INVALID_ARGUMENT` if they do.
pub(super) fn check_growth(before: &Resources, objects: &[AnyObject], config: &Config) -> Result<(), Status> {
    let namespaces: BTreeSet<Arc<str>> = objects.iter().map(|object| object.key().namespace).collect();
    if namespaces.len() > 1 && grows_beyond_one_namespace(before, &apply_manifests(before, objects).resources, config) {
        return Err(Status::invalid_argument(
            "the Routes in the manifests add more Envoy configuration than the agent previews at once; preview one \
             namespace at a time",
        ));
    }
    Ok(())
}
