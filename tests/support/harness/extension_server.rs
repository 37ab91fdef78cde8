//! An extension server whose behavior a test chooses.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use envoy_types::pb::envoy::config::cluster::v3::Cluster;
use envoy_types::pb::envoy::config::cluster::v3::cluster::{ClusterDiscoveryType, DiscoveryType};
use envoy_types::pb::envoy::config::cluster::v3::load_balancing_policy::Policy;
use envoy_types::pb::envoy::config::core::v3::address::Address as Place;
use envoy_types::pb::envoy::config::core::v3::config_source::ConfigSourceSpecifier;
use envoy_types::pb::envoy::config::core::v3::data_source::Specifier;
use envoy_types::pb::envoy::config::core::v3::socket_address::PortSpecifier;
use envoy_types::pb::envoy::config::core::v3::{
    Address, AggregatedConfigSource, ConfigSource, DataSource, HeaderValue, HeaderValueOption, SocketAddress,
    TypedExtensionConfig,
};
use envoy_types::pb::envoy::config::endpoint::v3::lb_endpoint::HostIdentifier;
use envoy_types::pb::envoy::config::endpoint::v3::{ClusterLoadAssignment, Endpoint, LbEndpoint, LocalityLbEndpoints};
use envoy_types::pb::envoy::config::listener::v3::Listener;
use envoy_types::pb::envoy::config::listener::v3::filter::ConfigType;
use envoy_types::pb::envoy::config::route::v3::{Route, RouteConfiguration, VirtualHost};
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3::HttpConnectionManager;
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::{SdsSecretConfig, Secret, TlsCertificate, secret};
use envoy_types::pb::google::protobuf::Any;
use gateway_proto::extension::envoy_gateway_extension_server::{EnvoyGatewayExtension, EnvoyGatewayExtensionServer};
use gateway_proto::extension::{
    ExtensionResource, PostClusterModifyRequest, PostClusterModifyResponse, PostEndpointsModifyRequest,
    PostEndpointsModifyResponse, PostHttpListenerModifyRequest, PostHttpListenerModifyResponse, PostRouteModifyRequest,
    PostRouteModifyResponse, PostTlsCertificateResolveRequest, PostTlsCertificateResolveResponse,
    PostTranslateModifyRequest, PostTranslateModifyResponse, PostVirtualHostModifyRequest,
    PostVirtualHostModifyResponse,
};
use gateway_xds::message::encode::put_field;
use gateway_xds::table::route_configuration::{EncodedHost, hosts};
use hyper::body::Bytes;
use prost::Message;
use serde_json::Value;
use tokio::net::{TcpListener, UnixListener};
use tokio::task::JoinHandle;
use tokio_stream::wrappers::{TcpListenerStream, UnixListenerStream};
use tonic::{Request, Response, Status};

use crate::certificates::{CertAndKey, TestCa, tls_terminator};

/// The content of the field that [`ServerMode::UsesNewerApi`] adds.
pub const NEWER_FIELD: &str = "newer-field";

/// How it answers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ServerMode {
    /// It changes what it gets, so that each request shows which hooks it went through: `x-route`, `x-host`, `via` and `x-all`.
    #[default]
    Modifies,
    /// Like `Modifies`, as if for a newer Envoy: it adds a field to each message, and prefers an unknown load balancing
    /// policy in the translation hook.
    UsesNewerApi,
    /// Like `Modifies`, but the translation hook refuses two routes with one name.
    IndexesRoutesByName,
    /// It refuses.
    ReturnsError,
    /// It never answers.
    Hangs,
    /// It sends bytes that aren't a valid message.
    ReturnsGarbage,
    /// It sends a response that exceeds the size limit.
    ReturnsOversized,
}

#[derive(Debug, Default)]
struct State {
    mode: ServerMode,
    calls: Vec<String>,
}

/// A running server. It stops when it is dropped.
#[derive(Debug)]
pub struct ExtensionServer {
    /// Where it listens; none on a socket.
    pub address: Option<SocketAddr>,
    state: Arc<Mutex<State>>,
    task: JoinHandle<()>,
}

#[derive(Debug)]
struct Service(Arc<Mutex<State>>);

impl ExtensionServer {
    /// Starts one at this address; port 0 is any.
    ///
    /// # Panics
    /// When the address is taken.
    pub async fn start(address: SocketAddr, mode: ServerMode) -> Self {
        let listener = TcpListener::bind(address).await.expect("the address is free");
        let address = listener.local_addr().ok();
        Self::serve(address, mode, move |router| {
            router.serve_with_incoming(TcpListenerStream::new(listener))
        })
    }

    /// Starts one on a socket.
    ///
    /// # Panics
    /// When the socket can't be made.
    pub fn on_socket(path: &std::path::Path) -> Self {
        let listener = UnixListener::bind(path).expect("the socket can be made");
        let incoming = UnixListenerStream::new(listener);
        Self::serve(None, ServerMode::Modifies, move |router| {
            router.serve_with_incoming(incoming)
        })
    }

    /// Starts one that serves TLS with this certificate, and requires a client certificate from the CA `clients`.
    pub async fn encrypted(pair: &CertAndKey, clients: &TestCa) -> Self {
        let plain = Self::start(([127, 0, 0, 1], 0).into(), ServerMode::Modifies).await;
        let (address, accepting) = tls_terminator(plain.port(), pair.server_config(Some(clients))).await;
        let state = Arc::clone(&plain.state);
        let task = tokio::spawn(async move {
            // The plain server stops when it is dropped, so this task keeps it.
            let _plain = plain;
            accepting.await;
        });
        Self {
            address: Some(address),
            state,
            task,
        }
    }

    fn serve<F>(
        address: Option<SocketAddr>,
        mode: ServerMode,
        serve: impl FnOnce(tonic::transport::server::Router) -> F,
    ) -> Self
    where
        F: Future<Output = Result<(), tonic::transport::Error>> + Send + 'static,
    {
        let state = Arc::new(Mutex::new(State {
            mode,
            calls: Vec::new(),
        }));
        let service =
            EnvoyGatewayExtensionServer::new(Service(Arc::clone(&state))).max_encoding_message_size(usize::MAX);
        let serving = serve(tonic::transport::Server::builder().add_service(service));
        let task = tokio::spawn(async move { drop(serving.await) });
        Self { address, state, task }
    }

    /// The port it listens on.
    ///
    /// # Panics
    /// When it is on a socket.
    pub const fn port(&self) -> u16 {
        self.address.expect("it listens on a port").port()
    }

    /// Changes how it answers from now on.
    pub fn set_mode(&self, mode: ServerMode) {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).mode = mode;
    }

    /// The hook calls since the last time, in order, each with the names of its objects.
    pub fn take_calls(&self) -> Vec<String> {
        std::mem::take(&mut self.state.lock().unwrap_or_else(PoisonError::into_inner).calls)
    }
}

impl Drop for ExtensionServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

fn header(name: &str, value: &str) -> HeaderValueOption {
    let header = HeaderValue {
        key: name.to_owned(),
        value: value.to_owned(),
        ..HeaderValue::default()
    };
    HeaderValueOption {
        header: Some(header),
        ..HeaderValueOption::default()
    }
}

/// The names of objects, with a comma between them.
fn names(objects: &[ExtensionResource]) -> String {
    let mut names = Vec::new();
    for object in objects {
        if let Some(name) = string_of(object, "/metadata/name") {
            names.push(name);
        }
    }
    names.join(",")
}

/// The value at a JSON pointer in `object`.
fn field_of(object: &ExtensionResource, pointer: &str) -> Option<Value> {
    let json: Value = serde_json::from_slice(&object.unstructured_bytes).ok()?;
    json.pointer(pointer).cloned()
}

/// The string at a JSON pointer in `object`.
fn string_of(object: &ExtensionResource, pointer: &str) -> Option<String> {
    field_of(object, pointer)?.as_str().map(str::to_owned)
}

impl Service {
    /// Records the call, and responds according to the mode. `change` is the hook's normal modification.
    async fn answer<M: Message + Default>(
        &self,
        call: String,
        message: &Bytes,
        change: impl FnOnce(&mut M),
    ) -> Result<Bytes, Status> {
        let mode = {
            let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            state.calls.push(call);
            state.mode
        };
        match mode {
            ServerMode::Modifies | ServerMode::UsesNewerApi | ServerMode::IndexesRoutesByName => {
                let mut message = M::decode(message.clone()).map_err(|error| Status::internal(error.to_string()))?;
                change(&mut message);
                let mut encoded = message.encode_to_vec();
                if mode == ServerMode::UsesNewerApi {
                    put_field(&mut encoded, 900, NEWER_FIELD.as_bytes());
                }
                Ok(encoded.into())
            }
            ServerMode::ReturnsError => Err(Status::failed_precondition("no licence")),
            ServerMode::Hangs => {
                tokio::time::sleep(Duration::from_hours(1)).await;
                Err(Status::cancelled("awake"))
            }
            ServerMode::ReturnsGarbage => Ok(Bytes::from_static(b"\x0a\x02hi\xff\xff")),
            ServerMode::ReturnsOversized => Ok(vec![0x72; 5 * 1024 * 1024].into()),
        }
    }
}

#[tonic::async_trait]
impl EnvoyGatewayExtension for Service {
    async fn post_route_modify(
        &self,
        request: Request<PostRouteModifyRequest>,
    ) -> Result<Response<PostRouteModifyResponse>, Status> {
        let PostRouteModifyRequest {
            route,
            post_route_context,
        } = request.into_inner();
        let context = post_route_context.unwrap_or_default();
        let with = format!(
            "{}/{}",
            names(&context.extension_resources),
            names(&context.extension_policies)
        );
        let change = |route: &mut Route| route.request_headers_to_add.push(header("x-route", &with));
        let route = self
            .answer(format!("route {with} {}", context.hostnames.join(",")), &route, change)
            .await?;
        Ok(Response::new(PostRouteModifyResponse { route: Some(route) }))
    }

    async fn post_virtual_host_modify(
        &self,
        request: Request<PostVirtualHostModifyRequest>,
    ) -> Result<Response<PostVirtualHostModifyResponse>, Status> {
        let PostVirtualHostModifyRequest {
            virtual_host: host,
            post_virtual_host_context,
        } = request.into_inner();
        let with = names(&post_virtual_host_context.unwrap_or_default().extension_resources);
        let change = |host: &mut VirtualHost| {
            host.request_headers_to_add
                .push(header("x-host", &host.domains.join(",")));
            if !with.is_empty() {
                host.request_headers_to_add.push(header("x-host-policies", &with));
            }
        };
        let host = self.answer("host".to_owned(), &host, change).await?;
        Ok(Response::new(PostVirtualHostModifyResponse {
            virtual_host: Some(host),
        }))
    }

    async fn post_http_listener_modify(
        &self,
        request: Request<PostHttpListenerModifyRequest>,
    ) -> Result<Response<PostHttpListenerModifyResponse>, Status> {
        let PostHttpListenerModifyRequest {
            listener,
            post_listener_context,
        } = request.into_inner();
        let with = names(&post_listener_context.unwrap_or_default().extension_resources);
        let change = |listener: &mut Listener| set_via(listener, &format!("extension-{with}"));
        let listener = self.answer(format!("listener {with}"), &listener, change).await?;
        Ok(Response::new(PostHttpListenerModifyResponse {
            listener: Some(listener),
        }))
    }

    /// The objects say which port of this host is meant: `spec.port`.
    async fn post_cluster_modify(
        &self,
        request: Request<PostClusterModifyRequest>,
    ) -> Result<Response<PostClusterModifyResponse>, Status> {
        let PostClusterModifyRequest {
            cluster,
            post_cluster_context,
        } = request.into_inner();
        let objects = post_cluster_context.unwrap_or_default().backend_extension_resources;
        let port = objects
            .iter()
            .find_map(|object| u32::try_from(field_of(object, "/spec/port")?.as_u64()?).ok());
        let change = |cluster: &mut Cluster| {
            if let Some(port) = port {
                send_to_local_port(cluster, port);
            }
        };
        let cluster = self
            .answer(format!("cluster {}", names(&objects)), &cluster, change)
            .await?;
        Ok(Response::new(PostClusterModifyResponse { cluster: Some(cluster) }))
    }

    /// Replaces the endpoint address 127.0.0.2 with 127.0.0.1.
    async fn post_endpoints_modify(
        &self,
        request: Request<PostEndpointsModifyRequest>,
    ) -> Result<Response<PostEndpointsModifyResponse>, Status> {
        let assignment = request.into_inner().load_assignment;
        let assignment = self.answer("endpoints".to_owned(), &assignment, move_endpoints).await?;
        Ok(Response::new(PostEndpointsModifyResponse {
            load_assignment: Some(assignment),
        }))
    }

    /// Serves `spec.certificate` and `spec.key` as the secret `spec.name`, and refuses an object without them.
    async fn post_tls_certificate_resolve(
        &self,
        request: Request<PostTlsCertificateResolveRequest>,
    ) -> Result<Response<PostTlsCertificateResolveResponse>, Status> {
        let context = request.into_inner().post_tls_certificate_context.unwrap_or_default();
        let object = context.certificate_resource.unwrap_or_default();
        let name = string_of(&object, "/spec/name").unwrap_or_default();

        let ads = ConfigSource {
            config_source_specifier: Some(ConfigSourceSpecifier::Ads(AggregatedConfigSource {})),
            ..ConfigSource::default()
        };
        let call = format!(
            "certificate {}/{} {} {} {}",
            context.gateway_namespace,
            context.gateway_name,
            context.listener_name,
            context.listener_port,
            context.listener_hostname
        );
        let change = |config: &mut SdsSecretConfig| {
            *config = SdsSecretConfig {
                name: name.clone(),
                sds_config: Some(ads),
            }
        };
        let sds_secret_config = Some(self.answer(call, &Bytes::new(), change).await?);
        let Some(pair) = certificate_of(&object) else {
            return Ok(Response::new(PostTlsCertificateResolveResponse {
                failure_reason: "NotIssued".to_owned(),
                ..Default::default()
            }));
        };
        let secret = Secret {
            name,
            r#type: Some(secret::Type::TlsCertificate(pair)),
        };
        let secrets = vec![secret.encode_to_vec().into()];
        Ok(Response::new(PostTlsCertificateResolveResponse {
            sds_secret_config,
            secrets,
            ..Default::default()
        }))
    }

    async fn post_translate_modify(
        &self,
        request: Request<PostTranslateModifyRequest>,
    ) -> Result<Response<PostTranslateModifyResponse>, Status> {
        let PostTranslateModifyRequest {
            post_translate_context,
            mut clusters,
            secrets,
            listeners,
            routes,
        } = request.into_inner();
        let with = names(&post_translate_context.unwrap_or_default().extension_resources);
        let call = format!(
            "everything {with} {} {} {} {}",
            !clusters.is_empty(),
            !secrets.is_empty(),
            !listeners.is_empty(),
            !routes.is_empty()
        );
        let mode = self.0.lock().unwrap_or_else(PoisonError::into_inner).mode;
        if mode == ServerMode::IndexesRoutesByName && !has_unique_route_names(&routes) {
            return Err(Status::failed_precondition("two routes have one name"));
        }
        if mode == ServerMode::UsesNewerApi {
            for cluster in &mut clusters {
                *cluster = self.answer(call.clone(), cluster, prefer_newer_policy).await?;
            }
        }
        let mut changed = Vec::new();
        for route in &routes {
            let change = |route: &mut RouteConfiguration| route.request_headers_to_add.push(header("x-all", &with));
            changed.push(self.answer(call.clone(), route, change).await?);
        }
        Ok(Response::new(PostTranslateModifyResponse {
            clusters,
            secrets,
            listeners,
            routes: changed,
        }))
    }
}

fn has_unique_route_names(configurations: &[Bytes]) -> bool {
    let mut seen = BTreeSet::new();
    let all_hosts = configurations.iter().flat_map(|configuration| hosts(configuration));
    all_hosts
        .flat_map(EncodedHost::route_names)
        .all(|name| seen.insert(name))
}

/// Sets `via` in each HTTP connection manager of `listener`.
fn set_via(listener: &mut Listener, via: &str) {
    let chains = listener
        .filter_chains
        .iter_mut()
        .chain(&mut listener.default_filter_chain);
    for filter in chains.flat_map(|chain| &mut chain.filters) {
        if let Some(ConfigType::TypedConfig(config)) = &mut filter.config_type
            && config.type_url.ends_with(".HttpConnectionManager")
            && let Ok(mut manager) = HttpConnectionManager::decode(config.value.as_slice())
        {
            via.clone_into(&mut manager.via);
            config.value = manager.encode_to_vec();
        }
    }
}

/// Makes `cluster` a static one whose only endpoint is `port` of this host.
fn send_to_local_port(cluster: &mut Cluster, port: u32) {
    let endpoint = Endpoint {
        address: Some(local(port)),
        ..Endpoint::default()
    };
    let endpoint = LbEndpoint {
        host_identifier: Some(HostIdentifier::Endpoint(endpoint)),
        ..LbEndpoint::default()
    };
    let locality = LocalityLbEndpoints {
        lb_endpoints: vec![endpoint],
        ..LocalityLbEndpoints::default()
    };

    cluster.cluster_discovery_type = Some(ClusterDiscoveryType::Type(DiscoveryType::Static.into()));
    cluster.eds_cluster_config = None;
    cluster.load_assignment = Some(ClusterLoadAssignment {
        cluster_name: cluster.name.clone(),
        endpoints: vec![locality],
        ..Default::default()
    });
}

/// Moves the endpoints at 127.0.0.2 to 127.0.0.1.
fn move_endpoints(assignment: &mut ClusterLoadAssignment) {
    for locality in &mut assignment.endpoints {
        for endpoint in &mut locality.lb_endpoints {
            if let Some(HostIdentifier::Endpoint(endpoint)) = &mut endpoint.host_identifier
                && let Some(address) = &mut endpoint.address
                && let Some(Place::SocketAddress(socket)) = &mut address.address
                && socket.address == "127.0.0.2"
            {
                "127.0.0.1".clone_into(&mut socket.address);
            }
        }
    }
}

/// `spec.certificate` and `spec.key` of `object`; `None` without a key.
fn certificate_of(object: &ExtensionResource) -> Option<TlsCertificate> {
    let inline = |text| DataSource {
        specifier: Some(Specifier::InlineString(text)),
        ..Default::default()
    };
    let key = string_of(object, "/spec/key")?;
    Some(TlsCertificate {
        certificate_chain: string_of(object, "/spec/certificate").map(inline),
        private_key: Some(inline(key)),
        ..Default::default()
    })
}

/// A port of this host.
fn local(port: u32) -> Address {
    let port_specifier = Some(PortSpecifier::PortValue(port));
    let place = SocketAddress {
        address: "127.0.0.1".to_owned(),
        port_specifier,
        ..SocketAddress::default()
    };
    Address {
        address: Some(Place::SocketAddress(place)),
    }
}

/// Envoy uses the first load balancing policy that it knows.
fn prefer_newer_policy(cluster: &mut Cluster) {
    let config = TypedExtensionConfig {
        name: "newer".to_owned(),
        typed_config: Some(Any {
            type_url: "type.googleapis.com/example.NewerPolicy".to_owned(),
            value: vec![8, 1],
        }),
    };
    if let Some(balancing) = &mut cluster.load_balancing_policy {
        balancing.policies.insert(
            0,
            Policy {
                typed_extension_config: Some(config),
            },
        );
    }
}
