//! The backendRefs of a rule as its destination, each with its name, weight and filters.

use std::sync::Arc;

use gateway_api::diagnostic::FieldPath;
use gateway_api::gateway_api::http_route::HttpBackendRef;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_ir::destination::{BackendWeights, DestinationSetting};
use gateway_ir::route::extension_ref::UnstructuredRef;

use crate::backends::{self, BackendTarget};
use crate::decision::{FaultCondition, RouteFault, RouteKind};
use crate::routes::filters::{Filters, backend_priority, grpc_json_transcoder, of_backend as filters};
use crate::routes::reason;
use crate::routes::rules::shared_clusters;
use crate::routes::scope::RouteScope;

/// A translated backendRef.
#[derive(Clone, Debug, PartialEq)]
pub struct Destination {
    /// The setting; name, weight and priority alone where there is a fault.
    pub setting: DestinationSetting,
    /// Why the reference can't be used. The path is relative to the reference.
    pub fault: Option<RouteFault>,
}

/// The setting `name` for a backendRef. With weight 0 it has only a name and a weight.
pub fn destination(scope: &RouteScope<'_, '_>, target: &BackendTarget<'_>, name: Arc<str>) -> Destination {
    let weight = target.weight.map_or(1, |weight| u32::try_from(weight).unwrap_or(0));
    let bare = DestinationSetting {
        name,
        weight: Some(weight),
        ..DestinationSetting::default()
    };
    match resolve_with_filters(scope, target) {
        Ok(Some(setting)) => Destination {
            setting: DestinationSetting {
                name: bare.name,
                weight: bare.weight,
                ..setting
            },
            fault: None,
        },
        Ok(None) => Destination {
            setting: bare,
            fault: None,
        },
        Err(fault) => {
            let priority = backend_priority::without_endpoints(scope, target);
            Destination {
                setting: DestinationSetting { priority, ..bare },
                fault: Some(fault),
            }
        }
    }
}

fn resolve_with_filters(
    scope: &RouteScope<'_, '_>,
    target: &BackendTarget<'_>,
) -> Result<Option<DestinationSetting>, RouteFault> {
    filters::check_kinds(target.filters)?;
    let Some(setting) = backends::resolve(scope.view, &scope.referrer(), target)? else {
        return Ok(None);
    };
    let filters = filters::filters(scope, target.filters)?;
    let priority =
        backend_priority::of_filters(scope.view, &scope.route.namespace, target.filters).or(setting.priority);
    Ok(Some(DestinationSetting {
        filters: filters.map(Box::new),
        priority,
        ..setting
    }))
}

/// The backends of a rule that have a non-zero weight.
pub(super) struct Backends {
    pub(super) settings: Vec<DestinationSetting>,
    /// For each setting the cluster it can share.
    pub(super) clusters: Vec<Option<Arc<str>>>,
    /// `namespace/name` of each backendRef; empty for one with weight 0.
    pub(super) names: Vec<String>,
    weights: BackendWeights,
    /// Whether a reference is broken, and whether one has no endpoints.
    broken: bool,
    without_endpoints: bool,
    /// The best priority of a broken reference that has an ExternalAuth filter.
    unauthorized_priority: Option<u32>,
    /// How many references there are, those with weight 0 included.
    refs: usize,
    /// The index of the first reference to a dynamic resolver that takes traffic.
    resolver: Option<usize>,
    /// The custom backends, whose clusters an extension server builds.
    pub(super) extension_refs: Vec<UnstructuredRef>,
}

/// What a rule does with its requests.
pub(super) enum RuleAction {
    Forward,
    DirectResponse(u32),
}

pub(super) fn backends(
    scope: &RouteScope<'_, '_>,
    rule: &str,
    refs: &[HttpBackendRef],
    filters: &Filters,
    faults: &mut Vec<RouteFault>,
) -> Backends {
    let mut backends = Backends {
        settings: Vec::with_capacity(refs.len()),
        clusters: Vec::with_capacity(refs.len()),
        names: vec![String::new(); refs.len()],
        weights: BackendWeights::default(),
        broken: false,
        without_endpoints: false,
        unauthorized_priority: None,
        refs: refs.len(),
        resolver: None,
        extension_refs: Vec::new(),
    };
    let wants_names = scope.envoy_proxy().is_some_and(|proxy| proxy.telemetry.is_some());
    let mut broken = Vec::new();
    for (index, reference) in refs.iter().enumerate() {
        let target = BackendTarget::from(reference);
        let Destination { mut setting, mut fault } =
            destination(scope, &target, format!("{rule}/backend/{index}").into());
        if filters.grpc_json_transcoder.is_some()
            && let Err(protocol_fault) =
                grpc_json_transcoder::use_grpc(&mut setting).and_then(|()| filters::check_transcoded(&setting))
        {
            let DestinationSetting {
                name, weight, priority, ..
            } = setting;
            setting = DestinationSetting {
                name,
                weight,
                priority,
                ..DestinationSetting::default()
            };
            fault = Some(protocol_fault);
        }
        if let Some(fault) = fault {
            if fault.condition == FaultCondition::BackendsAvailable {
                backends.without_endpoints = true;
            } else {
                backends.broken = true;
                broken.push(Arc::clone(&setting.name));
                if setting.weight != Some(0) && reference.filters.iter().any(|it| it.external_auth.is_some()) {
                    let own = setting.priority.unwrap_or(0);
                    backends.unauthorized_priority =
                        Some(backends.unauthorized_priority.map_or(own, |other| other.min(own)));
                }
                // gRPC clients get `UNAVAILABLE` for an invalid backend, as they do for one without endpoints.
                setting.invalid = scope.kind != RouteKind::Grpc;
            }
            faults.push(fault.within_item("backendRefs", index));
        }
        if setting.weight == Some(0) {
            continue;
        }
        if setting.is_dynamic_resolver {
            backends.resolver.get_or_insert(index);
        }
        if setting.is_custom_backend {
            let namespace = target.namespace.unwrap_or(&scope.route.namespace);
            let group = target.group.unwrap_or_default();
            let kind = target.kind.unwrap_or_default();
            let found = scope
                .view
                .extension_object(group, kind, &ObjectKey::new(namespace, target.name));
            backends.extension_refs.extend(found.map(Into::into));
        }
        if wants_names && let Some(name) = backends.names.get_mut(index) {
            *name = format!("{}/{}", target.namespace.unwrap_or(&scope.route.namespace), target.name);
        }
        backends.clusters.push(shared_clusters::name(scope, &target, &setting));
        backends.weights.add(&setting, setting.weight);
        backends.settings.push(setting);
    }
    backends.fail_over(&broken);
    backends
}

impl Backends {
    /// If the rule uses priorities, leaves out the unusable backends, whose share would otherwise get an error. One of
    /// the `broken` references keeps its share if it has the priority that gets the requests.
    fn fail_over(&mut self, broken: &[Arc<str>]) {
        let priority = |it: &DestinationSetting| it.priority.unwrap_or(0);
        let is_usable =
            |it: &DestinationSetting| !it.endpoints.is_empty() || it.is_custom_backend || it.is_dynamic_resolver;
        if !(self.without_endpoints || self.broken) || self.settings.iter().all(|it| priority(it) == 0) {
            return;
        }
        let active = self.settings.iter().filter(|it| is_usable(it)).map(priority).min();
        let has_share =
            |it: &DestinationSetting| is_usable(it) || (broken.contains(&it.name) && Some(priority(it)) == active);
        let all = std::mem::take(&mut self.settings)
            .into_iter()
            .zip(std::mem::take(&mut self.clusters));
        (self.settings, self.clusters) = all.filter(|(it, _)| has_share(it)).unzip();
    }

    /// Forwards requests if a usable backend has a non-zero weight. Otherwise responds with 503 if backends only lack
    /// endpoints, and with 500 in all other cases.
    pub(super) fn action(&self, filters: &Filters, faults: &mut Vec<RouteFault>) -> RuleAction {
        // A standby may lack the ExternalAuth filter of the broken backend that it would replace.
        let is_standby = |it: &DestinationSetting| {
            self.unauthorized_priority
                .is_some_and(|own| it.priority.unwrap_or(0) > own)
        };
        if !self.settings.is_empty() && self.settings.iter().all(is_standby) {
            return RuleAction::DirectResponse(500);
        }
        if self.weights.valid == 0 {
            return RuleAction::DirectResponse(if self.without_endpoints && !self.broken {
                503
            } else {
                500
            });
        }
        let Some(resolver) = self.resolver else {
            return RuleAction::Forward;
        };
        let host_from_path = filters
            .url_rewrite
            .as_ref()
            .and_then(|rewrite| rewrite.host.as_ref())
            .is_some_and(|host| host.path_regex.is_some());
        let fault = if host_from_path {
            // The host would come from the path, where nothing blocks loopback addresses.
            let message =
                "a dynamic resolver can't take its host from the path: remove the hostname rewrite of type PathRegex";
            RouteFault::reference(FieldPath::field("filters"), reason::UNSUPPORTED_VALUE, message)
        } else if self.refs > 1 {
            let message = "a dynamic resolver must be the only backend of a rule: move it to a separate rule";
            RouteFault::reference(FieldPath::root(), reason::INVALID_BACKEND_REF, message)
                .within_item("backendRefs", resolver)
        } else {
            return RuleAction::Forward;
        };
        faults.push(fault);
        RuleAction::DirectResponse(500)
    }
}

/// The stat name of rule `rule`, if the EnvoyProxy has a pattern for it (`telemetry.metrics.clusterStatName`).
/// `backends` are `namespace/name`.
pub(super) fn stat_name(
    scope: &RouteScope<'_, '_>,
    rule: usize,
    rule_name: Option<&str>,
    backends: &[String],
) -> Option<String> {
    let metrics = scope.envoy_proxy()?.telemetry.as_ref()?.metrics.as_ref()?;
    let pattern = metrics
        .cluster_stat_name
        .as_deref()
        .filter(|pattern| !pattern.is_empty())?;
    Some(
        pattern
            .replace("%ROUTE_NAME%", &scope.route.name)
            .replace("%ROUTE_NAMESPACE%", &scope.route.namespace)
            .replace("%ROUTE_KIND%", &scope.kind.kind().to_lowercase())
            .replace("%ROUTE_RULE_NAME%", rule_name.unwrap_or("-"))
            .replace("%ROUTE_RULE_NUMBER%", &rule.to_string())
            .replace("%BACKEND_REFS%", &backends.join("|")),
    )
}
