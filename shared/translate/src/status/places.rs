//! Finds the ancestors of a policy: the Gateways and classes of ours that it affects.

use gateway_api::config::Config;
use gateway_api::gateway_api::gateway_class::GatewayClass;
use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::metadata::{Object, ObjectKey, ObjectMeta};
use gateway_api::raw_object::{PolicyTarget, RawKind, RawObject, TargetKind};
use gateway_resources::Resources;

use crate::decision::{ParentDecision, ParentOutcome, RouteKind};
use crate::engine::assembly::RouteId;
use crate::engine::view::{Attachments, TrackedResources};
use crate::parent::Parent;
use crate::policies::attachment::attached::{TargetObject, attached};
use crate::policies::attachment::decision::ancestor;
use crate::status::policies::decisions;
use crate::translate::Translation;

/// The inputs that ancestors are derived from.
#[derive(Clone, Copy, Debug)]
pub struct PolicyAncestors<'a> {
    /// The objects.
    pub resources: &'a Resources,
    /// The decisions.
    pub translation: &'a Translation,
}

impl PolicyAncestors<'_> {
    /// The Gateways, ListenerSets and classes of ours that a policy affects.
    pub fn of(&self, policy: &RawObject) -> Vec<ParentReference> {
        let own = &policy.id.key.namespace;
        let mut found: Vec<ParentReference> = Vec::new();
        for target in &policy.targets {
            match target {
                PolicyTarget::Named { kind, name, section } => {
                    let key = ObjectKey {
                        namespace: own.clone(),
                        name: name.clone(),
                    };
                    self.add_ancestors(*kind, &key, section.as_deref(), &mut found);
                }
                PolicyTarget::Selected { kind, .. } => {
                    for key in self.selected(policy, *kind) {
                        self.add_ancestors(*kind, &key, None, &mut found);
                    }
                }
            }
        }
        let of_backends = decisions(self.translation, policy)
            .filter(|it| policy.id.kind == RawKind::BackendTlsPolicy || it.is_about_backend && !it.is_partial);
        found.extend(of_backends.map(|decision| decision.ancestor.clone()));
        let mut each = Vec::with_capacity(found.len());
        for reference in found {
            if !each.contains(&reference) {
                each.push(reference);
            }
        }
        each
    }

    /// Adds the ancestors of one target.
    fn add_ancestors(
        &self,
        kind: TargetKind,
        key: &ObjectKey,
        section: Option<&str>,
        found: &mut Vec<ParentReference>,
    ) {
        let route = match kind {
            TargetKind::Gateway => {
                let gateway = self.translation.gateway(key);
                found.extend(gateway.map(|gateway| gateway.parent().ancestor(section)));
                return;
            }
            TargetKind::ListenerSet => {
                let gateway = self.resources.listener_sets().get(key).and_then(|set| set.gateway());
                let gateway = gateway.and_then(|gateway| self.translation.gateway(&gateway));
                found.extend(gateway.map(|_| Parent::listener_set(key.clone()).ancestor(section)));
                return;
            }
            TargetKind::GatewayClass => {
                let class = self.translation.classes.get(&key.name);
                found.extend(class.map(|class| ancestor(GatewayClass::KIND, &ObjectKey::cluster(&class.name), None)));
                return;
            }
            TargetKind::HttpRoute => RouteKind::Http,
            TargetKind::TlsRoute => RouteKind::Tls,
            TargetKind::TcpRoute => RouteKind::Tcp,
            TargetKind::UdpRoute => RouteKind::Udp,
            TargetKind::GrpcRoute => RouteKind::Grpc,
            TargetKind::Service | TargetKind::ServiceImport | TargetKind::Backend => return,
        };
        let fragment = self.translation.routes.get(&RouteId {
            kind: route,
            key: key.clone(),
        });
        found.extend(
            fragment
                .into_iter()
                .flat_map(|fragment| &fragment.parents)
                .filter_map(parent_of),
        );
    }

    /// The objects of `kind` that a policy selects by their labels.
    pub fn selected(&self, policy: &RawObject, kind: TargetKind) -> Vec<ObjectKey> {
        // Selection depends on neither attachments nor configuration.
        let attachments = Attachments::default();
        let config = Config::default();
        let view = TrackedResources::new(self.resources, &attachments, &config);
        let resources = self.resources;
        let is_selected = |metadata: &ObjectMeta, key: &ObjectKey| {
            let found = attached(
                &view,
                TargetObject {
                    kind,
                    key,
                    labels: &metadata.labels,
                },
            );
            found.iter().any(|it| it.policy.id == policy.id)
        };
        macro_rules! among {
            ($table:ident) => {
                resources
                    .$table()
                    .iter()
                    .map(|it| (it.key(), it))
                    .filter(|(key, it)| is_selected(&it.metadata, key))
                    .map(|(key, _)| key)
                    .collect()
            };
        }
        match kind {
            TargetKind::Gateway => among!(gateways),
            TargetKind::GatewayClass if policy.id.kind == RawKind::Extension => among!(gateway_classes),
            TargetKind::ListenerSet => among!(listener_sets),
            TargetKind::HttpRoute => among!(http_routes),
            TargetKind::GrpcRoute => among!(grpc_routes),
            TargetKind::TlsRoute => among!(tls_routes),
            TargetKind::TcpRoute => among!(tcp_routes),
            TargetKind::UdpRoute => among!(udp_routes),
            _ => Vec::new(),
        }
    }
}

/// The Gateway or ListenerSet of ours that a parentRef of a route names.
fn parent_of(reference: &ParentDecision) -> Option<ParentReference> {
    match &reference.outcome {
        ParentOutcome::Ours { parent, .. } => Some(parent.ancestor(reference.parent.section_name.as_deref())),
        _ => None,
    }
}
