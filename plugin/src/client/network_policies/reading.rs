//! Reads the objects that NetworkPolicies are judged with. The number of requests doesn't grow with that of the Routes.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::names::FLEET_COMPONENT;
use gateway_findings::query::ExplainKind;
use gateway_plugin_input::exit::{Exit, Failure};
use kube::api::{ApiResource, GroupVersionKind, ListParams};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;

use super::objects::{
    BackendReference, ByNamespace, ClusterObject, NetworkObjects, PolicySpec, PolicyType, SubjectId, parent_id,
};
use super::rules::rules_for;
use crate::cluster::Cluster;
use crate::cluster_objects::concurrently;
use crate::installation::live;

/// Up to this many objects or namespaces are read one by one. For more, one list is cheaper.
const FEW: usize = 4;

/// The number of objects in one page of a list.
const PAGE: u32 = 500;

/// What is listed.
#[derive(Clone, Copy)]
enum Listed {
    Policies,
    RunningPods,
    ProxyPods,
    ProxyServices,
    Kind(ObjectKind),
}

/// The objects that decide about the traffic of `subjects`, and the first reason why some are missing. It takes one
/// request if the cluster has no NetworkPolicy.
pub(super) async fn read_objects(
    cluster: &Cluster,
    control_plane: &str,
    subjects: &BTreeSet<SubjectId>,
) -> (NetworkObjects, Option<String>) {
    let mut reader = NetworkReader {
        cluster,
        objects: NetworkObjects {
            control_plane: control_plane.to_owned(),
            ..NetworkObjects::default()
        },
        unread: None,
    };
    reader.read_all(subjects).await;
    (reader.objects, reader.unread)
}

struct NetworkReader<'c> {
    cluster: &'c Cluster,
    objects: NetworkObjects,
    unread: Option<String>,
}

impl NetworkReader<'_> {
    async fn read_all(&mut self, subjects: &BTreeSet<SubjectId>) {
        let all_policies = match list::<PolicySpec>(self.cluster, Listed::Policies, "").await {
            Ok(policies) if policies.is_empty() => return,
            Ok(policies) => Some(policies),
            Err(failure) if failure.is_forbidden() => None,
            Err(failure) => return self.note(&failure),
        };
        self.read_routes_and_parents(subjects).await;

        let proxy_namespaces = self.proxy_namespaces(subjects);
        let mut namespaces = proxy_namespaces.clone();
        for (reference, namespace) in self.backend_references() {
            namespaces.insert(reference.key(namespace).namespace.to_string());
        }
        self.objects.policies = match all_policies {
            Some(policies) => by_namespace(policies, &namespaces),
            None => {
                // Unread policies say more than an unread Gateway.
                let earlier = self.unread.take();
                let policies = self.each_namespace(Listed::Policies, &namespaces).await;
                self.unread = self.unread.take().or(earlier);
                policies
            }
        };
        if self.objects.policies.values().all(Vec::is_empty) {
            return;
        }

        self.objects.proxy_pods = self.in_namespaces(Listed::ProxyPods, &proxy_namespaces).await;
        self.objects.proxy_services = self.in_namespaces(Listed::ProxyServices, &proxy_namespaces).await;
        self.read_backends().await;

        let keys = namespaces.iter().map(|name| ObjectKey::cluster(name)).collect();
        for (key, namespace) in self.named::<IgnoredAny>(ObjectKind::Namespace, keys).await {
            self.objects
                .namespaces
                .insert(key.name.to_string(), namespace.metadata.labels);
        }
    }

    async fn read_routes_and_parents(&mut self, subjects: &BTreeSet<SubjectId>) {
        let mut wanted = subjects.clone();
        for kind in ExplainKind::all().filter(|kind| kind.route().is_some()) {
            for (key, route) in self.named(kind.row(), keys_of(kind, subjects)).await {
                self.objects.routes.insert((kind, key), route);
            }
        }
        for route in self.objects.routes.values() {
            let references = route.spec.parent_refs.iter();
            wanted.extend(references.filter_map(|reference| parent_id(reference, &route.metadata.namespace)));
        }

        // ListenerSets name further Gateways.
        for kind in [ExplainKind::ListenerSet, ExplainKind::Gateway] {
            for (key, parent) in self.named(kind.row(), keys_of(kind, &wanted)).await {
                let id = (kind, key);
                self.objects.parents.insert(id.clone(), parent);
                if let Some(gateway) = self.objects.gateway_of(&id) {
                    wanted.insert((ExplainKind::Gateway, gateway));
                }
            }
        }
    }

    /// The namespaces in which the proxies may run: that of the control plane, and those of the Gateways.
    fn proxy_namespaces(&self, subjects: &BTreeSet<SubjectId>) -> BTreeSet<String> {
        let mut parents: BTreeSet<SubjectId> = subjects.clone();
        for route in self.objects.routes.values() {
            let references = route.spec.parent_refs.iter();
            parents.extend(references.filter_map(|reference| parent_id(reference, &route.metadata.namespace)));
        }
        let mut namespaces = BTreeSet::from([self.objects.control_plane.clone()]);
        for gateway in parents.iter().filter_map(|parent| self.objects.gateway_of(parent)) {
            namespaces.insert(gateway.namespace.to_string());
        }
        namespaces
    }

    /// The backends of all Routes, each with the namespace of its Route.
    fn backend_references(&self) -> Vec<(&BackendReference, &str)> {
        let mut references = Vec::new();
        for route in self.objects.routes.values() {
            for reference in route.spec.rules.iter().flat_map(|rule| &rule.backend_refs) {
                references.push((reference, route.metadata.namespace.as_str()));
            }
        }
        references
    }

    /// Reads the Backends, Services and pods that a policy may apply to.
    async fn read_backends(&mut self) {
        let mut backends = BTreeSet::new();
        for (reference, namespace) in self.backend_references() {
            if reference.kind() == "Backend" {
                backends.insert(reference.key(namespace));
            }
        }
        self.objects.backends = self.named(ObjectKind::Backend, backends).await;

        let restricts_egress = self.may_restrict_egress();
        let mut services = BTreeSet::new();
        for (reference, namespace) in self.backend_references() {
            if let Some((service, _)) = self.objects.service_of(reference, namespace) {
                let policies = self.objects.policies.get(&*service.namespace);
                if restricts_egress || policies.is_some_and(|policies| !policies.is_empty()) {
                    services.insert(service);
                }
            }
        }
        let namespaces = services.iter().map(|service| service.namespace.to_string()).collect();
        self.objects.services = self.named(ObjectKind::Service, services).await;
        self.objects.pods = self.in_namespaces(Listed::RunningPods, &namespaces).await;
    }

    /// Whether a namespace that may have proxies has a policy for egress.
    fn may_restrict_egress(&self) -> bool {
        for (namespace, policies) in &self.objects.policies {
            let may_have_proxies = match self.objects.proxy_pods.get(namespace) {
                Some(pods) => !pods.is_empty(),
                None => *namespace == self.objects.control_plane,
            };
            if may_have_proxies
                && policies
                    .iter()
                    .any(|policy| rules_for(&policy.spec, PolicyType::Egress).is_some())
            {
                return true;
            }
        }
        false
    }

    /// The objects of `kind` with these `keys` that exist and can be read.
    async fn named<S: DeserializeOwned>(
        &mut self,
        kind: ObjectKind,
        keys: BTreeSet<ObjectKey>,
    ) -> BTreeMap<ObjectKey, ClusterObject<S>> {
        let mut found = BTreeMap::new();
        if keys.len() > FEW {
            let namespaces = keys.iter().map(|key| key.namespace.to_string()).collect();
            let listed = self.in_namespaces::<S>(Listed::Kind(kind), &namespaces).await;
            for object in listed.into_values().flatten() {
                let key = object.metadata.key();
                if keys.contains(&key) {
                    found.insert(key, object);
                }
            }
            return found;
        }

        let cluster = self.cluster;
        let keys = Vec::from_iter(keys);
        for (key, result) in concurrently(&keys, |key| live::object(cluster, kind, key)).await {
            match result.and_then(|manifest| manifest.map(parse::<S>).transpose()) {
                Ok(Some(object)) => {
                    found.insert(key.clone(), object);
                }
                Ok(None) => {}
                Err(failure) => self.note(&failure),
            }
        }
        found
    }

    /// The objects in those `namespaces` that can be read.
    async fn in_namespaces<S: DeserializeOwned>(
        &mut self,
        listed: Listed,
        namespaces: &BTreeSet<String>,
    ) -> ByNamespace<S> {
        if namespaces.len() > FEW {
            match list(self.cluster, listed, "").await {
                Ok(objects) => return by_namespace(objects, namespaces),
                Err(failure) if failure.is_forbidden() => {}
                Err(failure) => {
                    self.note(&failure);
                    return ByNamespace::new();
                }
            }
        }
        self.each_namespace(listed, namespaces).await
    }

    /// Like [`Self::in_namespaces`], with a request for each.
    async fn each_namespace<S: DeserializeOwned>(
        &mut self,
        listed: Listed,
        namespaces: &BTreeSet<String>,
    ) -> ByNamespace<S> {
        let cluster = self.cluster;
        let namespaces: Vec<String> = namespaces.iter().cloned().collect();
        let mut found = ByNamespace::new();
        for (namespace, result) in concurrently(&namespaces, |namespace| list::<S>(cluster, listed, namespace)).await {
            match result {
                Ok(objects) => {
                    found.insert(namespace.clone(), objects);
                }
                Err(failure) => self.note(&failure),
            }
        }
        found
    }

    fn note(&mut self, failure: &Failure) {
        if self.unread.is_none() {
            self.unread = Some(failure.short_reason());
        }
    }
}

fn keys_of(kind: ExplainKind, subjects: &BTreeSet<SubjectId>) -> BTreeSet<ObjectKey> {
    let of_kind = subjects.iter().filter(|(other, _)| *other == kind);
    of_kind.map(|(_, key)| key.clone()).collect()
}

/// Sorts those `objects` that are in `namespaces`.
fn by_namespace<S>(objects: Vec<ClusterObject<S>>, namespaces: &BTreeSet<String>) -> ByNamespace<S> {
    let mut sorted: ByNamespace<S> = namespaces.iter().map(|name| (name.clone(), Vec::new())).collect();
    for object in objects {
        if let Some(neighbors) = sorted.get_mut(&object.metadata.namespace) {
            neighbors.push(object);
        }
    }
    sorted
}

/// The objects in `namespace` or, if that is empty, in the whole cluster.
async fn list<S: DeserializeOwned>(
    cluster: &Cluster,
    listed: Listed,
    namespace: &str,
) -> Result<Vec<ClusterObject<S>>, Failure> {
    let of_proxies = format!("{}={}", FLEET_COMPONENT.0, FLEET_COMPONENT.1);
    let all = ListParams::default().limit(PAGE);
    let (group, kind, plural, mut params) = match listed {
        Listed::Policies => ("networking.k8s.io", "NetworkPolicy", "networkpolicies", all),
        Listed::RunningPods => ("", "Pod", "pods", all.fields("status.phase=Running")),
        Listed::ProxyPods => (
            "",
            "Pod",
            "pods",
            all.fields("status.phase=Running").labels(&of_proxies),
        ),
        Listed::ProxyServices => ("", "Service", "services", all.labels(&of_proxies)),
        Listed::Kind(kind) => {
            let manifests = live::objects(cluster, kind, namespace).await?;
            return manifests.into_iter().map(parse).collect();
        }
    };
    let resource = ApiResource::from_gvk_with_plural(&GroupVersionKind::gvk(group, "v1", kind), plural);
    let api = cluster.objects(&resource, namespace);
    let what = if namespace.is_empty() {
        format!("list {plural}")
    } else {
        format!("list {plural} in namespace {namespace}")
    };

    let mut objects = Vec::new();
    loop {
        let page = cluster.request(&what, api.list(&params)).await?;
        for object in &page.items {
            objects.push(parse(
                serde_json::to_value(object).map_err(|error| unparsable(&error))?,
            )?);
        }
        match page.metadata.continue_ {
            Some(token) if !token.is_empty() => params = params.continue_token(&token),
            _ => return Ok(objects),
        }
    }
}

fn parse<S: DeserializeOwned>(manifest: Value) -> Result<ClusterObject<S>, Failure> {
    serde_json::from_value(manifest).map_err(|error| unparsable(&error))
}

fn unparsable(error: &serde_json::Error) -> Failure {
    Failure::new(
        Exit::Undetermined,
        format!("the plugin can't parse an object of the cluster: {error}"),
    )
}
