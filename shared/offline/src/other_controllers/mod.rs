//! Finds the GatewayClasses of other controllers, and translates their Gateways and Routes as if they were ours.

mod portable;
mod published;

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::config::Config;
use gateway_api::envoy_gateway::defaults::CONTROLLER_NAME;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::words::list;
use gateway_pipeline::{self as pipeline, PipelineOutput};
use gateway_reports::facts::ExplainContext;
pub use gateway_reports::foreign::layers::{owner_of, reported_for_object as layers};
pub use gateway_reports::foreign::owners::{OtherControllers, Owner};
use gateway_reports::layers::parent_fault::other_controller;
use gateway_translate::decision::ParentOutcome;
use serde_json::Value;

use self::portable::PortableCopy;
use self::published::Publications;
use crate::cluster::stand_ins::{is_made_up_class, key_of};

/// The `controllerName` for a class that the files lack, and that is assumed to be another controller's.
pub const UNKNOWN_CONTROLLER: &str = "unknown.invalid/controller";

/// The other controllers in files. `named` are the classes whose errors are errors.
pub fn in_files(context: &ExplainContext<'_>, named: &[String]) -> OtherControllers {
    let mut owners = owners(context, named);
    // The user knows that such a class exists.
    for gateway in context.outcome.resources.gateways().iter() {
        let class = &gateway.spec.gateway_class_name;
        let classes = context.outcome.resources.gateway_classes();
        if named.contains(class) && classes.get(&ObjectKey::cluster(class)).is_none() {
            owners.insert(class.clone(), owner(class, UNKNOWN_CONTROLLER, named));
        }
    }
    adopt(context, owners, named, &[])
}

/// The other controllers in a cluster with these `objects`, whose statuses decide.
pub fn in_cluster(context: &ExplainContext<'_>, objects: &[(ObjectKind, Value)], named: &[String]) -> OtherControllers {
    let mut others = adopt(context, owners(context, named), named, objects);
    if others.adopted.is_some() {
        let mut statuses = BTreeMap::new();
        for (kind, object) in objects.iter().filter(|(kind, _)| kind.names().status) {
            if let Some(status) = object.get("status") {
                statuses.insert((*kind, key_of(object)), status.clone());
            }
        }
        others.statuses = Some(statuses);
    }
    others
}

/// The owners of the classes that are clearly not meant for this controller, by class.
fn owners(context: &ExplainContext<'_>, named: &[String]) -> BTreeMap<String, Owner> {
    let is_configuration_unread = context
        .cluster_read()
        .is_some_and(|reading| reading.unread.configuration.is_some());

    let mut owners = BTreeMap::new();
    for class in context.outcome.resources.gateway_classes().iter() {
        let name = &class.metadata.name;
        let Some(controller) = other_controller(context, name) else {
            continue;
        };
        // Either our configuration has the wrong name, or it may have this one.
        let may_be_ours = controller == CONTROLLER_NAME || (is_configuration_unread && controller.contains("envoy"));
        if may_be_ours {
            continue;
        }
        let mut owner = owner(name, controller, named);
        // A Gateway that can't be read may have any of the named classes.
        owner.is_named |= is_made_up_class(name) && !named.is_empty();
        owners.insert(name.clone(), owner);
    }
    owners
}

fn owner(class: &str, controller: &str, named: &[String]) -> Owner {
    let controller = (controller != UNKNOWN_CONTROLLER).then(|| controller.to_owned());
    Owner {
        label: controller
            .clone()
            .unwrap_or_else(|| format!("the controller of class {class}")),
        controller,
        is_named: named.iter().any(|name| name == class),
    }
}

/// Translates the objects of `owners`. A cluster also has the `stored` objects.
fn adopt(
    context: &ExplainContext<'_>,
    owners: BTreeMap<String, Owner>,
    named: &[String],
    stored: &[(ObjectKind, Value)],
) -> OtherControllers {
    let not_checked = not_checked(context, &owners, named);
    if owners.is_empty() && !has_only_a_mesh(context.outcome) {
        return OtherControllers {
            not_checked,
            ..OtherControllers::default()
        };
    }

    let config = Config {
        input_lacks_control_plane: true,
        // Certificates that only the controller knows are SDS references in the copy.
        sds_secret_ref_enabled: true,
        route_hostname_precedence: true,
        ..Config::default()
    };
    let PortableCopy { resources, backends } =
        PortableCopy::new(context, &owners, &config.controller_name, &Publications::new(stored));
    OtherControllers {
        adopted: Some(pipeline::run(&resources, &config, &mut pipeline::Cache::default())),
        owners,
        backends,
        statuses: None,
        not_checked,
    }
}

/// Whether no class is ours, and a Route has a parent of another kind than Gateway or ListenerSet.
fn has_only_a_mesh(outcome: &PipelineOutput) -> bool {
    let mut parents = outcome.translation.routes.values().flat_map(|route| &route.parents);
    outcome.translation.classes.is_empty() && parents.any(|parent| parent.outcome == ParentOutcome::ForeignKind)
}

/// One sentence on all `owners` that have a Gateway, and one on the `named` classes that have none.
fn not_checked(context: &ExplainContext<'_>, owners: &BTreeMap<String, Owner>, named: &[String]) -> Vec<String> {
    let mut used = BTreeSet::new();
    let mut labels = BTreeSet::new();
    let mut flags = BTreeSet::new();
    for gateway in context.outcome.resources.gateways().iter() {
        let class = &gateway.spec.gateway_class_name;
        used.insert(class);
        let Some(owner) = owners.get(class) else { continue };
        labels.insert(&owner.label);
        if !owner.is_named && !is_made_up_class(class) {
            flags.insert(class.as_str());
        }
    }

    let mut sentences = Vec::new();
    if !labels.is_empty() {
        let mut sentence = format!("the policies and filters of {}", list(labels, "and"));
        if !flags.is_empty() {
            let classes = Vec::from_iter(flags).join(",");
            sentence.push_str(&format!(
                "; Gateway API errors there are warnings without --gateway-class {classes}"
            ));
        }
        sentences.push(sentence);
    }
    let reading = context.cluster_read();
    if reading.is_some_and(|reading| reading.unread.list(ObjectKind::Gateway, "").is_some()) {
        return sentences;
    }
    for class in named.iter().filter(|class| !used.contains(class)) {
        sentences.push(format!("--gateway-class {class}: no Gateway has this class"));
    }
    sentences
}
