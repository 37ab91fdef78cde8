//! Makes the layers of an object describe the running controller: its stored status answers what we couldn't read, and
//! takes precedence where it differs from ours.

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::RawKind;
use gateway_translate::decision::{ParentDecision, ParentOutcome, RouteFragment};
use gateway_translate::fleets::fleet::{GatewayContext, ListenerContext};
use gateway_translate::status::differences::listener_place;

use super::reading::{ClusterRead, ErrorCondition, ObjectId, StoredStatus};
use super::uncertainty::{self, UnreadAncestors};
use crate::reports::facts::{ExplainContext, concern, value_at};
use crate::reports::findings::{self as catalogue, CONTROLLER_REFUSES, NOT_READ, STATUS_DIFFERS, has_code};
use crate::reports::question::ExplainKind;
use crate::reports::report::{Finding, Layer, LayerName, ReportedObject, Severity, Verdict};
use crate::reports::words;

/// Why nothing is known about the proxies of an object whose errors the controller doesn't share.
const TRANSLATED_DIFFERENTLY: &str = "the controller translates it differently than the plugin";

/// The `layers` of `route` at `parents`, as the running controller has them.
pub(in crate::reports) fn of_route(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parents: &[&ParentDecision],
    layers: Vec<Layer>,
) -> Vec<Layer> {
    let Some(reading) = context.cluster_read() else {
        return layers;
    };
    let places: Vec<String> = parents
        .iter()
        .map(|it| words::parent(&it.parent, &route.key.namespace))
        .collect();
    let gateways = parents.iter().filter_map(|parent| match &parent.outcome {
        ParentOutcome::Ours { gateway, .. } | ParentOutcome::FailedGateway { gateway } => Some(gateway),
        _ => None,
    });
    let mut policies: Vec<ObjectId> = route
        .policies
        .iter()
        .map(|it| (it.policy.kind.row(), it.policy.key.clone()))
        .collect();
    policies.dedup();
    let subject = context.subject(route.kind.kind(), &route.key);
    let own_status = SelectedStatus::of(reading, &subject, &places);
    LayerReconciler {
        context,
        reading,
        subject,
        own_status,
        ancestors: UnreadAncestors::of(context, gateways),
        policies,
    }
    .reconcile(layers, None)
}

/// The `layers` of one listener, as the running controller has them.
pub(in crate::reports) fn of_listener(
    context: &ExplainContext<'_>,
    gateway: &GatewayContext,
    listener: &ListenerContext,
    layers: Vec<Layer>,
) -> Vec<Layer> {
    let Some(reading) = context.cluster_read() else {
        return layers;
    };
    let subject = context.subject(listener.parent.kind.kind(), &listener.parent.key);
    let own_status = SelectedStatus::of(reading, &subject, &[listener_place(&listener.listener.name)]);
    let ancestors = UnreadAncestors::of(context, [gateway.gateway.key()].iter());
    LayerReconciler {
        context,
        reading,
        subject,
        own_status,
        ancestors,
        policies: Vec::new(),
    }
    .reconcile(layers, None)
}

/// The `layers` of an object, as the running controller has them. Those of a Route are left to [`of_route`].
pub(in crate::reports) fn of_object(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    layers: Vec<Layer>,
) -> Vec<Layer> {
    let Some(reading) = context.cluster_read() else {
        return layers;
    };
    let Some(kind) = ExplainKind::parse(&subject.kind).filter(|kind| kind.route().is_none()) else {
        return layers;
    };
    if let Some(why) = reading
        .unread
        .of_routing()
        .filter(|_| layers.iter().any(Layer::is_unused))
    {
        return Layer::all_unknown(&why);
    }
    let queried = (!reading.stand_ins.is_empty()).then(|| (kind, kind.key(&subject.namespace, &subject.name)));
    let fleets = concern::of_objects(context, queried);
    let fleets = fleets
        .keys()
        .filter_map(|ir_key| context.outcome.translation.fleets.get(ir_key));
    let gateways: Vec<ObjectKey> = fleets
        .flat_map(|fleet| &fleet.gateways)
        .map(|it| it.gateway.key())
        .collect();
    let own_status = SelectedStatus::of(reading, subject, &[]);
    let ancestors = UnreadAncestors::of(context, gateways.iter());
    let incomplete = reading
        .unread
        .list(ObjectKind::Gateway, "")
        .filter(|_| kind == ExplainKind::GatewayClass);
    LayerReconciler {
        context,
        reading,
        subject: subject.clone(),
        own_status,
        ancestors,
        policies: Vec::new(),
    }
    .reconcile(layers, incomplete)
}

/// The parts of an object's stored status that a question is about.
#[derive(Clone)]
struct SelectedStatus<'f> {
    object: ReportedObject,
    parts: Vec<&'f StoredStatus>,
    /// Whether none of them is missing or stale.
    is_current: bool,
}

impl<'f> SelectedStatus<'f> {
    /// The parts at `places`, or all if none is given. `None` for an object that gets no status, or wasn't read.
    fn of(reading: &'f ClusterRead, object: &ReportedObject, places: &[String]) -> Option<Self> {
        let id = (ObjectKind::named(&object.kind)?, object.object_key());
        let all = reading.statuses.get(&id).into_iter().flatten();
        let parts: Vec<&StoredStatus> = all
            .filter(|part| places.is_empty() || places.contains(&part.place))
            .collect();
        let is_current = !parts.is_empty() && places.iter().all(|place| parts.iter().any(|it| it.place == *place));
        (id.0.names().status && !reading.stand_ins.contains(&id)).then(|| Self {
            object: object.clone(),
            parts,
            is_current,
        })
    }

    fn errors(&self) -> impl Iterator<Item = (&'f StoredStatus, &'f ErrorCondition)> {
        self.parts.iter().filter_map(|part| Some((*part, part.error.as_ref()?)))
    }
}

struct LayerReconciler<'f> {
    context: &'f ExplainContext<'f>,
    reading: &'f ClusterRead,
    subject: ReportedObject,
    own_status: Option<SelectedStatus<'f>>,
    ancestors: UnreadAncestors,
    /// The policies on the object or on its backends.
    policies: Vec<ObjectId>,
}

impl<'f> LayerReconciler<'f> {
    /// `incomplete` says why our translation isn't what the proxies get, if that is known already.
    fn reconcile(&self, layers: Vec<Layer>, incomplete: Option<String>) -> Vec<Layer> {
        let mut incomplete = self.ancestors.gateway.clone().or(incomplete);
        let mut undelivered: Option<String> = None;
        let one = |layer: Layer| match (layer.name, incomplete.clone()) {
            (LayerName::Attachment, _) => {
                let open = self
                    .ancestors
                    .gateway
                    .clone()
                    .or_else(|| self.ancestors.settings.clone());
                self.reconcile_with_status(layer, open, &mut incomplete)
            }
            (LayerName::Ir, open) => self.reconcile_with_status(layer, open, &mut incomplete),
            (name, Some(why)) => Layer::unknown(name, &why),
            (LayerName::Snapshot, None) if layer.verdict == Verdict::Yes => Layer {
                summary: format!("translated locally, {}", layer.summary),
                ..layer
            },
            (LayerName::Snapshot, None) => self.reconcile_with_status(layer, None, &mut incomplete),
            (LayerName::Delivery, None) => {
                let why = match layer.verdict {
                    Verdict::Yes => self.why_unprocessed(),
                    Verdict::No if first_finding_is(&layer, catalogue::NOT_AT_PROXY) => self.ancestors.settings.clone(),
                    _ => None,
                };
                let layer = why.map_or(layer, |why| Layer::unknown(LayerName::Delivery, &why));
                undelivered = (layer.verdict != Verdict::Yes).then(|| layer.reason().to_owned());
                layer
            }
            (LayerName::Warming, None) => match &undelivered {
                Some(why) if layer.verdict == Verdict::Yes || first_finding_is(&layer, catalogue::NOT_LOADED) => {
                    Layer::unknown(LayerName::Warming, why)
                }
                _ => layer,
            },
        };
        layers.into_iter().map(one).collect()
    }

    /// A layer that statuses cover. `open` is why it can't be judged as a whole, even if it has no finding.
    fn reconcile_with_status(&self, layer: Layer, open: Option<String>, incomplete: &mut Option<String>) -> Layer {
        let mut findings = Vec::new();
        let mut answers = Vec::new();
        let mut is_judged = false;
        for finding in &layer.findings {
            if let Some(why) = self.why_uncertain(finding, layer.name, open.as_ref()) {
                if finding.severity == Severity::Error || has_code(finding, &[catalogue::ATTACHED_TO_NOTHING]) {
                    incomplete.get_or_insert_with(|| why.clone());
                }
                answers.extend(self.finding_from_status(layer.name, &finding.object, finding.path.as_deref(), &why));
                is_judged = true;
            } else if self.is_overruled(finding) {
                incomplete.get_or_insert_with(|| TRANSLATED_DIFFERENTLY.to_owned());
                answers.push(overruled_finding(finding));
            } else {
                findings.push(finding.clone());
            }
        }
        if let Some(why) = open.filter(|_| !findings.iter().any(is_error)) {
            answers.extend(self.finding_from_status(layer.name, &self.subject, None, &why));
            is_judged = true;
        }
        if !answers.iter().any(is_error) {
            answers.extend(self.controller_only_errors(layer.name));
        }
        let is_made_up = self.ancestors.gateway.is_some();
        let (evidence, code) = if is_made_up {
            (Vec::new(), None)
        } else {
            (layer.evidence.clone(), layer.code)
        };
        if !is_judged && answers.is_empty() {
            return Layer {
                evidence,
                code,
                ..layer
            };
        }
        for answer in answers {
            if !findings
                .iter()
                .any(|it| (&it.code, &it.cause) == (&answer.code, &answer.cause))
            {
                findings.push(answer);
            }
        }
        findings.sort_by_key(|finding| (finding.severity, !has_code(finding, &[NOT_READ])));
        let unknown = findings.iter().find(|finding| has_code(finding, &[NOT_READ]));
        let judged = match (findings.first().filter(|it| is_error(it)), unknown) {
            (Some(worst), _) => Layer {
                evidence,
                code,
                ..Layer::no(layer.name, worst.cause.clone(), Vec::new())
            },
            (None, Some(unknown)) => Layer::unknown(layer.name, &unknown.cause),
            (None, None) if !is_judged && layer.verdict != Verdict::No => layer,
            (None, None) if layer.verdict == Verdict::Yes && incomplete.is_none() => layer,
            (None, None) => Layer::yes(layer.name, "the status in the cluster reports no error"),
        };
        Layer { findings, ..judged }
    }

    fn why_uncertain(&self, finding: &Finding, layer: LayerName, open: Option<&String>) -> Option<String> {
        let unread = &self.reading.unread;
        match layer {
            // A patch applies to the resources of all objects.
            LayerName::Snapshot => unread.any(),
            LayerName::Ir if open.is_some() && has_code(finding, &[catalogue::NO_ROUTES]) => open.cloned(),
            _ => uncertainty::why_uncertain(self.context, unread, &self.ancestors, &self.subject, finding),
        }
    }

    /// The statuses that would report an error at `path` of `object`.
    fn statuses(&self, object: &ReportedObject, path: Option<&str>) -> Vec<SelectedStatus<'f>> {
        let listener = path.and_then(|path| {
            let (listener, _) = path.split_once(']').filter(|_| path.starts_with("spec.listeners["))?;
            let key = object.object_key();
            let manifest = self
                .context
                .outcome
                .resources
                .get(&object.kind, &key)?
                .manifest()
                .ok()?;
            Some(listener_place(
                value_at(&manifest, &format!("{listener}].name"))?.as_str()?,
            ))
        });
        let is_own = (&object.kind, object.key()) == (&self.subject.kind, self.subject.key());
        let own = self.own_status.clone().filter(|_| !is_own || listener.is_none());
        let other =
            SelectedStatus::of(self.reading, object, listener.as_slice()).filter(|_| !is_own || listener.is_some());
        other.into_iter().chain(own).collect()
    }

    /// What the stored statuses say in the place of a finding that is unknown because of `why`: an error, nothing, or
    /// that they don't say.
    fn finding_from_status(
        &self,
        layer: LayerName,
        object: &ReportedObject,
        path: Option<&str>,
        why: &str,
    ) -> Option<Finding> {
        let statuses = self.statuses(object, path);
        let mut is_answered = !statuses.is_empty();
        for status in &statuses {
            is_answered &= status.is_current;
            for (part, refusal) in status.errors() {
                if refusal.layer == layer || layer == LayerName::Snapshot {
                    return Some(controller_error_finding(
                        CONTROLLER_REFUSES,
                        &status.object,
                        part,
                        refusal,
                    ));
                }
                is_answered &= refusal.layer > layer;
            }
        }
        (!is_answered).then(|| NOT_READ.found(self.subject.clone(), why).fix(NOT_READ.fix))
    }

    /// Whether the controller accepts what this error of ours is about.
    fn is_overruled(&self, finding: &Finding) -> bool {
        // A status that is free of errors doesn't contradict these.
        if !is_error(finding) || has_code(finding, &[catalogue::NO_READY_ENDPOINTS, catalogue::UNKNOWN_PROVIDER]) {
            return false;
        }
        // We write no status below a Gateway that can't be used. Otherwise a status that only the controller has may be
        // left over from a parent or target that was deleted.
        let is_of_parent = has_code(finding, &[catalogue::CLASS_NOT_ACCEPTED, catalogue::GATEWAY_NOT_USABLE]);
        let statuses = self.statuses(&finding.object, finding.path.as_deref());
        let agrees = |status: &SelectedStatus<'_>| {
            status.errors().next().is_none() && (status.is_current || RawKind::named(&status.object.kind).is_none())
        };
        let mut parts = statuses.iter().flat_map(|status| &status.parts);
        statuses.iter().all(agrees) && parts.any(|part| part.ours_is_error_free.map_or(is_of_parent, |holds| !holds))
    }

    /// The errors of `layer` that only the controller reports: for the object, and as warnings for its policies.
    fn controller_only_errors(&self, layer: LayerName) -> Vec<Finding> {
        let is_comparable = self.ancestors.gateway.is_none() && self.ancestors.settings.is_none();
        let definition = if is_comparable {
            STATUS_DIFFERS
        } else {
            CONTROLLER_REFUSES
        };
        let of_policies = self.policies.iter().filter_map(|(kind, key)| {
            Some((
                SelectedStatus::of(self.reading, &self.context.subject(kind.names().kind, key), &[])?,
                Severity::Warning,
            ))
        });
        let mut found = Vec::new();
        for (status, severity) in self
            .own_status
            .clone()
            .map(|own| (own, Severity::Error))
            .into_iter()
            .chain(of_policies)
        {
            let theirs = status
                .errors()
                .filter(|(part, it)| part.ours_is_error_free == Some(true) && it.layer == layer);
            let finding = |(part, refusal)| Finding {
                severity,
                ..controller_error_finding(definition, &status.object, part, refusal)
            };
            found.extend(theirs.map(finding));
        }
        found
    }

    /// Why the proxies may have an earlier generation under the same names.
    fn why_unprocessed(&self) -> Option<String> {
        let is_served =
            |own: &&SelectedStatus<'_>| !matches!(ExplainKind::parse(&own.object.kind), Some(ExplainKind::Used(_)));
        let own = self
            .own_status
            .iter()
            .filter(is_served)
            .find(|own| !own.is_current)
            .map(|own| own.object.clone());
        let policy = self.policies.iter().find(|id| !self.reading.statuses.contains_key(id));
        let object = own.or_else(|| policy.map(|(kind, key)| self.context.subject(kind.names().kind, key)))?;
        Some(format!(
            "the controller has written no status for the current generation of {object}"
        ))
    }
}

fn is_error(finding: &Finding) -> bool {
    finding.severity == Severity::Error
}

fn first_finding_is(layer: &Layer, definition: catalogue::FindingType) -> bool {
    layer
        .findings
        .first()
        .is_some_and(|finding| has_code(finding, &[definition]))
}

/// The finding for an error in a stored status.
fn controller_error_finding(
    definition: catalogue::FindingType,
    object: &ReportedObject,
    part: &StoredStatus,
    refusal: &ErrorCondition,
) -> Finding {
    let ErrorCondition {
        layer: _,
        condition,
        message,
    } = refusal;
    let only = if definition == STATUS_DIFFERS {
        " that the plugin doesn't find"
    } else {
        ""
    };
    let place = if part.place.is_empty() {
        String::new()
    } else {
        format!(", for {}", part.place)
    };
    let finding = definition.found(
        object.clone(),
        format!("the controller reports an error{only}: {message}"),
    );
    finding
        .fact("status", format!("{condition}{place}"))
        .fix(CONTROLLER_REFUSES.fix)
}

/// The finding in the place of an error that the controller doesn't report.
fn overruled_finding(error: &Finding) -> Finding {
    let cause = format!(
        "the controller reports no error, but the plugin finds one: {}",
        error.cause
    );
    let finding = Finding {
        path: error.path.clone(),
        ..STATUS_DIFFERS.found(error.object.clone(), cause)
    };
    finding
        .fact("local finding", error.code.clone())
        .fix(STATUS_DIFFERS.fix)
}
