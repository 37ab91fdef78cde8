//! The objects of the soak test: their files, random changes to them, and what Envoy must serve for them.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use gateway_tests::agent::write;
use gateway_tests::backend::EchoBackend;
use gateway_tests::client::{Connection, get, loopback};
use gateway_tests::manifests::{GATEWAY, service};
use gateway_tests::rng::SeededRng;

const ROUTES: usize = 200;
/// The routes with a lower index are never removed.
pub(super) const PERMANENT: usize = 160;
/// Each route has one rule for each path.
pub(super) const PATHS: [&str; 2] = ["/", "/other"];
const SERVICES: usize = 6;
/// Envoy's request timeout in seconds, for a route without a policy.
const DEFAULT_TIMEOUT: usize = 15;

/// Makes Envoy send each route's timeout to the backend, which shows the BackendTrafficPolicy that applies.
const ENVOY_HEADERS: &str = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: headers, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  headers: {enableEnvoyHeaders: true}
";

/// The only two Services that a route ever uses.
pub(super) const fn services_of(route: usize) -> [usize; 2] {
    [route % SERVICES, (route + 1) % SERVICES]
}

#[derive(Default)]
struct Route {
    is_removed: bool,
    /// The value of its response header.
    header: usize,
    /// Whether its rules have exchanged their Services.
    is_moved: bool,
    is_reordered: bool,
    /// The timeout of its BackendTrafficPolicy, in seconds.
    timeout: Option<usize>,
}

impl Route {
    /// The path and the Service of each rule.
    fn rules(&self, index: usize) -> [(&'static str, usize); 2] {
        let [root, other] = PATHS;
        let [a, b] = services_of(index);
        let [first, second] = if self.is_moved {
            [(root, b), (other, a)]
        } else {
            [(root, a), (other, b)]
        };
        if self.is_reordered {
            [second, first]
        } else {
            [first, second]
        }
    }

    fn manifest(&self, index: usize) -> String {
        let mut text = format!(
            "apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: r{index}, namespace: shop}}
spec:
  parentRefs: [{{name: edge, namespace: infra}}]
  hostnames: [r{index}.example.com]
  rules:
"
        );
        let header = self.header;
        for (path, service) in self.rules(index) {
            text += &format!(
                "  - matches: [{{path: {{type: PathPrefix, value: {path}}}}}]
    filters: [{{type: ResponseHeaderModifier, responseHeaderModifier: {{set: [{{name: x-soak, value: v{header}}}]}}}}]
    backendRefs: [{{name: s{service}, port: 80}}]
"
            );
        }
        if let Some(seconds) = self.timeout {
            text += &format!(
                "---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {{name: r{index}, namespace: shop}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: r{index}}}]
  timeout: {{http: {{requestTimeout: {seconds}s}}, tcp: {{connectTimeout: {seconds}s}}}}
"
            );
        }
        text
    }
}

/// A Service with two running backends, called `s<index>-0` and `s<index>-1`.
struct Service {
    backends: [EchoBackend; 2],
    /// The backend that is not an endpoint. With 2, both are endpoints.
    omitted: usize,
}

impl Service {
    fn endpoints(&self) -> impl Iterator<Item = (usize, &EchoBackend)> {
        self.backends.iter().enumerate().filter(|(at, _)| *at != self.omitted)
    }
}

pub(super) struct Objects {
    /// The port of the Gateway's listener.
    pub(super) port: u16,
    /// The number of changes so far, by kind.
    pub(super) changes: BTreeMap<&'static str, usize>,
    folder: PathBuf,
    rng: SeededRng,
    routes: Vec<Route>,
    services: Vec<Service>,
}

impl Objects {
    /// Starts the backends and writes all files.
    pub(super) async fn create(folder: PathBuf, port: u16, seed: u64) -> Self {
        let mut services = Vec::new();
        for index in 0..SERVICES {
            let backends = [
                EchoBackend::start(&format!("s{index}-0")).await,
                EchoBackend::start(&format!("s{index}-1")).await,
            ];
            services.push(Service { backends, omitted: 2 });
        }
        // These are the proportions that random changes lead to, so the configuration keeps its size.
        let route = |index: usize| Route {
            is_removed: index >= PERMANENT.midpoint(ROUTES),
            timeout: (!index.is_multiple_of(3)).then_some(20),
            ..Route::default()
        };
        let routes = (0..ROUTES).map(route).collect();
        let objects = Self {
            port,
            changes: BTreeMap::new(),
            folder,
            rng: SeededRng::new(seed),
            routes,
            services,
        };
        for index in 0..SERVICES {
            objects.write_service(index);
        }
        for index in 0..ROUTES {
            objects.write_route(index);
        }
        objects.write_gateway(0);
        objects
    }

    /// Makes one random change, to one file.
    pub(super) fn change(&mut self) -> anyhow::Result<()> {
        let serial = 1 + self.changes.values().sum::<usize>();
        let kind = match self.rng.below(10) {
            0 => {
                self.write_gateway(serial);
                "Namespace labels changed"
            }
            1 | 2 => {
                let index = self.rng.below(SERVICES);
                let service = self.services.get_mut(index).context("no such Service")?;
                service.omitted = (service.omitted + 1 + self.rng.below(2)) % 3;
                self.write_service(index);
                "endpoints changed"
            }
            3 => {
                let index = PERMANENT + self.rng.below(ROUTES - PERMANENT);
                let route = self.routes.get_mut(index).context("no such route")?;
                route.is_removed = !route.is_removed;
                let kind = if route.is_removed {
                    "routes removed"
                } else {
                    "routes added"
                };
                self.write_route(index);
                kind
            }
            _ => self.edit_route(serial)?,
        };
        *self.changes.entry(kind).or_default() += 1;
        Ok(())
    }

    fn edit_route(&mut self, serial: usize) -> anyhow::Result<&'static str> {
        let index = self.rng.below(PERMANENT);
        let route = self.routes.get_mut(index).context("no such route")?;
        let kind = match (self.rng.below(5), route.timeout) {
            (0, _) => {
                route.header = serial;
                "headers edited"
            }
            (1, _) => {
                route.is_moved = !route.is_moved;
                "routes moved to another backend"
            }
            (2, _) => {
                route.is_reordered = !route.is_reordered;
                "rules reordered"
            }
            (_, None) => {
                route.timeout = Some(20);
                "policies added"
            }
            (3, Some(seconds)) => {
                route.timeout = Some(20 + (seconds + 1) % 10);
                "policies edited"
            }
            (_, Some(_)) => {
                route.timeout = None;
                "policies removed"
            }
        };
        self.write_route(index);
        Ok(kind)
    }

    /// Checks the backend, header and timeout of every rule, and that removed routes return 404.
    pub(super) async fn verify(&self) -> anyhow::Result<()> {
        let mut connection = Connection::open(loopback(self.port)).await?;
        for (index, route) in self.routes.iter().enumerate() {
            for (path, service) in route.rules(index) {
                let url = format!("r{index}.example.com{path}");
                let answer = connection.send(&get(&url)).await?;
                let status = if route.is_removed { 404 } else { 200 };
                ensure!(
                    answer.status == status,
                    "{url}: expected status {status}, got {answer:?}"
                );
                if route.is_removed {
                    continue;
                }
                let endpoints = self.services.get(service).context("no such Service")?.endpoints();
                let backends: Vec<String> = endpoints.map(|(at, _)| format!("s{service}-{at}")).collect();
                ensure!(
                    backends.contains(&answer.backend()),
                    "{url}: expected one of {backends:?}, got {answer:?}"
                );
                let header = format!("v{}", route.header);
                ensure!(
                    answer.header("x-soak") == Some(header.as_str()),
                    "{url}: expected {header}, got {answer:?}"
                );
                let timeout = route.timeout.unwrap_or(DEFAULT_TIMEOUT) * 1_000;
                let seen = answer.seen_header("x-envoy-expected-rq-timeout-ms");
                ensure!(
                    seen == Some(timeout.to_string()),
                    "{url}: expected a timeout of {timeout} ms, got {seen:?}"
                );
            }
        }
        Ok(())
    }

    /// The listener selects namespaces by label, so the agent has to evaluate each change of labels.
    fn write_gateway(&self, revision: usize) {
        let gateway = GATEWAY
            .replace("port: 8080", &format!("port: {}", self.port))
            .replace(
                "labels: {team: shop}",
                &format!("labels: {{team: shop, revision: v{revision}}}"),
            )
            .replace("from: All", "from: Selector, selector: {matchLabels: {team: shop}}");
        write(&self.folder, "gateway.yaml", &[&gateway, ENVOY_HEADERS]);
    }

    fn write_service(&self, index: usize) {
        let endpoints = self.services.get(index).into_iter().flat_map(Service::endpoints);
        let endpoints: Vec<_> = endpoints.map(|(_, backend)| ("127.0.0.1", backend.port)).collect();
        write(
            &self.folder,
            &format!("s{index}.yaml"),
            &[&service("shop", &format!("s{index}"), &endpoints)],
        );
    }

    fn write_route(&self, index: usize) {
        let name = format!("r{index}.yaml");
        match self.routes.get(index).filter(|route| !route.is_removed) {
            Some(route) => write(&self.folder, &name, &[&route.manifest(index)]),
            // A route that starts as removed has no file.
            None => drop(std::fs::remove_file(self.folder.join(name))),
        }
    }
}
