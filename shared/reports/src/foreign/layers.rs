//! The layers of the objects that other controllers serve.

use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::{PolicyTarget, RawKind};
use gateway_findings::catalogue::{CONTROLLER_REFUSES, NOT_READ};
use gateway_findings::problem::{LayerResult, Problem, reported};
use gateway_findings::query::ExplainKind;
use gateway_findings::report::{Layer, LayerCode, LayerName, ReportedObject, Severity, Verdict};
use gateway_translate::decision::{ParentDecision, ParentOutcome, RouteFragment};
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::fleets::fleet::{GatewayContext, ListenerContext};

use super::features;
use super::owners::Owner;
use super::specification::{demote, differs_in_copy, left_to_owner, narrow};
use super::stored::{Part, StoredConditions};
use crate::facts::{ExplainContext, suppression};
use crate::gaps::{self, GapResponse};
use crate::subjects::{self, listener, referenced, route, with_source_problems};

/// The layers of an object that another controller serves, wholly or at some parents; `None` for any other object.
pub fn of_object(context: &ExplainContext<'_>, kind: ExplainKind, key: &ObjectKey) -> Option<Vec<LayerResult>> {
    let adopted = context.adopted()?;
    let (owner, layers) = match kind {
        ExplainKind::Route(kind) => {
            let id = RouteId { kind, key: key.clone() };
            return of_route(context, context.outcome.translation.routes.get(&id)?);
        }
        ExplainKind::Raw(kind) => return of_backend_tls_policy(context, kind, key),
        ExplainKind::Used(kind) => (
            owner_of_users(context, kind, key)?,
            referenced::layers(adopted, kind, key)?,
        ),
        ExplainKind::GatewayClass | ExplainKind::Gateway | ExplainKind::ListenerSet => (
            owner_of(context, kind.row(), key)?,
            subjects::layers(adopted, kind, key)?,
        ),
    };

    let subject = context.subject_of(kind, key);
    let mut layers = with_source_problems(adopted, &subject, layers);
    if kind == ExplainKind::GatewayClass
        && let Some(attachment) = layers.first_mut().filter(|layer| layer.verdict == Verdict::Yes)
    {
        // Files don't show whether the controller accepts its class.
        attachment.summary.clear();
    }
    Some(judge(context, &subject, &owner, Part::Whole, None, layers))
}

/// The same as a report has them.
pub fn reported_for_object(context: &ExplainContext<'_>, kind: ExplainKind, key: &ObjectKey) -> Option<Vec<Layer>> {
    of_object(context, kind, key).map(reported)
}

/// The layers of `route` at one `parent`; `None` unless another controller or a mesh serves that.
pub fn at_parent(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
) -> Option<Vec<LayerResult>> {
    let adopted = context.adopted()?;
    let owner = owner_of_parent(context, parent)?;
    let copy = adopted_route(context, route)?;
    let parent_in_copy = copy.parents.get(parent.index)?;

    let subject = context.subject(route.kind.kind(), &route.key);
    let layers = with_source_problems(adopted, &subject, route::layers(adopted, copy, &[parent_in_copy]));
    let part = Part::Parent(&parent.parent);
    let mut judged = judge(context, &subject, &owner, part, gateway_of(parent), layers);
    if let [attachment, ir, ..] = judged.as_mut_slice() {
        blame_listener(context, parent, parent_in_copy, attachment, ir);
    }
    Some(judged)
}

/// Replaces a controller's bare refusal of a Route by the error of its listener, if all listeners of `parent` have one.
fn blame_listener(
    context: &ExplainContext<'_>,
    parent: &ParentDecision,
    parent_in_copy: &ParentDecision,
    attachment: &mut LayerResult,
    ir: &mut LayerResult,
) {
    if let Some(refusal) = attachment.problems.first_mut()
        && refusal.code == CONTROLLER_REFUSES
        && let Some(gateway) = gateway_of(parent)
        && let Some(mut error) = listener_error(context, gateway, parent_in_copy)
    {
        ir.problems
            .retain(|problem| problem.object != error.object || problem.path != error.path);
        attachment.summary.clone_from(&error.cause);
        error.evidence.append(&mut refusal.evidence);
        *refusal = error;
    }
}

/// The error of the first listener that `parent` attaches to in the adopted translation; `None` if one has no error.
fn listener_error(context: &ExplainContext<'_>, key: &ObjectKey, parent: &ParentDecision) -> Option<Problem> {
    let gateway = context.adopted()?.gateway(key)?;
    let mut errors = Vec::new();
    for decision in parent.listeners().iter().filter(|decision| decision.is_attached()) {
        let layers = of_listener(
            context,
            gateway,
            context.adopted()?.listener(gateway, &decision.ir_name)?,
        )?;
        errors.extend(layers.into_iter().find(|layer| layer.verdict == Verdict::No)?.problems);
    }
    errors.into_iter().next()
}

/// The layers of a listener of `gateway`, which is from the adopted translation.
pub fn of_listener(
    context: &ExplainContext<'_>,
    gateway: &GatewayContext,
    listener: &ListenerContext,
) -> Option<Vec<LayerResult>> {
    let key = gateway.gateway.key();
    let owner = owner_of(context, ObjectKind::Gateway, &key)?;
    let layers = listener::layers(context.adopted()?, gateway, listener);
    let subject = context.subject(listener.parent.kind.kind(), &listener.parent.key);
    let part = Part::Listener(&listener.listener.name);
    Some(judge(context, &subject, &owner, part, Some(&key), layers))
}

/// `route` in the adopted translation.
pub fn adopted_route<'a>(context: &ExplainContext<'a>, route: &RouteFragment) -> Option<&'a RouteFragment> {
    let id = RouteId {
        kind: route.kind,
        key: route.key.clone(),
    };
    let adopted = context.other_controllers()?.adopted.as_ref()?;
    adopted.translation.routes.get(&id).map(|route| &**route)
}

/// Whether the rule `index` of `route` has a filter whose effect only its controller knows.
pub fn has_unknown_filter(context: &ExplainContext<'_>, route: &ReportedObject, index: usize) -> bool {
    differs_in_copy(context, route, &format!("spec.rules[{index}].filters"))
}

/// The other controller of a GatewayClass, Gateway or ListenerSet, or of all parents of a Route.
pub fn owner_of(context: &ExplainContext<'_>, kind: ObjectKind, key: &ObjectKey) -> Option<Owner> {
    let resources = &context.outcome.resources;
    match ExplainKind::of(kind)? {
        ExplainKind::GatewayClass => context.other_controllers()?.owners.get(&*key.name).cloned(),
        ExplainKind::Gateway => {
            let class = ObjectKey::cluster(&resources.gateways().get(key)?.spec.gateway_class_name);
            owner_of(context, ObjectKind::GatewayClass, &class)
        }
        ExplainKind::ListenerSet => {
            let gateway = resources.listener_sets().get(key)?.gateway()?;
            owner_of(context, ObjectKind::Gateway, &gateway)
        }
        ExplainKind::Route(kind) => {
            let id = RouteId { kind, key: key.clone() };
            let parents = context.outcome.translation.routes.get(&id)?.parents.iter();
            common_owner(parents.map(|parent| owner_of_parent(context, parent)))
        }
        ExplainKind::Raw(_) | ExplainKind::Used(_) => None,
    }
}

/// One of `owners`, unless there is none or one of them is missing. A named one comes first.
fn common_owner(owners: impl Iterator<Item = Option<Owner>>) -> Option<Owner> {
    let owners: Vec<Owner> = owners.collect::<Option<_>>()?;
    owners.into_iter().min_by_key(|owner| !owner.is_named)
}

fn owner_of_parent(context: &ExplainContext<'_>, parent: &ParentDecision) -> Option<Owner> {
    match &parent.outcome {
        ParentOutcome::ForeignClass { class, .. } => context.other_controllers()?.owners.get(class).cloned(),
        ParentOutcome::ForeignKind => {
            let is_outside_gateway_api = parent
                .parent
                .group
                .as_deref()
                .is_some_and(|group| group != Gateway::GROUP);
            is_outside_gateway_api.then(Owner::mesh)
        }
        _ => None,
    }
}

/// The Gateway of `parent`, if that isn't ours.
pub const fn gateway_of(parent: &ParentDecision) -> Option<&ObjectKey> {
    match &parent.outcome {
        ParentOutcome::ForeignClass { gateway, .. } => Some(gateway),
        _ => None,
    }
}

/// The other controller of all objects that use an object such as a Service.
fn owner_of_users(context: &ExplainContext<'_>, kind: ObjectKind, key: &ObjectKey) -> Option<Owner> {
    let usages = context.usages(kind);
    let users = usages.get(key)?.users.iter();
    // A BackendTLSPolicy applies wherever its target is used.
    let routing_users = users.filter(|(kind, _)| *kind != ObjectKind::BackendTlsPolicy);
    common_owner(routing_users.map(|(kind, key)| owner_of(context, *kind, key)))
}

/// The layers of a BackendTLSPolicy whose targets only other controllers use. Other policies are Envoy Gateway's.
fn of_backend_tls_policy(context: &ExplainContext<'_>, kind: RawKind, key: &ObjectKey) -> Option<Vec<LayerResult>> {
    if kind != RawKind::BackendTlsPolicy {
        return None;
    }
    let policy = context.outcome.resources.raw_objects().get(kind.names().kind, key)?;
    let owner = common_owner(policy.targets.iter().map(|target| match target {
        PolicyTarget::Named { kind, name, section: _ } => {
            owner_of_users(context, kind.row(), &ObjectKey::new(&key.namespace, name))
        }
        PolicyTarget::Selected { .. } => None,
    }))?;
    let why = format!("the policies of {} aren't judged", owner.label);
    Some(LayerName::ALL.map(|name| left_to_owner(name, &why)).to_vec())
}

/// The layers of `route` as a whole; `None` if no parent is another controller's.
fn of_route(context: &ExplainContext<'_>, route: &RouteFragment) -> Option<Vec<LayerResult>> {
    let mut theirs = Vec::new();
    let mut ours = Vec::new();
    let mut notes = Vec::new();
    for parent in &route.parents {
        match at_parent(context, route, parent) {
            Some(layers) => {
                theirs.push(layers);
                notes.extend(route::served_elsewhere(context, route, parent));
            }
            None => ours.push(parent),
        }
    }

    let mut theirs = theirs.into_iter();
    let mut merged = theirs.next()?;
    for layers in theirs {
        merged = merged.into_iter().zip(layers).map(worse_of).collect();
    }
    if ours.is_empty() {
        return Some(merged);
    }

    let subject = context.subject(route.kind.kind(), &route.key);
    let layers = with_source_problems(context, &subject, route::layers(context, route, &ours));
    let mut layers: Vec<LayerResult> = layers.into_iter().zip(merged).map(with_their_problems).collect();
    if let Some(attachment) = layers.first_mut() {
        for note in notes {
            attachment.summary = format!("{}; {note}", attachment.summary);
        }
    }
    Some(layers)
}

/// One layer of a Route for two parents of other controllers.
fn worse_of((mut first, mut second): (LayerResult, LayerResult)) -> LayerResult {
    let rank = |layer: &LayerResult| (layer.verdict, layer.has_code(LayerCode::OtherController));
    if rank(&second) < rank(&first) {
        std::mem::swap(&mut first, &mut second);
    }
    if first.verdict == Verdict::Yes && first.summary != second.summary {
        first.summary = format!("{}; {}", first.summary, second.summary);
    }
    with_their_problems((first, second))
}

/// `layer` with the problems of the same layer at another controller. Only an error there changes its verdict.
fn with_their_problems((mut layer, theirs): (LayerResult, LayerResult)) -> LayerResult {
    for problem in theirs.problems {
        let is_known = layer
            .problems
            .iter()
            .any(|known| problem.repeats(known) && known.path == problem.path && known.severity <= problem.severity);
        if !is_known {
            layer.problems.push(problem);
        }
    }
    layer.problems.sort_by_key(|problem| problem.severity);

    if layer.verdict != Verdict::No && layer.problems.iter().any(Problem::is_error) {
        return LayerResult::no(layer.name, theirs.summary, layer.problems);
    }
    layer
}

/// Turns the `layers` of the adopted translation into what is known about `part` of `subject`, which is below `gateway`.
fn judge(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    owner: &Owner,
    part: Part<'_>,
    gateway: Option<&ObjectKey>,
    layers: Vec<LayerResult>,
) -> Vec<LayerResult> {
    let stored = StoredConditions::read(context, subject, owner, part);
    let is_mesh = *owner == Owner::mesh();
    let mut judged = Vec::new();
    for layer in layers {
        let mut layer = match layer.name {
            LayerName::Attachment | LayerName::Ir if is_mesh => {
                let problems = narrow(context, owner, layer.clone()).problems;
                let unknown = left_to_owner(layer.name, "its parent is left to a service mesh");
                LayerResult { problems, ..unknown }
            }
            LayerName::Attachment | LayerName::Ir => configuration_layer(context, subject, owner, gateway, layer),
            name => unseen_layer(context, owner, name),
        };
        if let Some(stored) = &stored {
            layer = stored.decide(layer);
        } else if has_statuses(context) {
            // The object has no status, so only those of its users could confirm an error.
            demote(&mut layer);
        }
        if layer.name == LayerName::Ir
            && let Some(key) = gateway
        {
            layer
                .problems
                .extend(features::unsupported(context, subject, key).unwrap_or_default());
        }
        if !owner.is_named {
            demote(&mut layer);
        }
        judged.push(layer);
    }
    suppression::acknowledged_layers(context, subject, judged)
}

/// The attachment or IR `layer` with the problems that hold for every controller, and that rest on nothing unread.
fn configuration_layer(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    owner: &Owner,
    gateway: Option<&ObjectKey>,
    mut layer: LayerResult,
) -> LayerResult {
    layer
        .problems
        .retain(|problem| problem.severity != Severity::Info || problem.acknowledged.is_some());
    let mut unread = Vec::new();
    for problem in std::mem::take(&mut layer.problems) {
        match gaps::under(context, subject, gateway.cloned().as_slice(), &problem) {
            Some(gap) if gap.response == GapResponse::AskStatus => {
                if problem.is_error() && !has_statuses(context) {
                    unread.push(NOT_READ.problem(subject.clone(), gap.why).fix(NOT_READ.fix));
                }
            }
            _ => layer.problems.push(problem),
        }
    }
    layer = narrow(context, owner, layer);
    layer.problems.extend(unread);
    if layer.name != LayerName::Attachment || layer.verdict != Verdict::Yes {
        return layer;
    }

    let is_placeholder = gateway.is_some_and(|gateway| context.is_stand_in(ObjectKind::Gateway, gateway));
    layer.summary = if is_placeholder || layer.summary.is_empty() {
        format!("managed by {}", owner.label)
    } else {
        format!("{}; managed by {}", layer.summary, owner.label)
    };
    layer
}

/// One of the layers that only the controller and its proxies know.
fn unseen_layer(context: &ExplainContext<'_>, owner: &Owner, name: LayerName) -> LayerResult {
    let what = match name {
        LayerName::Delivery => "proxies",
        LayerName::Warming => "traffic",
        LayerName::Attachment | LayerName::Ir | LayerName::Snapshot => "configuration",
    };
    let mut layer = left_to_owner(name, &format!("the plugin can't see the {what} of {}", owner.label));
    if context.cluster_read().is_none() {
        layer.code = Some(LayerCode::FilesOnly);
    }
    layer
}

/// Whether the statuses of other controllers decide. They don't for files, or for manifests that aren't applied yet.
pub fn has_statuses(context: &ExplainContext<'_>) -> bool {
    context
        .other_controllers()
        .is_some_and(|others| others.statuses.is_some())
}
