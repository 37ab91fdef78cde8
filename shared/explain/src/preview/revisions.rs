//! Compares two revisions of the files for one cluster. Unlike manifests that are applied, a revision also removes objects.

use gateway_api::any_object::AnyObject;
use gateway_api::config::Config;
use gateway_api::kubernetes::metadata::{ObjectKey, Timestamp};
use gateway_pipeline::{self as pipeline, PipelineOutput};
use gateway_resources::Resources;
use gateway_translate::decision::{ParentOutcome, RouteFragment};

use super::report::{AppliedObject, ChangeKind, CheckedCluster, Preview};
use super::{findings, overlay, requests, resource_changes, statuses, with_assumed_fetches};
use crate::assumed;
use crate::reports::facts::ExplainContext;
use crate::reports::facts::sources::{Sources, Unknowns};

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
}

impl Revision {
    /// Its translation, and its objects.
    fn translate(&self, now: Option<Timestamp>, assumptions: &mut Vec<String>) -> (PipelineOutput, Vec<AppliedObject>) {
        let Self {
            objects,
            stand_ins,
            unknowns: _,
            config,
        } = self;
        let mut expected = Resources::default();
        now.into_iter().for_each(|now| expected.set_now(now));
        assumed::assume_oidc_hmac_secret(&mut expected, objects.iter(), &config.controller_namespace);
        let overlay::Overlay {
            mut resources,
            applied,
            assumed: of_pods,
        } = overlay::apply_manifests(&expected, objects);
        let has_assumed_pods = assumed::assume_ready_endpoints(&mut resources) > 0 || !of_pods.is_empty();
        assumptions.extend(has_assumed_pods.then(|| assumed::READY_PODS.to_owned()));
        assumed::add_stand_ins(&mut resources, stand_ins);
        assumptions.extend((!config.extension_servers.is_empty()).then(|| super::WITHOUT_EXTENSION_SERVERS.to_owned()));
        let translate = |resources: &Resources| pipeline::run(resources, config, &mut pipeline::Cache::default());
        let output = translate(&resources);
        (
            with_assumed_fetches(&output, assumptions).map_or(output, |answered| translate(&answered)),
            applied,
        )
    }
}

/// What changes from `before` to `after` at the time `now`. `name` is that of the cluster.
pub fn compare(name: &str, before: &Revision, after: &Revision, now: Option<Timestamp>) -> Preview {
    let mut assumed = Vec::new();
    let (old, old_objects) = before.translate(now, &mut Vec::new());
    let (new, new_objects) = after.translate(now, &mut assumed);
    let [old_sources, new_sources] = [before, after].map(|it| Sources {
        unknowns: it.unknowns.clone(),
        ..Sources::default()
    });
    let current = ExplainContext::new(&old, &old_sources, None);
    let proposed = ExplainContext::new(&new, &new_sources, None);
    let (mut requests, untried) = requests::changes(&current, &proposed);
    requests
        .iter_mut()
        .for_each(|change| name.clone_into(&mut change.cluster));

    let find = |output: &PipelineOutput, it: &AppliedObject| {
        output
            .resources
            .get(&it.object.kind, &ObjectKey::new(&it.object.namespace, &it.object.name))
    };
    let removed = old_objects
        .into_iter()
        .filter(|it| find(&new, it).is_none())
        .map(|it| AppliedObject {
            change: ChangeKind::Removed,
            ..it
        });
    let kept = new_objects
        .iter()
        .map(|applied| match (find(&old, applied), find(&new, applied)) {
            (Some(old), Some(new)) => overlay::describe_change(Some(&old), &new, new.row(), &new.key()),
            _ => applied.clone(),
        });
    Preview {
        objects: kept.chain(removed).collect(),
        findings: findings::compare_findings(&current, &proposed, &requests),
        statuses: statuses::changes(&current, &proposed, &after.config),
        resources: resource_changes::changes(&old, &new),
        requests,
        untried,
        assumed,
        checked: vec![checked(name, &new)],
        ..Preview::new()
    }
}

fn checked(name: &str, output: &PipelineOutput) -> CheckedCluster {
    let PipelineOutput {
        resources,
        config,
        translation,
        snapshots: _,
    } = output;
    let is_foreign = |class: &str| {
        resources
            .gateway_classes()
            .get(&ObjectKey::cluster(class))
            .is_some_and(|it| *it.spec.controller_name != *config.controller_name)
    };
    let foreign_gateways = resources
        .gateways()
        .iter()
        .filter(|it| is_foreign(&it.spec.gateway_class_name))
        .count();
    let is_ours = |route: &RouteFragment| {
        let is_of_other =
            |it: &ParentOutcome| matches!(it, ParentOutcome::ForeignClass { class, .. } if is_foreign(class));
        route.parents.is_empty() || !route.parents.iter().all(|it| is_of_other(&it.outcome))
    };
    CheckedCluster {
        name: name.to_owned(),
        gateways: resources.gateways().iter().count() - foreign_gateways,
        routes: translation.routes.values().filter(|it| is_ours(it)).count(),
        foreign_gateways,
    }
}
