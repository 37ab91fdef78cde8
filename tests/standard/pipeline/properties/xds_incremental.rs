//! After any sequence of changes the incremental translation is byte-equal to one from an empty cache.

use std::sync::Arc;

use gateway_api::diagnostic::Diagnostic;
use gateway_api::extension_server::HookResponses;
use gateway_ir::destination::{
    AppProtocol, BackendCluster, BackendClusterRef, DestinationAddressType, DestinationEndpoint, DestinationSetting,
    RouteDestination,
};
use gateway_ir::listener::CoreListenerDetails;
use gateway_ir::listener::client_settings::{Http1Settings, Http3Settings};
use gateway_ir::listener::http::HttpListener;
use gateway_ir::listener::tcp::{TcpListener, TcpRoute, Tls, TlsInspectorConfig};
use gateway_ir::metadata::ResourceMetadata;
use gateway_ir::route::credential_injection::CredentialInjection;
use gateway_ir::route::custom_response::CustomResponse;
use gateway_ir::route::header::AddHeader;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::session_persistence::{CookieBasedSessionPersistence, SessionPersistence};
use gateway_ir::route::string_match::StringMatch;
use gateway_ir::security::cors::Cors;
use gateway_ir::telemetry::metrics::Metrics;
use gateway_ir::tls::{TlsCertificate, TlsConfig};
use gateway_ir::xds::Xds;
use gateway_pipeline_tests::wire;
use gateway_xds::message::encode;
use gateway_xds::table::ResourceType;
use gateway_xds::{self as xds, PlainName, TranslatedXds, ValidationCache, WireCache, XdsBuildCache, XdsBuildOptions};
use proptest::prelude::{Just, Strategy, any, prop_oneof};
use proptest::test_runner::{Config, TestRunner};
use prost::Message as _;

/// One change of the IR. Numbers choose among what is there, modulo how much there is.
#[derive(Clone, Debug)]
enum Step {
    AddRoute {
        listener: usize,
        at: usize,
        route: Route,
    },
    RemoveRoute {
        listener: usize,
        at: usize,
    },
    ReplaceRoute {
        listener: usize,
        at: usize,
        route: Route,
    },
    ChangeEndpoint {
        listener: usize,
        at: usize,
        host: u8,
    },
    SwapRoutes {
        listener: usize,
        one: usize,
        other: usize,
    },
    AddListener {
        name: u8,
        port: u8,
        tls: bool,
        routes: Vec<Route>,
    },
    RemoveListener {
        listener: usize,
    },
    SwapListeners {
        one: usize,
        other: usize,
    },
    ShareRoute {
        from: usize,
        at: usize,
        to: usize,
    },
    ToggleHttp1 {
        listener: usize,
    },
    ToggleHttp3 {
        listener: usize,
    },
    Certificate {
        listener: usize,
        name: u8,
        content: u8,
    },
    ToggleOverlap {
        listener: usize,
    },
    ToggleClientValidation {
        listener: usize,
    },
    ToggleWildcard {
        listener: usize,
    },
    ToggleMetrics,
    SharedCluster {
        name: u8,
        host: Option<u8>,
    },
    TcpListener {
        port: u8,
        routes: u8,
    },
    ChangeTcpRoute {
        listener: usize,
        at: usize,
        host: u8,
        server_name: u8,
    },
    Nothing,
}

/// A route drawn from few names, hosts and destinations, so that sequences meet the same ones again.
#[derive(Clone, Debug)]
struct Route {
    name: u8,
    host: u8,
    path: u8,
    destination: u8,
    endpoint: u8,
    kind: u8,
}

fn routes() -> impl Strategy<Value = Route> {
    (0..6u8, 0..4u8, 0..3u8, 0..4u8, 0..4u8, 0..9u8).prop_map(|(name, host, path, destination, endpoint, kind)| Route {
        name,
        host,
        path,
        destination,
        endpoint,
        kind,
    })
}

fn steps() -> impl Strategy<Value = Step> {
    let index = any::<usize>;
    prop_oneof![
        6 => (index(), index(), routes()).prop_map(|(listener, at, route)| Step::AddRoute { listener, at, route }),
        3 => (index(), index()).prop_map(|(listener, at)| Step::RemoveRoute { listener, at }),
        4 => (index(), index(), routes()).prop_map(|(listener, at, route)| Step::ReplaceRoute { listener, at, route }),
        4 => (index(), index(), 0..4u8).prop_map(|(listener, at, host)| Step::ChangeEndpoint { listener, at, host }),
        2 => (index(), index(), index()).prop_map(|(listener, one, other)| Step::SwapRoutes { listener, one, other }),
        2 => (0..4u8, 0..2u8, any::<bool>(), proptest::collection::vec(routes(), 0..4))
            .prop_map(|(name, port, tls, routes)| Step::AddListener { name, port, tls, routes }),
        1 => index().prop_map(|listener| Step::RemoveListener { listener }),
        1 => (index(), index()).prop_map(|(one, other)| Step::SwapListeners { one, other }),
        2 => (index(), index(), index()).prop_map(|(from, at, to)| Step::ShareRoute { from, at, to }),
        1 => index().prop_map(|listener| Step::ToggleHttp1 { listener }),
        1 => index().prop_map(|listener| Step::ToggleHttp3 { listener }),
        2 => (index(), 0..2u8, 0..3u8).prop_map(|(listener, name, content)| Step::Certificate { listener, name, content }),
        2 => index().prop_map(|listener| Step::ToggleOverlap { listener }),
        1 => index().prop_map(|listener| Step::ToggleClientValidation { listener }),
        2 => index().prop_map(|listener| Step::ToggleWildcard { listener }),
        2 => (index(), index(), 0..3u8, 0..2u8)
            .prop_map(|(listener, at, host, server_name)| Step::ChangeTcpRoute { listener, at, host, server_name }),
        1 => Just(Step::ToggleMetrics),
        2 => (0..2u8, proptest::option::of(0..3u8)).prop_map(|(name, host)| Step::SharedCluster { name, host }),
        1 => (0..3u8, 0..3u8).prop_map(|(port, routes)| Step::TcpListener { port, routes }),
        1 => Just(Step::Nothing),
    ]
}

fn setting(name: &str, host: u8) -> DestinationSetting {
    // Host 3 is broken: Envoy takes no empty address.
    let host = if host == 3 {
        String::new()
    } else {
        format!("10.0.0.{host}")
    };
    DestinationSetting {
        name: format!("{name}/backend/0").into(),
        weight: Some(1),
        protocol: Some(AppProtocol::Http),
        address_type: Some(DestinationAddressType::Ip),
        endpoints: vec![DestinationEndpoint::at(host, 80)],
        ..DestinationSetting::default()
    }
}

fn metadata_header() -> AddHeader {
    let header = serde_json::json!({"name": "x-from", "value": ["%METADATA(ROUTE:envoy-gateway)%"]});
    serde_json::from_value(header).expect("it is a header")
}

fn route(source: &Route) -> Arc<HttpRoute> {
    let Route {
        name,
        host,
        path,
        destination,
        endpoint,
        kind,
    } = source;
    let destination = format!("destination-{destination}");
    let mut made = HttpRoute {
        name: format!("route-{name}").into(),
        hostname: format!("host-{host}.example.com").into(),
        path_match: Some(StringMatch {
            prefix: Some(format!("/{path}")),
            ..StringMatch::default()
        }),
        metadata: Some(Arc::new(ResourceMetadata {
            kind: "HTTPRoute".to_owned(),
            name: format!("route-{name}"),
            ..ResourceMetadata::default()
        })),
        destination: Some(Arc::new(RouteDestination {
            settings: vec![setting(&destination, *endpoint)],
            name: destination.into(),
            ..RouteDestination::default()
        })),
        ..HttpRoute::default()
    };
    if (*path, *endpoint, *kind) == (0, 0, 8) {
        made.add_response_headers = vec![metadata_header()];
    }
    match kind {
        0 => made.cors = Some(Box::new(Cors::default())),
        1 => {
            made.session_persistence = Some(Box::new(SessionPersistence {
                cookie: Some(CookieBasedSessionPersistence {
                    name: format!("cookie-{path}"),
                    path: None,
                    ttl: None,
                }),
                header: None,
            }));
        }
        2 => {
            made.credential_injection = Some(Box::new(CredentialInjection {
                name: format!("credential-{path}"),
                credential: vec![*endpoint].into(),
                ..CredentialInjection::default()
            }));
        }
        3 => {
            made.destination = None;
            let length = if *endpoint == 0 {
                1_100_000
            } else {
                usize::from(*endpoint) * 5_000
            };
            made.direct_response = Some(Box::new(CustomResponse {
                body: vec![b'x'; length].into(),
                status_code: Some(200),
                ..CustomResponse::default()
            }));
        }
        // Invalid: no destination.
        4 => made.destination = None,
        5 => {
            made.destination = Some(Arc::new(RouteDestination {
                name: "shared-user".into(),
                backend_cluster_refs: vec![BackendClusterRef {
                    name: format!("shared-{}", path % 2).into(),
                    http3: false,
                    weight: Some(1),
                }],
                ..RouteDestination::default()
            }));
        }
        _ => {}
    }
    Arc::new(made)
}

fn listener(name: u8, port: u8, tls: bool, sources: &[Route]) -> HttpListener {
    HttpListener {
        core: CoreListenerDetails {
            name: format!("listener-{name}"),
            address: "0.0.0.0".to_owned(),
            port: 10_080 + u32::from(port),
            external_port: 80 + u32::from(port),
            ..CoreListenerDetails::default()
        },
        hostnames: vec![if tls {
            format!("host-{name}.example.com")
        } else {
            "*".to_owned()
        }],
        tls: tls.then(TlsConfig::default),
        routes: sources.iter().map(route).collect(),
        ..HttpListener::default()
    }
}

fn pick<T>(list: &mut [T], at: usize) -> Option<&mut T> {
    let length = list.len();
    list.get_mut(at.checked_rem(length)?)
}

/// Changes the routes of one listener.
fn change_routes(ir: &mut Xds, listener: usize, change: impl FnOnce(&mut Vec<Arc<HttpRoute>>)) {
    if let Some(listener) = pick(&mut ir.http, listener) {
        let mut routes = listener.routes.to_vec();
        change(&mut routes);
        listener.routes = routes.into();
    }
}

fn apply(ir: &mut Xds, step: &Step) {
    match step {
        Step::AddRoute {
            listener,
            at,
            route: source,
        } => {
            change_routes(ir, *listener, |routes| {
                routes.insert(at % (routes.len() + 1), route(source))
            });
        }
        Step::RemoveRoute { listener, at } => change_routes(ir, *listener, |routes| {
            if !routes.is_empty() {
                routes.remove(at % routes.len());
            }
        }),
        Step::ReplaceRoute {
            listener,
            at,
            route: source,
        } => change_routes(ir, *listener, |routes| {
            if let Some(old) = pick(routes, *at) {
                *old = route(source);
            }
        }),
        Step::ChangeEndpoint { listener, at, host } => change_routes(ir, *listener, |routes| {
            let Some(old) = pick(routes, *at) else { return };
            let mut changed = (**old).clone();
            if let Some(destination) = &mut changed.destination {
                let mut other = (**destination).clone();
                let name = other.name.to_string();
                other.settings = vec![setting(&name, *host)];
                *destination = Arc::new(other);
            }
            *old = Arc::new(changed);
        }),
        Step::SwapRoutes { listener, one, other } => change_routes(ir, *listener, |routes| {
            if !routes.is_empty() {
                let length = routes.len();
                routes.swap(one % length, other % length);
            }
        }),
        Step::AddListener {
            name,
            port,
            tls,
            routes,
        } => {
            let new = listener(*name, *port, *tls, routes);
            ir.http.retain(|known| known.core.name != new.core.name);
            ir.http.push(new);
        }
        Step::RemoveListener { listener } => {
            if ir.http.len() > 1 {
                ir.http.remove(listener % ir.http.len());
            }
        }
        Step::SwapListeners { one, other } => {
            let length = ir.http.len();
            ir.http.swap(one % length, other % length);
        }
        Step::ShareRoute { from, at, to } => {
            let mut shared = None;
            change_routes(ir, *from, |routes| {
                shared = pick(routes, *at).map(|route| Arc::clone(route))
            });
            change_routes(ir, *to, |routes| routes.extend(shared));
        }
        Step::ToggleHttp1 { listener } => {
            if let Some(listener) = pick(&mut ir.http, *listener) {
                listener.http1 = match listener.http1 {
                    None => Some(Http1Settings {
                        enable_trailers: true,
                        ..Http1Settings::default()
                    }),
                    Some(_) => None,
                };
            }
        }
        Step::ToggleHttp3 { listener } => {
            if let Some(listener) = pick(&mut ir.http, *listener) {
                listener.http3 = match listener.http3 {
                    None => Some(Http3Settings::default()),
                    Some(_) => None,
                };
            }
        }
        Step::Certificate {
            listener,
            name,
            content,
        } => {
            if let Some(tls) = pick(&mut ir.http, *listener).and_then(|listener| listener.tls.as_mut()) {
                tls.certificates = vec![TlsCertificate {
                    name: format!("certificate-{name}"),
                    certificate: vec![*content].into(),
                    private_key: vec![*content].into(),
                    ..TlsCertificate::default()
                }];
            }
        }
        Step::ToggleOverlap { listener } => {
            if let Some(listener) = pick(&mut ir.http, *listener) {
                listener.tls_overlaps = listener.tls.is_some() && !listener.tls_overlaps;
            }
        }
        Step::ToggleClientValidation { listener } => {
            if let Some(tls) = pick(&mut ir.http, *listener).and_then(|listener| listener.tls.as_mut()) {
                tls.client_validation_enabled = !tls.client_validation_enabled;
            }
        }
        Step::ToggleWildcard { listener } => {
            if let Some(listener) = pick(&mut ir.http, *listener) {
                let is_wildcard = listener.hostnames == ["*.example.com"];
                let hostname = if is_wildcard { "a.example.com" } else { "*.example.com" };
                listener.hostnames = vec![hostname.to_owned()];
            }
            change_routes(ir, *listener, |routes| {
                if let Some(first) = routes.first_mut() {
                    Arc::make_mut(first).hostname = "*.example.com".into();
                }
            });
        }
        Step::ChangeTcpRoute {
            listener,
            at,
            host,
            server_name,
        } => {
            if let Some(route) = pick(&mut ir.tcp, *listener).and_then(|listener| pick(&mut listener.routes, *at)) {
                route.tls = Some(Tls {
                    inspector: Some(TlsInspectorConfig {
                        snis: vec![format!("tcp-{server_name}.example.com")],
                    }),
                    terminate: None,
                });
                if let Some(destination) = &mut route.destination {
                    Arc::make_mut(destination).settings = vec![setting("tcp", *host)];
                }
            }
        }
        Step::ToggleMetrics => {
            ir.metrics = match ir.metrics {
                None => Some(Metrics {
                    enable_virtual_host_stats: true,
                    ..Metrics::default()
                }),
                Some(_) => None,
            };
        }
        Step::SharedCluster { name, host } => {
            let name: Arc<str> = format!("shared-{name}").into();
            ir.backend_clusters.retain(|known| known.name != name);
            if let Some(host) = host {
                ir.backend_clusters.push(BackendCluster {
                    setting: Some(setting(&name, *host)),
                    name,
                    ..BackendCluster::default()
                });
            }
        }
        Step::TcpListener { port, routes } => {
            let core = CoreListenerDetails {
                name: format!("tcp-{port}"),
                address: "0.0.0.0".to_owned(),
                port: 10_080 + u32::from(*port),
                ..CoreListenerDetails::default()
            };
            ir.tcp.retain(|known| known.core.name != core.name);
            let routes = (0..*routes)
                .map(|index| TcpRoute {
                    name: format!("tcp-{port}-{index}"),
                    destination: Some(Arc::new(RouteDestination {
                        name: format!("tcp-{index}").into(),
                        settings: vec![setting("tcp", index)],
                        ..RouteDestination::default()
                    })),
                    ..TcpRoute::default()
                })
                .collect();
            ir.tcp.push(TcpListener {
                core,
                routes,
                ..TcpListener::default()
            });
        }
        Step::Nothing => {}
    }
}

/// What is kept from one translation to the next.
#[derive(Default)]
struct Caches {
    build: XdsBuildCache,
    finish: ValidationCache,
}

/// Translates `ir` without extension server responses.
fn translate(ir: &Xds, options: &XdsBuildOptions, caches: &mut Caches) -> Result<TranslatedXds, Vec<Diagnostic>> {
    let draft = xds::translate(&Arc::new(ir.clone()), options, &mut caches.build)?;
    Ok(draft.finish(options, &HookResponses::new(), &mut caches.finish))
}

/// Every resource as text, for a readable failure.
fn summary(translated: &TranslatedXds) -> Vec<String> {
    let of = |kind: ResourceType| {
        translated
            .table
            .of(kind)
            .iter()
            .map(move |resource| format!("{} {} {}", kind.label(), resource.name, resource.version_info()))
    };
    ResourceType::ALL.into_iter().flat_map(of).collect()
}

#[test]
fn an_incremental_translation_equals_one_from_an_empty_cache() {
    let mut runner = TestRunner::new(Config {
        cases: 60,
        ..Config::default()
    });
    let sequences = proptest::collection::vec(steps(), 1..40);
    let result = runner.run(&sequences, |sequence| {
        let options = XdsBuildOptions::default();
        let mut ir = Xds {
            http: vec![
                listener(0, 0, false, &[]),
                listener(1, 1, true, &[]),
                listener(2, 1, true, &[]),
            ],
            ..Xds::default()
        };
        let mut cache = Caches::default();
        let mut wire_cache = WireCache::default();
        let mut last = None;
        for step in &sequence {
            apply(&mut ir, step);
            let incremental = translate(&ir, &options, &mut cache).expect("names are unique");
            let fresh = translate(&ir, &options, &mut Caches::default()).expect("names are unique");
            assert_eq!(summary(&incremental), summary(&fresh), "after {step:?}");
            assert_eq!(incremental.table, fresh.table);
            assert_eq!(incremental.problems, fresh.problems, "after {step:?}");

            let table = Arc::new(incremental.table);
            let sent = wire_cache.update(&table, &ir);
            let fresh_sent = WireCache::default().update(&table, &ir);
            assert_eq!(sent.readers, fresh_sent.readers, "after {step:?}");
            assert!(sent.resources == fresh_sent.resources, "after {step:?}");
            last = Some((table, sent));
        }
        let (table, sent) = last.expect("a sequence has a step");
        assert_eq!(
            wire::violations(&table, &sent.resources, &sent.readers),
            [] as [&str; 0]
        );
        Ok(())
    });
    if let Err(failure) = result {
        panic!("{failure}");
    }
}

#[test]
fn spliced_route_configuration_equals_prost_encoding() {
    let sources: Vec<Route> = (0..40u8)
        .map(|index| Route {
            name: index,
            host: index % 7,
            path: index % 3,
            destination: index,
            endpoint: 1,
            kind: index % 9,
        })
        .collect();
    let metrics = Some(Metrics {
        enable_virtual_host_stats: true,
        ..Metrics::default()
    });
    for metrics in [None, metrics] {
        let ir = Xds {
            http: vec![
                listener(0, 0, false, &sources[..20]),
                listener(1, 0, false, &sources[20..]),
            ],
            metrics,
            ..Xds::default()
        };
        let made = translate(&ir, &XdsBuildOptions::default(), &mut Caches::default()).expect("the IR is right");
        let route = made
            .table
            .of(ResourceType::Route)
            .iter()
            .find(|resource| PlainName::of(&resource.name).as_str() == "listener-0");
        let route = route.expect("both listeners share it");
        let decoded = envoy_types::pb::envoy::config::route::v3::RouteConfiguration::decode(route.body.as_ref())
            .expect("it decodes");
        assert_eq!(decoded.virtual_hosts.len(), 14);
        assert_eq!(encode::encode(&decoded), route.body);
    }
}

#[test]
fn an_endpoint_changes_no_resource_but_its_assignment() {
    let sources: Vec<Route> = (0..6u8)
        .map(|index| Route {
            name: index,
            host: 0,
            path: 0,
            destination: index,
            endpoint: 1,
            kind: 8,
        })
        .collect();
    let mut ir = Xds {
        http: vec![listener(0, 0, false, &sources)],
        ..Xds::default()
    };
    let mut cache = Caches::default();
    let before = translate(&ir, &XdsBuildOptions::default(), &mut cache).expect("the IR is right");
    apply(
        &mut ir,
        &Step::ChangeEndpoint {
            listener: 0,
            at: 3,
            host: 2,
        },
    );
    let after = translate(&ir, &XdsBuildOptions::default(), &mut cache).expect("the IR is right");
    for kind in ResourceType::ALL {
        let changes = before.table.of(kind).changes(after.table.of(kind)).count();
        assert_eq!(
            changes,
            usize::from(kind == ResourceType::Endpoints),
            "{}",
            kind.label()
        );
    }
    let old = before.table.of(ResourceType::Route);
    let new = after.table.of(ResourceType::Route);
    let same = old
        .iter()
        .zip(new.iter())
        .all(|(old, new)| old.body.as_ptr() == new.body.as_ptr());
    assert!(same, "the route configuration wasn't encoded again");
}

#[test]
fn renewals_and_endpoints_encode_no_listener_or_route_configuration() {
    // Each route has CORS, which its filter chain depends on.
    let tenant = |index: u8| {
        let source = Route {
            name: index,
            host: index,
            path: 0,
            destination: index,
            endpoint: 1,
            kind: 0,
        };
        listener(index, 1, true, &[source])
    };
    let certificate = |content| Step::Certificate {
        listener: 1,
        name: 0,
        content,
    };
    let tcp_endpoint = |host| Step::ChangeTcpRoute {
        listener: 0,
        at: 0,
        host,
        server_name: 0,
    };
    let endpoint = Step::ChangeEndpoint {
        listener: 2,
        at: 0,
        host: 2,
    };
    let mut ir = Xds {
        http: (0..3).map(tenant).collect(),
        ..Xds::default()
    };
    for step in [
        certificate(1),
        Step::TcpListener { port: 1, routes: 2 },
        tcp_endpoint(1),
    ] {
        apply(&mut ir, &step);
    }

    let options = XdsBuildOptions::default();
    let mut caches = Caches::default();
    let mut before = translate(&ir, &options, &mut caches).expect("the IR is right");
    for (step, changed_kind) in [
        (certificate(2), ResourceType::Secret),
        (endpoint, ResourceType::Endpoints),
        (tcp_endpoint(2), ResourceType::Endpoints),
    ] {
        apply(&mut ir, &step);
        let after = translate(&ir, &options, &mut caches).expect("the IR is right");
        for kind in ResourceType::ALL {
            let changes = before.table.of(kind).changes(after.table.of(kind)).count();
            assert_eq!(changes, usize::from(kind == changed_kind), "{kind:?} after {step:?}");
        }
        for kind in [ResourceType::Listener, ResourceType::Route] {
            let mut pairs = before.table.of(kind).iter().zip(after.table.of(kind).iter());
            assert!(pairs.all(|(old, new)| Arc::ptr_eq(old, new)), "{kind:?} after {step:?}");
        }
        before = after;
    }
}
