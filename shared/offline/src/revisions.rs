//! Compares two revisions of the files for one cluster. Unlike manifests that are applied, a revision also removes objects.

use std::sync::Arc;

use gateway_api::any_object::AnyObject;
use gateway_api::config::Config;
use gateway_api::envoy_gateway::RuntimeFlags;
use gateway_api::kubernetes::metadata::{ObjectKey, Timestamp};
use gateway_evidence::assumed;
use gateway_pipeline::{self as pipeline, PipelineOutput};
use gateway_preview::report::{AppliedObject, ChangeKind, CheckedCluster, Preview};
use gateway_preview::{
    WITHOUT_EXTENSION_SERVERS, findings, overlay, requests, resource_changes, statuses, with_assumed_fetches,
};
use gateway_reports::facts::ExplainContext;
use gateway_reports::facts::sources::{Sources, Unknowns};
use gateway_resources::Resources;
use gateway_translate::decision::{ParentDecision, ParentOutcome};

use crate::other_controllers::{self, OtherControllers};

/// One revision of the files for a cluster.
#[derive(Clone, Debug, Default)]
pub struct Revision {
    /// The objects in the files.
    pub objects: Vec<AnyObject>,
    /// The objects that stand in for those that something in the files will create.
    pub stand_ins: Vec<AnyObject>,
    /// What the files don't show.
    pub unknowns: Unknowns,
    /// The control plane's settings.
    pub config: Config,
    /// The classes of other controllers whose errors aren't warnings.
    pub gateway_classes: Vec<String>,
}

impl Revision {
    /// Its translation, and its objects.
    fn translate(
        &self,
        flags: Option<Arc<RuntimeFlags>>,
        now: Option<Timestamp>,
        assumptions: &mut Vec<String>,
    ) -> (PipelineOutput, Vec<AppliedObject>) {
        let Self {
            objects,
            stand_ins,
            unknowns: _,
            config,
            gateway_classes: _,
        } = self;

        let mut empty_cluster = Resources::default();
        if let Some(flags) = flags {
            empty_cluster.set_runtime_flags(flags);
        }
        if let Some(now) = now {
            empty_cluster.set_now(now);
        }
        assumed::assume_oidc_hmac_secret(&mut empty_cluster, objects.iter(), &config.controller_namespace);
        let overlay::Overlay {
            mut resources,
            applied,
            assumed: assumed_pods,
        } = overlay::apply_manifests(&empty_cluster, objects);

        let services_without_pods = assumed::assume_ready_endpoints(&mut resources);
        if services_without_pods > 0 || !assumed_pods.is_empty() {
            assumptions.push(assumed::READY_PODS.to_owned());
        }
        assumed::add_stand_ins(&mut resources, stand_ins);
        if !config.extension_servers.is_empty() {
            assumptions.push(WITHOUT_EXTENSION_SERVERS.to_owned());
        }

        let translate = |resources: &Resources| pipeline::run(resources, config, &mut pipeline::Cache::default());
        let mut output = translate(&resources);
        if let Some(with_responses) = with_assumed_fetches(&output, assumptions) {
            output = translate(&with_responses);
        }
        (output, applied)
    }

    fn sources(&self) -> Sources {
        Sources {
            unknowns: self.unknowns.clone(),
            ..Sources::default()
        }
    }
}

/// What changes from `before` to `after` at the time `now`. `name` is that of the cluster.
pub fn compare(name: &str, before: &Revision, after: &Revision, now: Option<Timestamp>) -> Preview {
    compare_with_flags(name, (before, None), (after, None), now)
}

/// Like [`compare`], with the runtime flags of each revision.
#[doc(hidden)]
pub fn compare_with_flags(
    name: &str,
    (before, old_flags): (&Revision, Option<Arc<RuntimeFlags>>),
    (after, new_flags): (&Revision, Option<Arc<RuntimeFlags>>),
    now: Option<Timestamp>,
) -> Preview {
    let mut assumed = Vec::new();
    let (old, old_objects) = before.translate(old_flags, now, &mut Vec::new());
    let (new, new_objects) = after.translate(new_flags, now, &mut assumed);
    let old_sources = before.sources();
    let new_sources = after.sources();
    let current = ExplainContext::new(&old, &old_sources, None).with_stand_ins(&before.stand_ins);
    let proposed = ExplainContext::new(&new, &new_sources, None).with_stand_ins(&after.stand_ins);
    let old_others = other_controllers::in_files(&current, &before.gateway_classes);
    let new_others = other_controllers::in_files(&proposed, &after.gateway_classes);
    let current = current.with_other_controllers(&old_others);
    let proposed = proposed.with_other_controllers(&new_others);

    let (mut requests, untried) = requests::changes(&current, &proposed);
    for request in &mut requests {
        name.clone_into(&mut request.cluster);
    }
    Preview {
        objects: object_changes(&old.resources, old_objects, &new.resources, new_objects),
        findings: findings::compare_findings(&current, &proposed, &requests),
        statuses: statuses::changes(&current, &proposed, &after.config),
        resources: resource_changes::changes(&old, &new),
        requests,
        untried,
        assumed,
        checked: vec![checked(name, &new, &after.stand_ins, &new_others)],
        not_checked: new_others.not_checked.clone(),
        ..Preview::new()
    }
}

/// How each object of the new revision changes, followed by the objects that only the old one has.
fn object_changes(
    old: &Resources,
    old_objects: Vec<AppliedObject>,
    new: &Resources,
    new_objects: Vec<AppliedObject>,
) -> Vec<AppliedObject> {
    let mut changes = Vec::new();
    for applied in new_objects {
        match (find_object(old, &applied), find_object(new, &applied)) {
            (Some(old), Some(new)) => changes.push(overlay::describe_change(Some(&old), &new, new.row(), &new.key())),
            _ => changes.push(applied),
        }
    }
    for mut applied in old_objects {
        if find_object(new, &applied).is_none() {
            applied.change = ChangeKind::Removed;
            changes.push(applied);
        }
    }
    changes
}

fn find_object(resources: &Resources, applied: &AppliedObject) -> Option<AnyObject> {
    let object = &applied.object;
    resources.get(&object.kind, &ObjectKey::new(&object.namespace, &object.name))
}

/// Counts what was checked of the cluster `name`. The `stand_ins` don't count.
fn checked(name: &str, output: &PipelineOutput, stand_ins: &[AnyObject], others: &OtherControllers) -> CheckedCluster {
    let is_unchecked = |class: &str| is_foreign_class(output, class) && !others.owners.contains_key(class);
    let is_unchecked_parent = |parent: &ParentDecision| match &parent.outcome {
        ParentOutcome::ForeignClass { class, .. } => is_unchecked(class),
        _ => false,
    };

    let gateways = output.resources.gateways();
    let foreign_gateways = gateways
        .iter()
        .filter(|gateway| is_unchecked(&gateway.spec.gateway_class_name))
        .count();
    let assumed = stand_ins
        .iter()
        .filter(|object| matches!(object, AnyObject::Gateway(_)));
    let routes = output.translation.routes.values();
    CheckedCluster {
        name: name.to_owned(),
        gateways: gateways
            .iter()
            .count()
            .saturating_sub(foreign_gateways + assumed.count()),
        routes: routes
            .filter(|route| route.parents.is_empty() || !route.parents.iter().all(is_unchecked_parent))
            .count(),
        foreign_gateways,
    }
}

/// Whether the GatewayClass `name` exists, and has another `controllerName` than ours.
fn is_foreign_class(output: &PipelineOutput, name: &str) -> bool {
    let Some(class) = output.resources.gateway_classes().get(&ObjectKey::cluster(name)) else {
        return false;
    };
    *class.spec.controller_name != *output.config.controller_name
}
