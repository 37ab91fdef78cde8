//! A remote infrastructure provider runs a real Envoy when the agent asks for it, and its failures show in `explain`.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};

use gateway_proto::remote_infra::envoy_gateway_remote_infrastructure_provider_server::{
    EnvoyGatewayRemoteInfrastructureProvider, EnvoyGatewayRemoteInfrastructureProviderServer,
};
use gateway_proto::remote_infra::{
    CreateOrUpdateProxyInfraRequest, CreateOrUpdateProxyInfraResponse, CreateOrUpdateRateLimitInfraRequest,
    CreateOrUpdateRateLimitInfraResponse, DeleteProxyInfraRequest, DeleteProxyInfraResponse,
    DeleteRateLimitInfraRequest, DeleteRateLimitInfraResponse, Infra, ProxyInfra,
};
use gateway_tests::agent::Agent;
use gateway_tests::backend::EchoBackend;
use gateway_tests::client::get;
use gateway_tests::envoy::{self, Envoy};
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::{ports, wait};
use serde_json::Value;
use tokio::net::TcpListener;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::{Request, Response, Status};

const FAILED: &str = "CreateOrUpdateProxyInfra failed at the remote infrastructure provider";

#[derive(Default)]
struct State {
    /// The successful calls, in order.
    calls: Vec<String>,
    fleets: BTreeMap<String, (ProxyInfra, Envoy)>,
    refuses: bool,
}

/// A provider that runs one Envoy for each fleet.
#[derive(Clone)]
struct Provider {
    xds: SocketAddr,
    state: Arc<Mutex<State>>,
}

impl Provider {
    async fn start(port: u16, agent: &Agent) -> Self {
        let provider = Self {
            xds: agent.xds(),
            state: Arc::default(),
        };
        let listener = TcpListener::bind(("127.0.0.1", port)).await.expect("the port is free");
        let service = EnvoyGatewayRemoteInfrastructureProviderServer::new(provider.clone());
        let server = tonic::transport::Server::builder().add_service(service);
        tokio::spawn(server.serve_with_incoming(TcpListenerStream::new(listener)));
        provider
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no call panicked")
    }

    fn log(&self) -> String {
        self.state().fleets.values().map(|(_, envoy)| envoy.log()).collect()
    }

    /// Waits until these are all its calls so far, in any order.
    async fn expect_calls(&self, expected: &[&str]) {
        wait::until("the provider's calls", async || {
            let mut calls = self.state().calls.clone();
            calls.sort();
            if calls == expected { Ok(()) } else { Err(calls) }
        })
        .await;
    }
}

fn fleet(infra: Option<Infra>) -> ProxyInfra {
    infra
        .and_then(|infra| infra.proxy)
        .expect("a request describes a fleet")
}

#[tonic::async_trait]
impl EnvoyGatewayRemoteInfrastructureProvider for Provider {
    async fn create_or_update_proxy_infra(
        &self,
        request: Request<CreateOrUpdateProxyInfraRequest>,
    ) -> Result<Response<CreateOrUpdateProxyInfraResponse>, Status> {
        let fleet = fleet(request.into_inner().infra);
        let mut state = self.state();
        if state.refuses {
            return Err(Status::resource_exhausted("no quota"));
        }
        state.calls.push(format!("update {}", fleet.name));
        let running = state.fleets.remove(&fleet.name).map(|(_, envoy)| envoy);
        let envoy = running.unwrap_or_else(|| Envoy::start(&envoy::binary(), &fleet.name, self.xds));
        state.fleets.insert(fleet.name.clone(), (fleet, envoy));
        Ok(Response::new(CreateOrUpdateProxyInfraResponse {}))
    }

    async fn delete_proxy_infra(
        &self,
        request: Request<DeleteProxyInfraRequest>,
    ) -> Result<Response<DeleteProxyInfraResponse>, Status> {
        let fleet = fleet(request.into_inner().infra);
        let mut state = self.state();
        state.calls.push(format!("delete {}", fleet.name));
        state.fleets.remove(&fleet.name);
        Ok(Response::new(DeleteProxyInfraResponse {}))
    }

    async fn create_or_update_rate_limit_infra(
        &self,
        _: Request<CreateOrUpdateRateLimitInfraRequest>,
    ) -> Result<Response<CreateOrUpdateRateLimitInfraResponse>, Status> {
        self.state().calls.push("update rate limit".to_owned());
        Ok(Response::new(CreateOrUpdateRateLimitInfraResponse {}))
    }

    async fn delete_rate_limit_infra(
        &self,
        _: Request<DeleteRateLimitInfraRequest>,
    ) -> Result<Response<DeleteRateLimitInfraResponse>, Status> {
        self.state().calls.push("delete rate limit".to_owned());
        Ok(Response::new(DeleteRateLimitInfraResponse {}))
    }
}

/// An agent whose provider is at `port`, with `more` fields of `service`.
async fn agent(port: u16, more: &str, documents: &[&str]) -> Agent {
    let service = format!("{{ip: {{address: 127.0.0.1, port: {port}}}, {more}}}");
    Agent::with_infrastructure(
        &format!("infrastructure: {{type: Remote, remote: {{service: {service}}}}}"),
        "",
        documents,
    )
    .await
}

/// Waits until the explanation of the Gateway contains `text`, and returns its verdict.
async fn verdict_with(agent: &Agent, text: &str) -> Value {
    wait::until(text, async || {
        let report = agent.explain("Gateway", "infra", "edge").await;
        if report.to_string().contains(text) {
            Ok(report.get("verdict").cloned().unwrap_or_default())
        } else {
            Err(report)
        }
    })
    .await
}

#[tokio::test]
async fn remote_provider_creates_updates_and_deletes_proxies_after_an_outage() {
    let cart = EchoBackend::start("cart").await;
    let provider_port = ports::server(0);
    let first = ports::listener(0);
    let second = ports::listener(1);
    let gateway = |port: u16| GATEWAY.replace("port: 8080", &format!("port: {port}"));
    let agent = agent(provider_port, "retry: {maxAttempts: 1}", &[&gateway(first)]).await;
    assert_eq!(verdict_with(&agent, FAILED).await, "no");

    let provider = Provider::start(provider_port, &agent).await;
    provider.expect_calls(&["delete rate limit", "update infra/edge"]).await;
    let sent = provider.state().fleets["infra/edge"].0.clone();
    let port = &sent.listeners[0].ports[0];
    assert_eq!(
        (port.protocol.as_str(), port.service_port, port.container_port),
        ("HTTP", first.into(), first.into())
    );
    assert_eq!(
        sent.metadata.unwrap().labels["gateway.envoyproxy.io/owning-gateway-name"],
        "edge"
    );

    // A new route reaches Envoy over xDS, without a call to the provider.
    let route = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    agent.write(
        "route.yaml",
        &[&route, &service("shop", "cart", &[("127.0.0.1", cart.port)])],
    );
    assert_eq!(
        get("x/")
            .send_until(first, |response| response.status == 200, || provider.log())
            .await
            .backend(),
        "cart"
    );
    assert_eq!(
        verdict_with(&agent, "a remote infrastructure provider manages this proxy").await,
        "unknown"
    );
    assert_eq!(provider.state().calls.len(), 2);

    // A refused update shows although the proxy is connected, and is retried.
    provider.state().refuses = true;
    agent.write("objects.yaml", &[&gateway(second)]);
    assert_eq!(verdict_with(&agent, &format!("{FAILED}: no quota")).await, "unknown");
    provider.state().refuses = false;
    provider
        .expect_calls(&["delete rate limit", "update infra/edge", "update infra/edge"])
        .await;
    assert_eq!(
        provider.state().fleets["infra/edge"].0.listeners[0].ports[0].service_port,
        i32::from(second)
    );
    get("x/")
        .send_until(second, |response| response.status == 200, || provider.log())
        .await;

    let (class, _) = GATEWAY.split_once("---").unwrap();
    agent.write("objects.yaml", &[class]);
    provider
        .expect_calls(&[
            "delete infra/edge",
            "delete rate limit",
            "update infra/edge",
            "update infra/edge",
        ])
        .await;
    assert!(provider.state().fleets.is_empty());
    wait::until("the end of Envoy", async || {
        get("x/").send(second).await.err().ok_or("it responds")
    })
    .await;
}

#[tokio::test]
async fn without_its_tls_secret_the_provider_is_not_called_in_plain_text() {
    let port = ports::server(0);
    let agent = agent(port, "tls: {certificateRef: {name: ca}}", &[GATEWAY]).await;
    let provider = Provider::start(port, &agent).await;
    let missing = format!("{FAILED}: the Secret in service.tls.certificateRef does not exist");
    assert_eq!(verdict_with(&agent, &missing).await, "no");
    assert!(provider.state().calls.is_empty());
}
