//! A plan made real: its manifests, running backends and clients.

use std::net::Ipv4Addr;
use std::time::Duration;

use gateway_tests::certificates::{TestCa, config_map, secret};
use gateway_tests::oidc::ANN_TOKEN;
use gateway_tests::ports;
use gateway_tests::traffic::client::{BODY, Client, Protocol};
use gateway_tests::traffic::server::{Behavior, Reply, Server};

use super::plan::{Backend, ClientBehavior, Filter, Listener, Lua, Plan, Security, Traffic};
use crate::manifests::{self, CLIENT_VALIDATION, ERROR_PAGE, HOST, HTTPS, backend_ref, backend_refs};

/// How long a slow backend takes: longer than the timeout policy allows, and than a client that cancels waits.
const SLOW: Duration = Duration::from_secs(2);

/// The objects and servers that are the same for all seeds.
struct SharedObjects {
    authority: TestCa,
    _authorizer: Server,
    manifests: Vec<String>,
}

impl SharedObjects {
    async fn start() -> Self {
        let authority = TestCa::new();
        let authorizer = Server::start(Behavior::script(|request| match request.headers.get("authorization") {
            Some(value) if value == "right" => Reply::Success,
            Some(_) => Reply::Status(403),
            None => Reply::Status(401),
        }))
        .await;
        let opaque = |name: &str, data: &str| {
            format!(
                "apiVersion: v1\nkind: Secret\nmetadata: {{name: {name}, namespace: shop}}\nstringData: {{{data}}}\n"
            )
        };
        let direct = format!("directResponse: {{statusCode: 200, body: {{type: Inline, inline: {BODY}}}}}");
        let manifests = vec![
            manifests::class(&["mergeGateways: true"]),
            secret("shop", "tls", &authority.certificate(HOST)),
            config_map("shop", "ca", &authority),
            opaque("keys", "ann: right"),
            // The password is `secret`.
            opaque("users", ".htpasswd: 'ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ='"),
            manifests::backend("authorizer", &[authorizer.port], ""),
            manifests::backend("closed", &[ports::CLOSED], ""),
            manifests::object("HTTPRouteFilter", "direct", &[&direct]),
        ];
        Self {
            authority,
            _authorizer: authorizer,
            manifests,
        }
    }
}

/// One seed. All its objects are called `seed-N`.
pub(super) struct Scenario {
    pub(super) plan: Plan,
    /// Its Gateway and its Route, as `KIND/NAME`.
    pub(super) objects: [String; 2],
    /// Its own objects.
    pub(super) manifests: Vec<String>,
    pub(super) clients: Vec<Client>,
    shared: SharedObjects,
    _servers: Vec<Server>,
}

impl Scenario {
    pub(super) async fn start(seed: u64) -> Self {
        let shared = SharedObjects::start().await;
        let plan = Plan::new(seed);
        let name = format!("seed-{seed}");
        let port = ports::listener(0);
        let backends = std::iter::once(plan.backend).chain(vec![Backend::Healthy; plan.healthy_endpoints]);
        let mut servers = Vec::new();
        for (index, backend) in (0..).zip(backends) {
            servers.push(Server::start_on(ports::server(index), behavior(&plan, backend, &shared.authority)).await);
        }
        let (listener, kind) = listener_and_route_kind(&plan);
        let objects = [format!("Gateway/{name}"), format!("{kind}/{name}")];
        let is_forwarded = !matches!(plan.filter, Some(Filter::Redirect | Filter::DirectResponse));
        let rule = [plan.filter.map(filter), is_forwarded.then(|| backend_refs(&name))].map(Option::unwrap_or_default);
        let mut manifests = vec![
            manifests::gateway(&name, port, listener),
            manifests::route(kind, &name, &name, &rule.each_ref().map(String::as_str)),
            manifests::backend(&name, &servers.iter().map(|server| server.port).collect::<Vec<_>>(), ""),
        ];
        manifests.extend(policies(&plan, &name, &objects));
        let client_behaviors =
            std::iter::once(plan.client_behavior).chain(plan.also_right_clients.then_some(ClientBehavior::Right));
        let clients = client_behaviors
            .map(|client_behavior| client(&plan, client_behavior, port, &shared.authority))
            .collect();
        Self {
            plan,
            objects,
            manifests,
            clients,
            shared,
            _servers: servers,
        }
    }

    /// Everything that the agent reads.
    pub(super) fn all_manifests(&self) -> Vec<String> {
        [self.shared.manifests.as_slice(), &self.manifests].concat()
    }
}

fn listener_and_route_kind(plan: &Plan) -> (&'static str, &'static str) {
    let http = if plan.protocol == Protocol::Grpc {
        "GRPCRoute"
    } else {
        "HTTPRoute"
    };
    match plan.listener {
        Listener::Http => ("protocol: HTTP", http),
        Listener::Https | Listener::MutualTls => (HTTPS, http),
        Listener::Passthrough => ("protocol: TLS, tls: {mode: Passthrough}", "TLSRoute"),
        Listener::Terminate => (
            "protocol: TLS, tls: {mode: Terminate, certificateRefs: [{name: tls}]}",
            "TLSRoute",
        ),
        Listener::Tcp => ("protocol: TCP", "TCPRoute"),
        Listener::Udp => ("protocol: UDP", "UDPRoute"),
    }
}

fn filter(filter: Filter) -> String {
    let mirror = format!(
        "RequestMirror, requestMirror: {{backendRef: {}}}",
        backend_ref("closed")
    );
    let filter = match filter {
        Filter::SetHeader => "RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-shop, value: cart}]}",
        Filter::Rewrite => "URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: /basket}}",
        Filter::Redirect => "RequestRedirect, requestRedirect: {hostname: www.example.org, port: 443, scheme: https}",
        Filter::DirectResponse => {
            "ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: direct}"
        }
        Filter::MirrorToClosedPort => &mirror,
    };
    format!("filters: [{{type: {filter}}}]")
}

fn policies(plan: &Plan, name: &str, [gateway, route]: &[String; 2]) -> Vec<String> {
    let target = if plan.on_gateway { gateway } else { route };
    let of_clients = [
        (plan.listener == Listener::MutualTls).then_some(CLIENT_VALIDATION),
        plan.proxy_protocol.then_some("proxyProtocol: {optional: false}"),
    ];
    let of_clients: Vec<&str> = of_clients.into_iter().flatten().collect();
    let policies = [
        (!of_clients.is_empty()).then(|| manifests::policy("ClientTrafficPolicy", name, gateway, &of_clients)),
        plan.security
            .map(|setting| manifests::policy("SecurityPolicy", name, target, &[&security(setting)])),
        plan.traffic
            .map(|setting| manifests::policy("BackendTrafficPolicy", name, target, &[traffic(setting)])),
        plan.lua
            .map(|script| manifests::policy("EnvoyExtensionPolicy", name, target, &[&lua(script)])),
    ];
    policies.into_iter().flatten().collect()
}

fn security(security: Security) -> String {
    let ext_auth = |backend, open: bool| {
        format!(
            "extAuth: {{failOpen: {open}, timeout: 4s, http: {{{}}}}}",
            backend_refs(backend)
        )
    };
    match security {
        Security::Jwt => manifests::jwt(""),
        Security::ApiKey => {
            "apiKeyAuth: {credentialRefs: [{name: keys}], extractFrom: [{headers: [x-api-key]}]}".to_owned()
        }
        Security::BasicAuth => "basicAuth: {users: {name: users}}".to_owned(),
        Security::AddressList => {
            "authorization: {defaultAction: Deny, rules: [{action: Allow, principal: {clientCIDRs: [127.0.0.1/32]}}]}"
                .to_owned()
        }
        Security::Cors => "cors: {allowOrigins: ['https://app.example.com'], allowMethods: [GET, PUT]}".to_owned(),
        Security::ExtAuth => ext_auth("authorizer", false),
        Security::ExtAuthDown => ext_auth("closed", false),
        Security::ExtAuthFailsOpen => ext_auth("closed", true),
    }
}

const fn traffic(traffic: Traffic) -> &'static str {
    match traffic {
        Traffic::Retries => "retry: {numRetries: 3, retryOn: {triggers: [5xx, reset, connect-failure, unavailable]}}",
        Traffic::Timeout => "timeout: {http: {requestTimeout: 1s}}",
        Traffic::RateLimit => "rateLimit: {local: {rules: [{limit: {requests: 1, unit: Hour}}]}}",
        Traffic::ErrorPage => ERROR_PAGE,
        Traffic::AbortAll => "faultInjection: {abort: {httpStatus: 503, percentage: 100}}",
        Traffic::AbortHalf => "faultInjection: {abort: {httpStatus: 503, percentage: 50}}",
        Traffic::Delay => "faultInjection: {delay: {fixedDelay: 100ms}}",
        Traffic::BodyLimit => "requestBuffer: {limit: 1Ki}",
        Traffic::NoParallelRequests => "circuitBreaker: {maxParallelRequests: 0}",
    }
}

fn lua(lua: Lua) -> String {
    manifests::lua(match lua {
        Lua::SetsHeader => r#"h:headers():add("x-lua", "yes")"#,
        Lua::Raises => r#"h:headers():get("x-absent"):lower()"#,
        Lua::Denies => r#"h:respond({[":status"] = "403"}, "no")"#,
    })
}

fn behavior(plan: &Plan, backend: Backend, authority: &TestCa) -> Behavior {
    match (backend, plan.listener) {
        (Backend::Healthy, Listener::Udp) => Behavior::UdpEcho,
        (Backend::Silent, Listener::Udp) => Behavior::UdpSilent,
        (Backend::Healthy, Listener::Tcp | Listener::Terminate) => Behavior::Echo,
        (Backend::WrongTls, Listener::Passthrough) => Behavior::always(Reply::Success),
        (Backend::Healthy, Listener::Passthrough) | (Backend::WrongTls, _) => {
            Behavior::https(authority.certificate(HOST))
        }
        (Backend::Healthy, _) => Behavior::always(Reply::Success),
        (Backend::Slow, _) => Behavior::always(Reply::Slow(SLOW)),
        (Backend::Status(status), _) => Behavior::always(Reply::Status(status)),
        (Backend::GrpcInHeaders(status), _) => Behavior::always(Reply::GrpcInHeaders(status)),
        (Backend::GrpcInTrailers(status), _) => Behavior::always(Reply::GrpcInTrailers(status)),
        (Backend::Closes, _) if plan.is_http() => Behavior::always(Reply::Close),
        (Backend::Closes, _) => Behavior::Raw(b""),
        (Backend::Cuts, _) => Behavior::always(Reply::Cut),
        (Backend::ClosedPort, _) => Behavior::Closed,
        (Backend::Resets, _) => Behavior::Reset,
        (Backend::Silent, _) => Behavior::Silent,
        (Backend::NotHttp, _) => Behavior::Raw(b"-ERR unknown command\r\n"),
    }
}

fn client(plan: &Plan, client_behavior: ClientBehavior, port: u16, authority: &TestCa) -> Client {
    let showing = |issuer: &TestCa| Some(authority.client_with_certificate(&issuer.certificate("ann.example.com")));
    let tls = if plan.listener == Listener::MutualTls {
        showing(authority)
    } else {
        plan.has_tls().then(|| authority.client_config())
    };
    let mut client = Client {
        tls,
        proxy_header: plan.proxy_protocol,
        ..Client::new(plan.protocol, port)
    };
    let gets_reply =
        client_behavior == ClientBehavior::Right && matches!(plan.backend, Backend::Healthy | Backend::Slow);
    if !gets_reply {
        client = client.impatient();
    }
    if plan.lua.is_some() {
        client.path = "/cart";
    }
    match (plan.security, client_behavior) {
        (Some(Security::AddressList), ClientBehavior::NoCredentials | ClientBehavior::WrongCredentials) => {
            client.from = Ipv4Addr::new(127, 0, 0, 2);
        }
        (Some(Security::Cors), _) | (_, ClientBehavior::WrongCredentials) => {
            client.headers.extend(credentials(plan, client_behavior))
        }
        (_, ClientBehavior::NoCredentials) => {}
        _ => client.headers.extend(credentials(plan, client_behavior)),
    }
    match client_behavior {
        ClientBehavior::Right | ClientBehavior::NoCredentials | ClientBehavior::WrongCredentials => client,
        ClientBehavior::WrongHost => Client {
            host: "other.example.com",
            ..client
        },
        ClientBehavior::NoSni => Client { sni: false, ..client },
        ClientBehavior::NoCertificate => Client {
            tls: Some(authority.client_config()),
            ..client
        },
        ClientBehavior::ForeignCertificate => Client {
            tls: showing(&TestCa::new()),
            ..client
        },
        ClientBehavior::Distrusts => Client {
            tls: Some(TestCa::new().client_config()),
            ..client
        },
        ClientBehavior::WrongTls => Client {
            tls: (!plan.has_tls()).then(|| authority.client_config()),
            ..client
        },
        ClientBehavior::NoProxyHeader => Client {
            proxy_header: false,
            ..client
        },
        ClientBehavior::Junk => Client {
            protocol: Protocol::Junk,
            ..client
        },
        ClientBehavior::LargeHeaders => client.header("x-large", &"a".repeat(100_000)),
        ClientBehavior::LargeBody => Client { body: 4096, ..client },
        ClientBehavior::Cancels => Client {
            timeout: Duration::from_millis(700),
            ..client
        },
    }
}

/// The header that the SecurityPolicy checks.
fn credentials(plan: &Plan, client_behavior: ClientBehavior) -> Option<(&'static str, String)> {
    let token = format!("Bearer {ANN_TOKEN}");
    let (name, right, wrong) = match plan.security? {
        Security::Jwt => ("authorization", token.as_str(), "Bearer not.a.token"),
        Security::ApiKey => ("x-api-key", "right", "wrong"),
        Security::BasicAuth => ("authorization", "Basic YW5uOnNlY3JldA==", "Basic YW5uOndyb25n"),
        Security::Cors => ("origin", "https://app.example.com", "https://other.example.com"),
        Security::ExtAuth | Security::ExtAuthDown | Security::ExtAuthFailsOpen => ("authorization", "right", "wrong"),
        Security::AddressList => return None,
    };
    Some((
        name,
        if client_behavior == ClientBehavior::WrongCredentials {
            wrong
        } else {
            right
        }
        .to_owned(),
    ))
}
