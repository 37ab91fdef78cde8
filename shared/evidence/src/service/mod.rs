//! The Service in front of a fleet, read from the cluster's objects: its ports, endpoints, load balancer and Events.

mod annotations;

use std::collections::BTreeSet;
use std::fmt;

use gateway_api::kubernetes::endpoint_slice::SERVICE_NAME_LABEL;
use gateway_api::kubernetes::metadata::{ObjectKey, Timestamp};
use gateway_documents::pointer::{items_at, string_at};
use serde_json::Value;

/// The containers of a proxy pod that aren't the user's.
const OWN_CONTAINERS: [&str; 2] = ["envoy", "shutdown-manager"];

/// A controller repeats its Warning at each retry, and the usual backoff ends below this many seconds.
const EVENT_LIFETIME: i64 = 20 * 60;

/// The sources of Events about endpoints. They warn about conflicts that their next attempt resolves.
const ENDPOINT_CONTROLLERS: [&str; 2] = ["endpoint-controller", "endpoint-slice-controller"];

/// The reasons of Warnings that report no failure. MetalLB still obeys an annotation that it calls deprecated.
const ADVICE_REASONS: [&str; 1] = ["deprecatedAnnotation"];

/// The reasons of the Normal Events that end a whole sync: those of Kubernetes' service controller, AWS, GKE and MetalLB.
/// Their other Normal Events announce an attempt, or a change of the Service or the nodes.
const SUCCESS_REASONS: [&str; 6] = [
    "EnsuredLoadBalancer",
    "DeletedLoadBalancer",
    "SuccessfullyReconciled",
    "SyncLoadBalancerSuccessful",
    "IPAllocated",
    "nodeAssigned",
];

/// For more Services than this, all EndpointSlices of their namespace are listed.
const MAX_NAMES_IN_SELECTOR: usize = 50;

/// Whether a fleet has a Service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServiceState {
    /// It has none.
    Absent,
    /// Its only Service is being deleted.
    Deleting(ObjectKey),
    /// It has this one.
    Present(Box<ProxyService>),
}

/// The Service of a fleet, as it is in the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProxyService {
    /// Its namespace and name.
    pub key: ObjectKey,
    /// Its ports.
    pub ports: Vec<ProxyServicePort>,
    /// Whether it lists a ready endpoint.
    pub has_ready_endpoint: bool,
    /// Its ready endpoints that are no proxy pods.
    pub foreign_endpoints: Vec<ForeignEndpoint>,
    /// The only client addresses that its load balancer admits; empty for all.
    pub source_ranges: Vec<String>,
    /// The annotation with which its load balancer sends a PROXY protocol header at every TCP port.
    pub proxy_header_annotation: Option<&'static str>,
    /// Whether it sends traffic only to the pods' IPv6 addresses.
    pub is_ipv6_only: bool,
    /// Whether it has the type LoadBalancer, and its status has no ingress.
    pub awaits_load_balancer: bool,
    /// Its latest Warning Event that no success has followed, or why the Events are unknown.
    pub warning: Result<Option<ServiceWarning>, String>,
}

/// A ready endpoint of a [`ProxyService`] that is no proxy pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForeignEndpoint {
    /// Its address.
    pub address: String,
    /// The name of its EndpointSlice.
    pub slice: String,
}

/// One port of a [`ProxyService`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProxyServicePort {
    /// The port that clients connect to.
    pub port: i64,
    /// Its protocol, as Kubernetes names it.
    pub protocol: String,
    /// The port of the nodes that clients connect to instead, if the Service has the type NodePort.
    pub node_port: Option<i64>,
    /// An annotation about TLS or the PROXY protocol at this port. Read it with [`Self::tls_termination`] and
    /// [`ProxyService::proxy_header_at`].
    pub tls_annotation: Option<&'static str>,
    /// Where it leads.
    pub target: PortTarget,
    /// The error that the load balancer reports for it.
    pub error: Option<String>,
}

/// The port of the pods that a Service port leads to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PortTarget {
    /// This port.
    Number(i64),
    /// A port of a container that the user has added, which may forward to Envoy.
    Sidecar(i64),
    /// A name that no container of the pods declares.
    Undeclared(String),
    /// A name, while there is no pod to look it up in.
    Unresolved(String),
}

/// A Warning Event of a Service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceWarning {
    /// Its reason.
    pub reason: String,
    /// Its message.
    pub message: String,
}

impl fmt::Display for ServiceWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.reason, self.message)
    }
}

/// The objects that a [`ServiceState`] is read from.
#[derive(Clone, Copy, Debug)]
pub struct ServiceObjects<'o> {
    /// The Services with the fleet's labels. There are two while one replaces the other.
    pub services: &'o [Value],
    /// The EndpointSlices that [`slice_selector`] selects for them.
    pub slices: &'o [Value],
    /// The pods with the fleet's labels.
    pub pods: &'o [Value],
    /// The Events of Services in the namespace, or why they are unknown.
    pub events: Result<&'o [Value], &'o str>,
    /// The current time, in seconds since 1970.
    pub now: i64,
}

impl ServiceState {
    /// The state of the newest Service that isn't being deleted.
    pub fn read(objects: &ServiceObjects<'_>) -> Self {
        let is_deleting = |service: &Value| service.pointer("/metadata/deletionTimestamp").is_some();
        let rank = |service: &&Value| (!is_deleting(service), time_at(service, "/metadata/creationTimestamp"));
        match objects.services.iter().max_by_key(rank) {
            None => Self::Absent,
            Some(service) if is_deleting(service) => Self::Deleting(key_of(service)),
            Some(service) => Self::Present(Box::new(ProxyService::read(service, objects))),
        }
    }
}

/// What an annotation, by its name, has the load balancer do at one port.
enum PortAnnotation {
    /// Terminate TLS, and forward plaintext. It hides a `ProxyHeader` of the same port.
    TlsTermination(&'static str),
    /// Send a PROXY protocol header, which it doesn't do at every port.
    ProxyHeader(&'static str),
}

impl ProxyServicePort {
    fn annotation(&self) -> Option<PortAnnotation> {
        Some(match self.tls_annotation? {
            name @ annotations::AWS_CERTIFICATE => PortAnnotation::TlsTermination(name),
            name => PortAnnotation::ProxyHeader(name),
        })
    }

    /// The annotation with which the load balancer terminates TLS at this port, and forwards plaintext.
    pub fn tls_termination(&self) -> Option<&'static str> {
        match self.annotation()? {
            PortAnnotation::TlsTermination(name) => Some(name),
            PortAnnotation::ProxyHeader(_) => None,
        }
    }
}

impl ProxyService {
    /// The annotation with which the load balancer sends a PROXY protocol header at `port`.
    pub fn proxy_header_at(&self, port: &ProxyServicePort) -> Option<&'static str> {
        match port.annotation() {
            Some(PortAnnotation::ProxyHeader(name)) => self.proxy_header_annotation.or(Some(name)),
            Some(PortAnnotation::TlsTermination(_)) | None => self.proxy_header_annotation,
        }
    }

    fn read(service: &Value, objects: &ServiceObjects<'_>) -> Self {
        let ServiceObjects {
            services: _,
            slices,
            pods,
            events,
            now,
        } = *objects;
        let key = key_of(service);
        let ingress = items_at(service, "/status/loadBalancer/ingress");

        let is_node_port = string_at(service, "/spec/type") == "NodePort";
        let own_slices: Vec<&Value> = slices.iter().filter(|slice| service_of(slice) == &*key.name).collect();
        let mut endpoints = own_slices.iter().flat_map(|slice| items_at(slice, "/endpoints"));
        let proxy_header_annotation = proxy_header_at_all_ports(service);

        let mut ports = Vec::new();
        for port in items_at(service, "/spec/ports") {
            if let Some(number) = port.get("port").and_then(Value::as_i64) {
                let protocol = protocol_of(port);
                let termination = annotations::tls_termination(service, string_at(port, "/name"), number);
                let own_header = match proxy_header_annotation {
                    Some(_) => None,
                    None => annotations::proxy_header(service, number),
                };
                ports.push(ProxyServicePort {
                    port: number,
                    protocol: protocol.to_owned(),
                    node_port: if is_node_port {
                        port.get("nodePort").and_then(Value::as_i64)
                    } else {
                        None
                    },
                    tls_annotation: termination.or(own_header),
                    target: target_of(port, number, pods),
                    error: load_balancer_error(ingress, number, protocol),
                });
            }
        }

        Self {
            ports,
            has_ready_endpoint: endpoints.any(is_ready),
            foreign_endpoints: foreign_endpoints(&own_slices, pods),
            source_ranges: annotations::source_ranges(service),
            proxy_header_annotation,
            is_ipv6_only: matches!(items_at(service, "/spec/ipFamilies"), [family] if family == "IPv6"),
            awaits_load_balancer: string_at(service, "/spec/type") == "LoadBalancer" && ingress.is_empty(),
            warning: match events {
                Ok(events) => Ok(current_warning(string_at(service, "/metadata/uid"), events, now)),
                Err(why) => Err(why.to_owned()),
            },
            key,
        }
    }
}

fn proxy_header_at_all_ports(service: &Value) -> Option<&'static str> {
    let mut annotation = None;
    for port in items_at(service, "/spec/ports") {
        if protocol_of(port) == "TCP" {
            annotation = Some(annotations::proxy_header(service, port.get("port")?.as_i64()?)?);
        }
    }
    annotation
}

/// Where the Service's `port`, which has this `number`, leads in `pods`.
fn target_of(port: &Value, number: i64, pods: &[Value]) -> PortTarget {
    let target = port.get("targetPort");
    let name = target.and_then(Value::as_str);
    let target_number = target.and_then(Value::as_i64).unwrap_or(number);

    for pod in pods {
        let containers = items_at(pod, "/spec/containers");
        for container in containers.iter().chain(items_at(pod, "/spec/initContainers")) {
            for declared in items_at(container, "/ports") {
                let Some(declared_number) = declared.get("containerPort").and_then(Value::as_i64) else {
                    continue;
                };
                let is_target = match name {
                    Some(name) => string_at(declared, "/name") == name,
                    None => declared_number == target_number,
                };
                if !is_target || protocol_of(declared) != protocol_of(port) {
                    continue;
                }
                if OWN_CONTAINERS.contains(&string_at(container, "/name")) {
                    return PortTarget::Number(declared_number);
                }
                return PortTarget::Sidecar(declared_number);
            }
        }
    }
    match name {
        Some(name) if pods.is_empty() => PortTarget::Unresolved(name.to_owned()),
        Some(name) => PortTarget::Undeclared(name.to_owned()),
        None => PortTarget::Number(target_number),
    }
}

/// The error that one of the load balancer's `ingress` points reports for a port.
fn load_balancer_error(ingress: &[Value], number: i64, protocol: &str) -> Option<String> {
    for status in ingress.iter().flat_map(|point| items_at(point, "/ports")) {
        let is_that_port =
            status.get("port").and_then(Value::as_i64) == Some(number) && protocol_of(status) == protocol;
        let error = string_at(status, "/error");
        if is_that_port && !error.is_empty() {
            return Some(error.to_owned());
        }
    }
    None
}

/// The label selector for the EndpointSlices of `services`; `None` without any. It includes those that someone else has
/// added to a Service.
pub fn slice_selector(services: &[Value]) -> Option<String> {
    let names: Vec<&str> = services
        .iter()
        .map(|service| string_at(service, "/metadata/name"))
        .collect();
    match names.len() {
        0 => None,
        1..=MAX_NAMES_IN_SELECTOR => Some(format!("{SERVICE_NAME_LABEL} in ({})", names.join(","))),
        _ => Some(SERVICE_NAME_LABEL.to_owned()),
    }
}

/// The name of the Service that `slice` belongs to.
pub fn service_of(slice: &Value) -> &str {
    let labels = slice.pointer("/metadata/labels");
    let name = labels.and_then(|labels| labels.get(SERVICE_NAME_LABEL)?.as_str());
    name.unwrap_or_default()
}

/// The ready endpoints of `slices` that are none of the `pods`. Without pods, those may be unknown.
fn foreign_endpoints(slices: &[&Value], pods: &[Value]) -> Vec<ForeignEndpoint> {
    let mut foreign = Vec::new();
    if pods.is_empty() {
        return foreign;
    }
    let mut pod_addresses = BTreeSet::new();
    for pod in pods {
        pod_addresses.extend(
            items_at(pod, "/status/podIPs")
                .iter()
                .map(|entry| string_at(entry, "/ip")),
        );
    }
    for slice in slices {
        for endpoint in items_at(slice, "/endpoints") {
            let address = string_at(endpoint, "/addresses/0");
            if is_ready(endpoint) && !pod_addresses.contains(address) {
                foreign.push(ForeignEndpoint {
                    address: address.to_owned(),
                    slice: string_at(slice, "/metadata/name").to_owned(),
                });
            }
        }
    }
    foreign
}

/// The names of the pods that get traffic through `slices`.
pub fn ready_pods(slices: &[Value]) -> BTreeSet<String> {
    let mut pods = BTreeSet::new();
    for endpoint in slices.iter().flat_map(|slice| items_at(slice, "/endpoints")) {
        let pod = string_at(endpoint, "/targetRef/name");
        if is_ready(endpoint) && !pod.is_empty() {
            pods.insert(pod.to_owned());
        }
    }
    pods
}

/// Whether an endpoint gets traffic. One without the condition does.
fn is_ready(endpoint: &Value) -> bool {
    endpoint.pointer("/conditions/ready").and_then(Value::as_bool) != Some(false)
}

/// The latest recent Warning about the Service `uid`, after which its source has reported no success.
fn current_warning(uid: &str, events: &[Value], now: i64) -> Option<ServiceWarning> {
    let mut own = Vec::new();
    for event in events {
        if string_at(event, "/involvedObject/uid") == uid && !ENDPOINT_CONTROLLERS.contains(&source_of(event)) {
            own.push(event);
        }
    }
    // Times have whole seconds. Of two Events in one second, the later one has the greater resourceVersion.
    let version = |event: &Value| string_at(event, "/metadata/resourceVersion").parse::<u64>().ok();
    own.sort_by_key(|event| std::cmp::Reverse((last_seen(event), version(event))));

    let mut later: Vec<&Value> = Vec::new();
    for event in own {
        if now.saturating_sub(last_seen(event)) > EVENT_LIFETIME {
            break;
        }
        let reason = string_at(event, "/reason");
        if string_at(event, "/type") != "Warning" {
            later.push(event);
        } else if !ADVICE_REASONS.contains(&reason) && !later.iter().any(|normal| resolves(normal, event)) {
            return Some(ServiceWarning {
                reason: reason.to_owned(),
                message: string_at(event, "/message").to_owned(),
            });
        }
    }
    None
}

/// Whether the Event `normal` shows that the failure of the earlier `warning` is over.
fn resolves(normal: &Value, warning: &Value) -> bool {
    if source_of(normal) != source_of(warning) {
        return false;
    }
    match (string_at(warning, "/reason"), string_at(normal, "/reason")) {
        ("UpdateLoadBalancerFailed" | "UnAvailableLoadBalancer", "UpdatedLoadBalancer") => true,
        (_, reason) => SUCCESS_REASONS.contains(&reason),
    }
}

/// The controller that emitted `event`. The two Event APIs have different fields for it.
fn source_of(event: &Value) -> &str {
    match string_at(event, "/source/component") {
        "" => string_at(event, "/reportingComponent"),
        component => component,
    }
}

/// When `event` last occurred, in seconds since 1970. Each of the Event APIs sets only some of these fields.
fn last_seen(event: &Value) -> i64 {
    let fields = [
        "/series/lastObservedTime",
        "/lastTimestamp",
        "/eventTime",
        "/metadata/creationTimestamp",
    ];
    // The API server sets the last one.
    fields
        .iter()
        .find_map(|field| time_at(event, field))
        .unwrap_or_default()
}

fn time_at(object: &Value, pointer: &str) -> Option<i64> {
    let time: Timestamp = string_at(object, pointer).parse().ok()?;
    Some(time.unix_seconds())
}

fn protocol_of(port: &Value) -> &str {
    port.get("protocol").and_then(Value::as_str).unwrap_or("TCP")
}

fn key_of(object: &Value) -> ObjectKey {
    ObjectKey::new(
        string_at(object, "/metadata/namespace"),
        string_at(object, "/metadata/name"),
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(services: &[Value], slices: &[Value], pods: &[Value]) -> ServiceState {
        ServiceState::read(&ServiceObjects {
            services,
            slices,
            pods,
            events: Ok(&[]),
            now: 0,
        })
    }

    fn service(name: &str, created: &str) -> Value {
        json!({"metadata": {"namespace": "n", "name": name, "creationTimestamp": created}, "spec": {}})
    }

    #[test]
    fn replaced_service_and_its_endpoints_are_ignored() {
        let old = service("old", "2026-01-01T00:00:00Z");
        let new = service("new", "2026-01-02T00:00:00Z");
        let slice = json!({"metadata": {"labels": {SERVICE_NAME_LABEL: "old"}}, "endpoints": [{}]});
        let ServiceState::Present(found) = read(&[new, old.clone()], std::slice::from_ref(&slice), &[]) else {
            panic!("no Service");
        };
        assert_eq!((&*found.key.name, found.has_ready_endpoint), ("new", false));
        assert!(matches!(read(&[old], &[slice], &[]), ServiceState::Present(found) if found.has_ready_endpoint));
    }

    #[test]
    fn service_that_waits_for_a_finalizer_is_being_deleted() {
        let mut deleted = service("edge", "2026-01-01T00:00:00Z");
        deleted["metadata"]["deletionTimestamp"] = json!("2026-01-02T00:00:00Z");
        let expected = ServiceState::Deleting(ObjectKey::new("n", "edge"));
        assert_eq!(read(&[deleted], &[], &[]), expected);
        assert_eq!(read(&[], &[], &[]), ServiceState::Absent);
    }

    #[test]
    fn target_port_is_resolved_by_name_and_protocol_in_the_pods() {
        let pods = [json!({"spec": {"containers": [
            {"name": "envoy", "ports": [{"name": "metrics", "containerPort": 19001}]},
            {"name": "firewall", "ports": [{"name": "filtered", "containerPort": 8080}]},
        ]}})];
        for (port, expected) in [
            (json!({}), PortTarget::Number(80)),
            (json!({"targetPort": 10080}), PortTarget::Number(10080)),
            (json!({"targetPort": "metrics"}), PortTarget::Number(19001)),
            (json!({"targetPort": "filtered"}), PortTarget::Sidecar(8080)),
            (json!({"targetPort": 8080}), PortTarget::Sidecar(8080)),
            (json!({"targetPort": 8080, "protocol": "UDP"}), PortTarget::Number(8080)),
            (json!({"targetPort": "http"}), PortTarget::Undeclared("http".into())),
        ] {
            assert_eq!(target_of(&port, 80, &pods), expected, "{port}");
        }
        let named = json!({"targetPort": "http"});
        assert_eq!(target_of(&named, 80, &[]), PortTarget::Unresolved("http".into()));
    }

    #[test]
    fn warning_event_is_current_until_its_source_succeeds_or_it_is_old() {
        let event = |source: &str, kind: &str, reason: &str, seconds: i64| {
            let time = Timestamp::from_unix_seconds(seconds).unwrap().to_string();
            json!({"involvedObject": {"uid": "u"}, "source": {"component": source}, "type": kind, "reason": reason,
                   "lastTimestamp": time})
        };
        let failed = event("cloud", "Warning", "SyncLoadBalancerFailed", 100);
        for (other, now, is_current) in [
            (event("cloud", "Normal", "EnsuredLoadBalancer", 90), 200, true),
            (event("cloud", "Normal", "EnsuringLoadBalancer", 110), 200, true),
            (event("cloud", "Normal", "UpdatedLoadBalancer", 110), 200, true),
            (event("cloud", "Normal", "ExternalTrafficPolicy", 110), 200, true),
            (event("cloud", "Warning", "deprecatedAnnotation", 110), 200, true),
            (event("other", "Normal", "EnsuredLoadBalancer", 110), 200, true),
            (event("cloud", "Normal", "EnsuredLoadBalancer", 110), 200, false),
            (event("cloud", "Normal", "EnsuringLoadBalancer", 110), 2000, false),
        ] {
            let warning = current_warning("u", &[failed.clone(), other.clone()], now);
            assert_eq!(warning.is_some(), is_current, "{other} at {now}");
        }
        assert_eq!(current_warning("another", &[failed], 200), None);
        let conflict = event("endpoint-controller", "Warning", "FailedToUpdateEndpoint", 100);
        assert_eq!(current_warning("u", &[conflict], 200), None);
        let advice = event("metallb-controller", "Warning", "deprecatedAnnotation", 100);
        assert_eq!(current_warning("u", &[advice], 200), None);
        let of_nodes = [
            event("cloud", "Warning", "UpdateLoadBalancerFailed", 100),
            event("cloud", "Normal", "UpdatedLoadBalancer", 110),
        ];
        assert_eq!(current_warning("u", &of_nodes, 200), None);
    }

    #[test]
    fn proxy_header_for_one_port_is_reported_only_there_and_not_as_tls() {
        let name = "service.beta.kubernetes.io/aws-load-balancer-proxy-protocol-per-target-group";
        let spec = json!({"type": "LoadBalancer", "ports": [{"port": 80}, {"port": 443}]});
        let annotated = json!({"metadata": {"annotations": {name: "443"}}, "spec": spec});
        let ServiceState::Present(found) = read(&[annotated], &[], &[]) else {
            panic!("no Service");
        };
        let headers = Vec::from_iter(found.ports.iter().map(|port| found.proxy_header_at(port)));
        assert_eq!(headers, [None, Some(name)]);
        assert_eq!(found.ports[1].tls_termination(), None);
    }

    #[test]
    fn endpoint_without_ready_condition_is_a_ready_pod() {
        let slice = json!({"endpoints": [
            {"targetRef": {"name": "a"}},
            {"targetRef": {"name": "b"}, "conditions": {"ready": false}},
            {"targetRef": {"name": "c"}, "conditions": {"ready": true}},
        ]});
        assert_eq!(Vec::from_iter(ready_pods(&[slice])), ["a", "c"]);
    }
}
