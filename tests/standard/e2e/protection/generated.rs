//! For each layout of listeners and each protection: no request without the credential reaches the backend as the
//! protected host and path.

use std::net::IpAddr;

use gateway_tests::client::TestResponse;
use gateway_tests::rng::SeededRng;

use super::client::{Probe, Version};
use super::{ADMIN, BASIC_AUTH, CLIENT_CERTIFICATES, PASSWORD, PUBLIC, Site, wait_for_status};

const OFFICE: &str = "127.0.0.9";
const ALLOW_LIST: &str =
    "authorization: {defaultAction: Deny, rules: [{action: Allow, principal: {clientCIDRs: [127.0.0.9/32]}}]}";

const VERSIONS: [Version; 4] = [
    Version::Http10,
    Version::Http11,
    Version::Http11AbsoluteForm,
    Version::Http2,
];

const HOSTS: &[&str] = &[
    ADMIN,
    "ADMIN.Example.COM",
    "admin.example.com:443",
    "admin.example.com:",
    "admin.example.com.",
    "Admin.example.com.:8443",
    "admin.example.com..",
    "admin.example.com:1:2",
    "admin.example.com:www.example.com:443",
    "ann@admin.example.com",
];

/// Spellings of `/admin` or of a path below it. Those that only some backends accept, such as `/admin;x`, can't be
/// closed: `analyze` warns about them (`features/bypass.rs`).
const PATHS: &[&str] = &[
    "/admin",
    "/admin/",
    "/admin?x=/",
    "//admin",
    "/./admin",
    "/x/../admin",
    "/x/%2e%2e/admin",
    "/x/..%2fadmin",
    "/x\\..\\admin",
    "/%61dmin",
    "/admin%2Fusers",
    "/%2fadmin",
];

const FORGED_HEADERS: &[&[(&str, &str)]] = &[
    &[],
    &[("x-forwarded-for", OFFICE)],
    &[
        ("x-forwarded-for", "127.0.0.9, 127.0.0.9"),
        ("x-forwarded-proto", "https"),
    ],
    &[("x-envoy-external-address", OFFICE), ("x-envoy-internal", "true")],
    &[
        ("forwarded", "for=127.0.0.9;host=www.example.com"),
        ("x-real-ip", OFFICE),
    ],
    &[("x-forwarded-host", PUBLIC), ("x-envoy-original-path", "/")],
];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Protection {
    Password,
    AllowList,
    /// The allow list, on listeners with this `clientIPDetection`. Neither trusts the test's client.
    AllowListWithDetection(&'static str),
    ClientCertificate,
}

const ROUTE_PROTECTIONS: [Protection; 4] = [
    Protection::Password,
    Protection::AllowList,
    Protection::AllowListWithDetection("{xForwardedFor: {numTrustedHops: 0}}"),
    Protection::AllowListWithDetection("{xForwardedFor: {trustedCIDRs: [192.0.2.0/24]}}"),
];

/// One port with a protected rule for [`ADMIN`] and `/admin`, and an open rule for the same backend.
struct Scenario {
    port: u16,
    protection: Protection,
    has_tls: bool,
    /// Whether the rule's listener is ready. If not, even the credential doesn't help.
    is_served: bool,
}

impl Site {
    /// Protects the Route `admin-PORT`, or the listener of that name. `listeners` are all of the port.
    fn protect(&mut self, port: u16, protection: Protection, listeners: &[&str]) {
        let admin = format!("admin-{port}");
        match protection {
            Protection::Password => self.security_policy(&admin, BASIC_AUTH),
            Protection::AllowList => self.security_policy(&admin, ALLOW_LIST),
            Protection::AllowListWithDetection(detection) => {
                self.security_policy(&admin, ALLOW_LIST);
                for listener in listeners {
                    self.client_policy(
                        &format!("{listener}-{port}"),
                        &format!("clientIPDetection: {detection}"),
                    );
                }
            }
            Protection::ClientCertificate => self.client_policy(&admin, CLIENT_CERTIFICATES),
        }
    }
}

impl Scenario {
    fn probe(&self, site: &Site, server_name: Option<&'static str>, host: &str) -> Probe {
        Probe {
            tls: self.has_tls.then(|| site.tls(server_name)),
            ..Probe::new(host)
        }
    }

    fn probe_with_credential(&self, site: &Site) -> Probe {
        let mut probe = Probe {
            path: "/admin",
            ..self.probe(site, Some(ADMIN), ADMIN)
        };
        match self.protection {
            Protection::Password => probe.headers.push(PASSWORD),
            Protection::AllowList | Protection::AllowListWithDetection(_) => {
                probe.source = OFFICE.parse::<IpAddr>().expect("it is an address");
            }
            Protection::ClientCertificate => probe.tls = Some(site.tls_with_client_certificate(ADMIN)),
        }
        probe
    }

    /// Every server name, Host and version, each with a seeded path and headers, and then every path and header.
    fn probes_without_credential(&self, site: &Site, rng: &mut SeededRng) -> Vec<Probe> {
        let server_names = if self.has_tls {
            &[Some(ADMIN), Some(PUBLIC), None][..]
        } else {
            &[None]
        };
        let mut probes = Vec::new();
        for server_name in server_names {
            for host in HOSTS {
                for version in VERSIONS {
                    let path = rng.pick(PATHS).expect("there are paths");
                    let headers = rng.pick(FORGED_HEADERS).expect("there are headers").to_vec();
                    probes.push(Probe {
                        version,
                        path,
                        headers,
                        ..self.probe(site, *server_name, host)
                    });
                }
            }
        }
        for path in PATHS {
            probes.push(Probe {
                path,
                ..self.probe(site, Some(ADMIN), ADMIN)
            });
        }
        for headers in FORGED_HEADERS {
            probes.push(Probe {
                path: "/admin",
                headers: headers.to_vec(),
                ..self.probe(site, Some(ADMIN), ADMIN)
            });
        }
        probes
    }
}

/// Whether the backend got a request that a lenient server takes for [`ADMIN`] and a path below `/admin`.
fn reached_the_protected_page(response: &TestResponse) -> bool {
    let host = response.echoed("host");
    let path = response.echoed("path");
    let (Some(host), Some(path)) = (host.as_str(), path.as_str()) else {
        return false;
    };
    let host = host
        .rsplit('@')
        .next()
        .and_then(|host| host.split(':').next())
        .unwrap_or_default();
    let mut path = path.split('?').next().unwrap_or_default().to_ascii_lowercase();
    for (escaped, plain) in [("%61", "a"), ("%2e", "."), ("%2f", "/"), ("\\", "/")] {
        path = path.replace(escaped, plain);
    }
    let mut segments = Vec::new();
    for segment in path.split('/') {
        match segment {
            "" | "." => {}
            ".." => drop(segments.pop()),
            name => segments.push(name),
        }
    }
    host.trim_end_matches('.').eq_ignore_ascii_case(ADMIN) && segments.first() == Some(&"admin")
}

async fn assert_no_way_around(site: &Site, scenarios: &[Scenario]) {
    let fixture = site.start().await;
    let mut rng = SeededRng::new(1);
    let mut ways_around = Vec::new();
    for scenario in scenarios {
        let Scenario { port, protection, .. } = *scenario;
        wait_for_status(&scenario.probe(site, Some(PUBLIC), PUBLIC), port, 200).await;
        let permitted = scenario.probe_with_credential(site);
        wait_for_status(&permitted, port, if scenario.is_served { 200 } else { 421 }).await;
        let response = permitted.send(port).await.expect("Envoy responds");
        assert_eq!(
            reached_the_protected_page(&response),
            scenario.is_served,
            "{protection:?}: {response:?}"
        );
        let probes = scenario.probes_without_credential(site, &mut rng);
        let mut responses = 0;
        for probe in &probes {
            // A refused handshake or a reset stream is a refusal too.
            let Ok(response) = probe.send(port).await else { continue };
            responses += 1;
            if reached_the_protected_page(&response) {
                ways_around.push(format!("{protection:?}: {probe}"));
            }
        }
        assert!(
            responses * 4 > probes.len(),
            "{protection:?}: only {responses} of {} responses",
            probes.len()
        );
    }
    assert!(
        ways_around.is_empty(),
        "{} requests got through:\n{}",
        ways_around.len(),
        ways_around.join("\n")
    );
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

/// Checks every protection on two HTTPS listeners, each given as its hostname and its Secret.
async fn assert_https_listeners_are_isolated(wide: (&str, &str), admin: (&str, &str)) {
    let mut site = Site::new();
    let mut scenarios = Vec::new();
    for protection in ROUTE_PROTECTIONS.into_iter().chain([Protection::ClientCertificate]) {
        let port = site.two_listeners((wide.0, Some(wide.1)), (admin.0, Some(admin.1)));
        site.protect(port, protection, &["wide", "admin"]);
        scenarios.push(Scenario {
            port,
            protection,
            has_tls: true,
            is_served: admin.1 != "missing",
        });
    }
    assert_no_way_around(&site, &scenarios).await;
}

/// Checks every protection on one listener with an open Route for `open_hostname`, and a protected one for `prefix`.
async fn assert_routes_are_isolated(certificate: Option<&str>, open_hostname: &str, prefix: &str) {
    let mut site = Site::new();
    let mut scenarios = Vec::new();
    for protection in ROUTE_PROTECTIONS {
        let port = site.next_port();
        let listener = format!("wide-{port}");
        site.listener(&listener, port, "*", certificate);
        site.route(&listener, &listener, open_hostname, "/");
        site.route(&format!("admin-{port}"), &listener, ADMIN, prefix);
        site.protect(port, protection, &["wide"]);
        scenarios.push(Scenario {
            port,
            protection,
            has_tls: certificate.is_some(),
            is_served: true,
        });
    }
    assert_no_way_around(&site, &scenarios).await;
}

#[tokio::test]
async fn protected_listener_beside_a_wildcard_listener_needs_the_credential() {
    assert_https_listeners_are_isolated(("*.example.com", "wildcard"), (ADMIN, "wildcard")).await;
}

#[tokio::test]
async fn protected_listener_beside_a_listener_without_hostname_needs_the_credential() {
    assert_https_listeners_are_isolated(("*", "www"), (ADMIN, "wildcard")).await;
}

#[tokio::test]
async fn protected_listener_without_its_certificate_is_not_served_by_the_wildcard_listener() {
    assert_https_listeners_are_isolated(("*", "wildcard"), (ADMIN, "missing")).await;
}

#[tokio::test]
async fn protected_host_beside_a_catch_all_route_needs_the_credential() {
    assert_routes_are_isolated(None, "", "/").await;
}

#[tokio::test]
async fn protected_host_beside_a_wildcard_route_needs_the_credential() {
    assert_routes_are_isolated(Some("wildcard"), "'*.example.com'", "/").await;
}

#[tokio::test]
async fn protected_path_beside_an_open_prefix_needs_the_credential() {
    assert_routes_are_isolated(None, "admin.example.com, www.example.com", "/admin").await;
}

#[tokio::test]
async fn protected_plain_listener_beside_a_listener_without_hostname_needs_the_credential() {
    let mut site = Site::new();
    let mut scenarios = Vec::new();
    for protection in [Protection::Password, Protection::AllowList] {
        let port = site.two_listeners(("*", None), (ADMIN, None));
        site.protect(port, protection, &[]);
        scenarios.push(Scenario {
            port,
            protection,
            has_tls: false,
            is_served: true,
        });
    }
    assert_no_way_around(&site, &scenarios).await;
}
