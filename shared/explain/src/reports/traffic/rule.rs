//! One route rule as a proxy serves it: its backends, and the object and field behind each of its settings.

use std::sync::Arc;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{RawId, RawKind};
use gateway_ir::destination::DestinationSetting;
use gateway_ir::metadata::ResourceMetadata;
use gateway_ir::route::http::HttpRoute;
use gateway_translate::decision::{ListenerDecision, ParentDecision, ParentOutcome, RouteFragment};
use serde_json::{Value, json};

use crate::reports::facts::requests::{OutcomeGroup, RuleId};
use crate::reports::facts::{ExplainContext, value_at};
use crate::reports::fix::Fix;
use crate::reports::question::ExplainKind;
use crate::reports::report::ReportedObject;
use crate::reports::subjects::effective_policies;

/// A rule at one listener.
#[derive(Clone, Copy)]
pub(crate) struct ServedRule<'f> {
    pub(crate) context: &'f ExplainContext<'f>,
    pub(crate) route: &'f RouteFragment,
    pub(crate) index: usize,
    pub(crate) listener: &'f ListenerDecision,
    pub(crate) ir: &'f HttpRoute,
}

/// A field that an object sets.
#[derive(Clone, Debug)]
pub(crate) struct Setting {
    pub(crate) object: ReportedObject,
    pub(crate) path: String,
    pub(crate) value: Value,
}

impl Setting {
    /// The value as a manifest has it.
    pub(crate) fn text(&self) -> String {
        crate::reports::fix::flow_yaml(&self.value).replace('"', "")
    }
}

/// A backend of a rule.
#[derive(Clone, Debug)]
pub(super) struct RuleBackend<'f> {
    pub(super) setting: &'f DestinationSetting,
    /// The Service, ServiceImport or Backend.
    pub(super) object: ReportedObject,
    pub(super) manifest: Value,
}

impl<'f> RuleBackend<'f> {
    pub(super) fn of(context: &ExplainContext<'_>, setting: &'f DestinationSetting) -> Option<Self> {
        let ResourceMetadata {
            kind, name, namespace, ..
        } = setting.metadata.as_deref()?;
        let key = ObjectKey::new(namespace, name);
        let manifest = context.outcome.resources.get(kind, &key)?.manifest().ok()?;
        Some(Self {
            setting,
            object: context.subject(kind, &key),
            manifest,
        })
    }

    /// The object's key.
    pub(super) fn key(&self) -> ObjectKey {
        self.object.object_key()
    }

    /// The path of the field that decides the addresses and ports of its endpoints.
    pub(super) fn address_path(&self) -> Option<String> {
        if self.object.kind != "Backend" {
            return Some(format!("{}.targetPort", self.port_path()?));
        }
        let is_service = value_at(&self.manifest, "spec.kubernetesService").is_some();
        Some(
            if is_service {
                "spec.kubernetesService"
            } else {
                "spec.endpoints"
            }
            .to_owned(),
        )
    }

    /// The path of the port of a Service or ServiceImport.
    pub(super) fn port_path(&self) -> Option<String> {
        let port = &self.setting.metadata.as_ref()?.section_name;
        let is_it = |it: &Value| it.get("port").is_some_and(|it| it.as_u64() == port.parse().ok());
        Some(format!(
            "spec.ports[{}]",
            value_at(&self.manifest, "spec.ports")?
                .as_array()?
                .iter()
                .position(is_it)?
        ))
    }
}

/// The addresses of a backend's endpoints, as Envoy logs them.
pub(super) fn addresses(setting: &DestinationSetting) -> impl Iterator<Item = String> {
    setting.endpoints.iter().map(|it| match it.host.contains(':') {
        true => format!("[{}]:{}", it.host, it.port),
        false => format!("{}:{}", it.host, it.port),
    })
}

impl<'f> ServedRule<'f> {
    /// The rules of `route` in the fleet `ir_key`, once for each of their Envoy routes.
    pub(crate) fn all(
        context: &'f ExplainContext<'f>,
        route: &'f RouteFragment,
        ir_key: &str,
    ) -> impl Iterator<Item = Self> {
        let parents = route.parents.iter().filter(
            move |parent| matches!(&parent.outcome, ParentOutcome::Ours { ir_key: key, .. } if **key == *ir_key),
        );
        parents.flat_map(move |parent| Self::under(context, route, parent))
    }

    /// The rules of `route` under one of its parents, once for each of their Envoy routes.
    pub(crate) fn under(
        context: &'f ExplainContext<'f>,
        route: &'f RouteFragment,
        parent: &'f ParentDecision,
    ) -> impl Iterator<Item = Self> {
        parent.attachments().flat_map(move |(listener, _, routes)| {
            routes.iter().filter_map(move |ir| {
                Some(Self {
                    context,
                    route,
                    index: RuleId::parse(&ir.name)?.1,
                    listener,
                    ir,
                })
            })
        })
    }

    /// The rule that an Envoy route or cluster is named after, preferably at the Gateway's `listener`.
    pub(crate) fn named(
        context: &'f ExplainContext<'f>,
        ir_key: &str,
        name: &str,
        listener: Option<&str>,
    ) -> Option<Self> {
        let (id, index) = RuleId::parse(name)?;
        let rules = Self::all(context, context.outcome.translation.routes.get(&id)?, ir_key);
        rules.filter(|rule| rule.index == index).min_by_key(|rule| {
            (
                listener.is_some_and(|listener| rule.listener.listener != listener),
                *rule.ir.name != *name,
            )
        })
    }

    /// The Route.
    pub(crate) fn subject(&self) -> ReportedObject {
        self.context.subject(self.route.kind.kind(), &self.route.key)
    }

    /// The path of a field of the rule.
    pub(crate) fn path(&self, field: &str) -> String {
        format!("spec.rules[{}].{field}", self.index)
    }

    /// A field of the rule itself.
    pub(crate) fn field(&self, field: &str) -> Option<Setting> {
        let manifest = self.context.route_manifest(self.route.kind, &self.route.key);
        let path = self.path(field);
        Some(Setting {
            object: self.subject(),
            value: value_at(&manifest, &path)?.clone(),
            path,
        })
    }

    /// The policies of a kind that apply, the most specific first.
    pub(crate) fn policies(&self, kind: RawKind) -> Vec<RawId> {
        if matches!(kind, RawKind::ClientTrafficPolicy | RawKind::BackendTlsPolicy) {
            return effective_policies::ids_of_route(self.context, self.route, kind);
        }
        let applied = self
            .listener
            .policies
            .get(self.index)
            .into_iter()
            .flatten()
            .filter(|it| it.policy.kind == kind);
        applied
            .flat_map(|it| [Some(&it.policy), it.merged_with.as_ref()])
            .flatten()
            .cloned()
            .collect()
    }

    /// The Route, and the policies and backends of the rule, each with its kind.
    pub(super) fn objects(&self) -> Vec<(String, ObjectKey)> {
        use RawKind::{
            BackendTlsPolicy, BackendTrafficPolicy, ClientTrafficPolicy, EnvoyExtensionPolicy, SecurityPolicy,
        };
        let kinds = [
            SecurityPolicy,
            BackendTrafficPolicy,
            EnvoyExtensionPolicy,
            ClientTrafficPolicy,
            BackendTlsPolicy,
        ];
        let policies = kinds
            .into_iter()
            .flat_map(|kind| self.policies(kind))
            .map(|id| (id.kind.names().kind.to_owned(), id.key));
        let backends = self
            .settings()
            .into_iter()
            .filter_map(|(_, setting)| setting.metadata.as_deref());
        let backends = backends.map(|it| (it.kind.to_string(), ObjectKey::new(&it.namespace, &it.name)));
        policies
            .chain(backends)
            .chain([(self.route.kind.kind().to_owned(), self.route.key.clone())])
            .collect()
    }

    /// The policies of `kind` on the backends whose shared clusters the rule uses.
    fn policies_of_backends(&self, kind: RawKind) -> Vec<RawId> {
        let used = self
            .ir
            .destination
            .iter()
            .flat_map(|destination| &destination.backend_cluster_refs);
        let clusters = used.filter_map(|to| self.listener.clusters.iter().find(|cluster| cluster.name == to.name));
        let noted = clusters
            .flat_map(|cluster| &cluster.metadata)
            .flat_map(|metadata| &metadata.policies);
        let of_kind = noted.filter(|policy| policy.kind == kind.names().kind);
        of_kind
            .map(|policy| RawId {
                kind,
                key: ObjectKey::new(&policy.namespace, &policy.name),
            })
            .collect()
    }

    /// The field at `path` of the most specific policy of `kind` that sets it.
    pub(crate) fn setting(&self, kind: RawKind, path: &str) -> Option<Setting> {
        self.policies_of_backends(kind)
            .iter()
            .chain(&self.policies(kind))
            .find_map(|id| {
                let policy = self.context.outcome.resources.raw_objects().with_id(id)?;
                let value = value_at(&policy.spec, path.strip_prefix("spec.")?)?.clone();
                Some(Setting {
                    object: self.context.subject_of(ExplainKind::Raw(kind), &id.key),
                    path: path.to_owned(),
                    value,
                })
            })
    }

    /// The fix that sets a field of the rule's BackendTrafficPolicy, and creates the policy if there is none.
    pub(super) fn set_in_policy(&self, path: &str, value: Value) -> Fix {
        let kind = RawKind::BackendTrafficPolicy;
        let policies = self.policies(kind);
        if let Some(policy) = policies
            .first()
            .and_then(|id| self.context.outcome.resources.raw_objects().with_id(id))
        {
            let object = self.context.subject_of(ExplainKind::Raw(kind), &policy.id.key);
            return Fix::set_within(&object, &policy.manifest(), path, value);
        }
        let mut policy = path.rsplit('.').fold(value, |value, field| json!({field: value}));
        let names = self.route.kind.object_kind().names();
        let key = &self.route.key;
        if let Some(Value::Object(spec)) = policy.get_mut("spec") {
            spec.insert(
                "targetRefs".to_owned(),
                json!([{"group": names.group, "kind": names.kind, "name": &*key.name}]),
            );
        }
        Fix::create(json!({
            "apiVersion": kind.names().api_version(),
            "kind": kind.names().kind,
            "metadata": {"name": &*key.name, "namespace": &*key.namespace},
            "spec": policy.get("spec"),
        }))
    }

    /// The settings of the rule's backends, each with its cluster if it has its own.
    pub(crate) fn settings(&self) -> Vec<(&'f Arc<str>, &'f DestinationSetting)> {
        let Some(destination) = self.ir.destination.as_deref() else {
            return Vec::new();
        };
        let shared = self.listener.clusters.iter();
        let shared = shared.filter(|cluster| {
            destination
                .backend_cluster_refs
                .iter()
                .any(|it| it.name == cluster.name)
        });
        let shared = shared.filter_map(|cluster| Some((&cluster.name, cluster.setting.as_ref()?)));
        destination
            .settings
            .iter()
            .map(|setting| (&setting.name, setting))
            .chain(shared)
            .collect()
    }

    /// The backend that `responses` came from, if it is a single one.
    pub(super) fn backend(&self, responses: &OutcomeGroup) -> Option<RuleBackend<'f>> {
        let all = self.settings();
        let own = all.iter().find(|(cluster, _)| ***cluster == *responses.outcome.cluster);
        let only = |is_it: &dyn Fn(&DestinationSetting, &String) -> bool| {
            let mut found = all
                .iter()
                .filter(|(_, it)| responses.endpoints.iter().any(|address| is_it(it, address)));
            found.next().filter(|_| found.next().is_none())
        };
        let by_address = || only(&|setting, address| addresses(setting).any(|it| it == *address));
        // Envoy logs the address that a name resolved to.
        let by_port = || {
            only(&|setting, address| {
                setting
                    .endpoints
                    .iter()
                    .any(|it| address.ends_with(&format!(":{}", it.port)))
            })
        };
        let (_, setting) = own
            .or_else(|| all.first().filter(|_| all.len() == 1))
            .or_else(by_address)
            .or_else(by_port)?;
        RuleBackend::of(self.context, setting)
    }
}
