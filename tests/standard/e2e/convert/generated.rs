//! Generated Ingresses, served by nginx with the configuration that ingress-nginx writes for them, and converted.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use gateway_convert::options::Options;
use gateway_convert::proof::outcome::Outcome;
use gateway_convert::proof::prove;
use gateway_plugin_input::exit::Exit;
use gateway_tests::backend::EchoBackend;
use gateway_tests::client::{TestResponse, get};
use gateway_tests::conversion::{CONTROLLER_CONFIG, conversion_of, stand_in_certificate};
use gateway_tests::manifests::service;
use gateway_tests::plugin::plugin;
use gateway_tests::ports;
use gateway_tests::rng::SeededRng;
use serde_json::json;

use super::ConvertedGateway;
use super::nginx::Nginx;

const HOSTS: usize = 40;
const SERVICES: [&str; 3] = ["red", "green", "blue"];
const SEGMENTS: &[&str] = &["/a", "/b", "/ab", "/A", "/a.b", "/@a", "/v1"];
const PLAIN_ENDS: &[&str] = &["", "", "/"];
const REGEX_ENDS: &[&str] = &[
    "",
    "/",
    "$",
    "(/|$)(.*)",
    "/(.*)",
    "/([0-9]+)/(x|yy)",
    "/?(.*)",
    "[a-c]*",
];

const PLAIN_ANNOTATIONS: &[(&str, &str)] = &[
    ("enable-access-log", "true"),
    ("enable-access-log", "true"),
    // The other spellings of a path are derived only for a protected one.
    ("denylist-source-range", "10.0.0.0/8"),
    ("whitelist-source-range", "10.0.0.0/8"),
    ("permanent-redirect", "https://other.example.com/x"),
    ("temporal-redirect", "https://other.example.com/x?a=%20#b"),
    ("app-root", "/start"),
];
const REGEX_ANNOTATIONS: &[(&str, &str)] = &[
    ("use-regex", "true"),
    ("rewrite-target", "/"),
    ("rewrite-target", "/$2"),
    ("rewrite-target", "/to/$1"),
    ("rewrite-target", "https://other.example.com/y"),
];

/// A controller that doesn't validate annotations. With validation, it refuses a redirect whose URL has `%` or `#`.
const CONTROLLER: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: ingress-nginx-controller, namespace: ingress-nginx}
spec:
  template:
    spec:
      containers:
      - name: controller
        args:
        - /nginx-ingress-controller
        - --configmap=ingress-nginx/ingress-nginx-controller
        - --enable-annotation-validation=false";

/// An Ingress with one path.
struct Generated {
    path: String,
    is_exact: bool,
    annotation: (&'static str, &'static str),
    service: usize,
}

/// The Ingresses of one host, the oldest first.
fn generate_host(rng: &mut SeededRng) -> Vec<Generated> {
    let is_regex = rng.below(2) == 0;
    let mut ingresses: Vec<Generated> = Vec::new();
    for index in 0..=rng.below(5) {
        let segments: String = (0..rng.below(3)).map(|_| SEGMENTS[rng.below(SEGMENTS.len())]).collect();
        let (ends, annotations) = if is_regex && (index == 0 || rng.below(2) == 0) {
            (REGEX_ENDS, REGEX_ANNOTATIONS)
        } else {
            (PLAIN_ENDS, PLAIN_ANNOTATIONS)
        };
        let path = if segments.is_empty() {
            "/".to_owned()
        } else {
            segments + ends[rng.below(ends.len())]
        };
        // nginx refuses two locations that are the same.
        if !ingresses
            .iter()
            .any(|other| other.path.trim_end_matches('/') == path.trim_end_matches('/'))
        {
            let is_exact = path != "/" && rng.below(4) == 0;
            let annotation = annotations[rng.below(annotations.len())];
            ingresses.push(Generated {
                path,
                is_exact,
                annotation,
                service: rng.below(SERVICES.len()),
            });
        }
    }
    ingresses
}

fn manifests(host: usize, ingresses: &[Generated]) -> String {
    let manifest = |(
        index,
        Generated {
            path,
            is_exact,
            annotation: (name, value),
            service,
        },
    ): (usize, &Generated)| {
        let backend = json!({"service": {"name": SERVICES[*service], "port": {"number": 80}}});
        let path = json!({"path": path, "pathType": if *is_exact { "Exact" } else { "ImplementationSpecific" }, "backend": backend});
        let metadata = json!({
            "name": format!("h{host}-{index}"),
            "creationTimestamp": format!("202{index}-01-01T00:00:00Z"),
            "annotations": {format!("nginx.ingress.kubernetes.io/{name}"): value},
        });
        let rule = json!({"host": format!("h{host}.example.com"), "http": {"paths": [path]}});
        let spec = json!({"ingressClassName": "nginx", "rules": [rule]});
        format!(
            "---\n{}\n",
            json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata, "spec": spec})
        )
    };
    ingresses.iter().enumerate().map(manifest).collect()
}

/// The `server` block for the Ingresses of a host. `ports` has those of the Services, and last that of the 404 backend.
fn server(host: usize, ingresses: &[Generated], ports: &[u16]) -> String {
    let root = Generated {
        path: "/".to_owned(),
        is_exact: false,
        annotation: ingresses[0].annotation,
        service: SERVICES.len(),
    };
    let mut locations: Vec<&Generated> = ingresses.iter().collect();
    if !ingresses.iter().any(|ingress| ingress.path == "/") {
        locations.push(&root);
    }
    locations.sort_by_key(|location| Reverse((location.path.len(), &location.path)));
    let rewrites =
        |location: &Generated| location.annotation.0 == "rewrite-target" && location.annotation.1 != location.path;
    let is_regex = locations
        .iter()
        .any(|location| location.annotation.0 == "use-regex" || rewrites(location));
    let mut text = format!("server {{ listen 127.0.0.1:PORT; server_name h{host}.example.com;\n");
    if let Some(ingress) = ingresses.iter().find(|ingress| ingress.annotation.0 == "app-root") {
        text += &format!(
            "if ($uri = /) {{ return 302 $scheme://$http_host{}; }}\n",
            ingress.annotation.1
        );
    }
    for location @ Generated {
        path,
        is_exact,
        annotation,
        service,
    } in locations
    {
        let directive = match *annotation {
            ("rewrite-target", target) if rewrites(location) => format!("rewrite \"(?i){path}\" {target} break;"),
            ("permanent-redirect", url) => format!("return 301 \"{url}\";"),
            ("temporal-redirect", url) => format!("return 302 \"{url}\";"),
            // The added root has no rule, so it isn't protected: it returns 404 to everyone.
            ("whitelist-source-range", range) if *service < SERVICES.len() => format!("allow {range}; deny all;"),
            ("denylist-source-range", range) => format!("deny {range};"),
            _ => String::new(),
        };
        let matches = match (is_regex, is_exact, path.ends_with('/')) {
            (true, _, _) => vec![format!("~* \"^{path}\"")],
            (false, true, _) => vec![format!("= {path}")],
            (false, false, true) => vec![path.clone()],
            (false, false, false) => vec![format!("{path}/"), format!("= {path}")],
        };
        for matched in matches {
            text += &format!(
                "location {matched} {{ {directive} proxy_pass http://127.0.0.1:{}; }}\n",
                ports[*service]
            );
        }
    }
    text + "}\n"
}

/// A response in the words of [`Outcome`]. `port` is the listener's, which stands for port 80.
fn describe(response: &TestResponse, port: u16) -> String {
    match (response.status, response.header("location")) {
        (200, _) if !response.backend().is_empty() => {
            format!(
                "{} at default/{}:80",
                response.echoed("path").as_str().unwrap_or_default(),
                response.backend()
            )
        }
        (status, Some(location)) => format!("{status} to {}", location.replace(&format!(":{port}/"), "/")),
        (status, None) => status.to_string(),
    }
}

/// `SEED` selects other Ingresses.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn prediction_equals_nginx_and_envoy_differs_only_as_reported() {
    let mut rng = SeededRng::new(std::env::var("SEED").map_or(1, |seed| seed.parse().expect("a number")));
    let hosts: Vec<_> = (0..HOSTS).map(|_| generate_host(&mut rng)).collect();
    let mut backends = Vec::new();
    for name in SERVICES {
        backends.push(EchoBackend::start(name).await);
    }
    let not_found = Nginx::start(ports::server(0), "").await;
    let ports: Vec<u16> = backends
        .iter()
        .map(|backend| backend.port)
        .chain([not_found.port])
        .collect();
    let servers: String = hosts
        .iter()
        .enumerate()
        .map(|(host, ingresses)| server(host, ingresses, &ports))
        .collect();
    let ingresses: String = hosts
        .iter()
        .enumerate()
        .map(|(host, ingresses)| manifests(host, ingresses))
        .collect();
    let services = SERVICES
        .iter()
        .zip(&ports)
        .map(|(name, port)| service("default", name, &[("127.0.0.1", *port)]));
    let nginx = Nginx::start(ports::server(1), &servers).await;
    let gateway = ConvertedGateway::start(
        &format!("{ingresses}---\n{CONTROLLER}"),
        &services.collect::<Vec<_>>().join("---"),
    );
    let conversion =
        conversion_of(&[CONTROLLER, CONTROLLER_CONFIG, &ingresses], &Options::default()).expect("a conversion");
    let check = prove(&conversion, &stand_in_certificate());
    assert!(
        check.holds(),
        "{:#?}",
        check.differences.iter().find(|difference| difference.known.is_none())
    );
    let known: BTreeSet<&str> = check
        .differences
        .iter()
        .map(|difference| difference.request.as_str())
        .collect();
    gateway_tests::wait::until("Envoy listens", async || {
        get("unknown.invalid/").send(gateway.http).await
    })
    .await;

    let mut wrong = Vec::new();
    let mut compared = 0;
    // Requests come from this host, which no list names.
    for probe in conversion.probes.iter().filter(|probe| {
        probe
            .request
            .from
            .is_none_or(|from| !from.to_string().starts_with("10."))
    }) {
        let request = get(&format!("{}{}", probe.request.host, probe.request.target));
        let predicted = &probe.prediction.outcome;
        if *predicted == Outcome::Closed {
            continue;
        }
        let of_nginx = describe(&request.send(nginx.port).await.expect("nginx responds"), nginx.port);
        let of_envoy = describe(&request.send(gateway.http).await.expect("Envoy responds"), gateway.http);
        if of_nginx != predicted.to_string()
            || (of_envoy != of_nginx) != known.contains(probe.request.to_string().as_str())
        {
            wrong.push(format!(
                "{}: predicted {predicted}, nginx {of_nginx}, Envoy {of_envoy}",
                probe.request
            ));
        }
        compared += 1;
    }
    assert!(
        wrong.is_empty(),
        "{servers}\n{} of {compared} requests:\n{}",
        wrong.len(),
        wrong.join("\n")
    );
    assert!(compared > 10 * HOSTS, "only {compared} requests");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn compare_lists_only_the_requests_that_the_gateways_answer_differently() {
    let backend = EchoBackend::start("red").await;
    let served = [Generated {
        path: "/a".to_owned(),
        is_exact: false,
        annotation: PLAIN_ANNOTATIONS[0],
        service: 0,
    }];
    let ingress = manifests(0, &served);
    let not_found = Nginx::start(ports::server(0), "").await;
    let server = server(0, &served, &[backend.port, 0, 0, not_found.port]);
    let gateway = ConvertedGateway::start(&ingress, &service("default", "red", &[("127.0.0.1", backend.port)]));
    get("h0.example.com/a")
        .send_until(gateway.http, |response| response.status == 200, String::new)
        .await;
    let compare = |old: u16| {
        let addresses = [old, gateway.http].map(|port| format!("127.0.0.1:{port}"));
        let run = || {
            plugin(
                &["convert", "-f", "-", "--compare", &addresses[0], &addresses[1]],
                &ingress,
            )
        };
        std::thread::scope(|scope| {
            tokio::task::block_in_place(|| scope.spawn(run).join().expect("the plugin doesn't panic"))
        })
    };
    let same = Nginx::start(ports::server(1), &server).await;
    let (exit, out, err) = compare(same.port);
    assert!(exit == Exit::Success && out.contains(" 0 differ"), "{out}{err}");
    let different = Nginx::start(
        ports::server(2),
        &server.replacen("location", "location /a/below/ { return 403; } location", 1),
    )
    .await;
    let (exit, out, err) = compare(different.port);
    let expected = "http://h0.example.com/a/below/x.js\n  old  403\n  new  200\n";
    assert!(
        exit == Exit::Problem && out.starts_with(expected) && out.contains(" 1 differ"),
        "{out}{err}"
    );
    assert_eq!(compare(ports::CLOSED).0, Exit::Undetermined);
}
