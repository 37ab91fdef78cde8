//! `convert --compare`, against two servers on loopback that stand for the gateways.

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use gateway_tests::certificates::TestCa;
use kubectl_gateway::exit::Exit;
use tokio_rustls::rustls::{ServerConfig, ServerConnection, StreamOwned};

use super::{CONTROLLER, convert, ingress};

/// A server that redirects `www.cart.example.com`, and responds with 200 to other hosts. It runs until the test ends.
struct MockGateway {
    address: String,
    /// The server name of each TLS connection that had a request for `cart.example.com`.
    server_names: Arc<Mutex<BTreeSet<Option<String>>>>,
}

/// Responds to one request, and returns its host.
fn respond(mut stream: impl Read + Write, location: &str) -> std::io::Result<String> {
    let mut host = String::new();
    for line in BufReader::new(&mut stream).lines() {
        let line = line?;
        if line.is_empty() {
            break;
        }
        if let Some(value) = line.strip_prefix("host: ") {
            value.clone_into(&mut host);
        }
    }
    let head = if host == "www.cart.example.com" {
        format!("308 Permanent Redirect\r\nlocation: {location}")
    } else {
        "200 OK".to_owned()
    };
    write!(stream, "HTTP/1.1 {head}\r\ncontent-length: 0\r\n\r\n")?;
    stream.flush()?;
    Ok(host)
}

#[expect(clippy::unwrap_used, reason = "a server that can't start fails the test")]
impl MockGateway {
    fn start(tls: &Arc<ServerConfig>, location: &'static str) -> Self {
        let http = TcpListener::bind("127.0.0.1:0").unwrap();
        let https = TcpListener::bind("127.0.0.1:0").unwrap();
        let gateway = Self {
            address: format!("{}:{}", http.local_addr().unwrap(), https.local_addr().unwrap().port()),
            server_names: Arc::default(),
        };

        std::thread::spawn(move || {
            for stream in http.incoming() {
                // The plugin's first connection has no request.
                let _ = respond(stream.unwrap(), location);
            }
        });
        let tls = Arc::clone(tls);
        let server_names = Arc::clone(&gateway.server_names);
        std::thread::spawn(move || {
            for stream in https.incoming() {
                let mut stream = StreamOwned::new(ServerConnection::new(Arc::clone(&tls)).unwrap(), stream.unwrap());
                // The lock is held while the response is sent, so the test sees the name afterwards.
                let mut names = server_names.lock().unwrap();
                if respond(&mut stream, location).unwrap() == "cart.example.com" {
                    names.insert(stream.conn.server_name().map(str::to_owned));
                }
            }
        });
        gateway
    }
}

fn with_tls(ingress: &str) -> String {
    format!("{ingress}  tls: [{{hosts: [cart.example.com], secretName: cart}}]\n")
}

#[test]
fn compare_sends_requests_with_the_host_another_server_name_and_none() {
    let tls = TestCa::new().server_config(None);
    let old = MockGateway::start(&tls, "/");
    let new = MockGateway::start(&tls, "/");
    let cart = with_tls(&ingress("cart", &["whitelist-source-range: 192.0.2.0/24"]));
    let flags = [
        "--default-certificate",
        "shop/default",
        "--compare",
        &old.address,
        &new.address,
    ];
    let (exit, out, err) = convert(&[&cart, CONTROLLER], &flags);
    assert!(exit == Exit::Success && err.is_empty(), "{out}{err}");

    let names = new.server_names.lock().unwrap();
    assert!(
        names.contains(&None) && names.contains(&Some("cart.example.com".to_owned())),
        "{names:?}"
    );
    assert!(names.len() >= 3, "{names:?}");
}

#[test]
fn port_in_the_www_redirect_of_ingress_nginx_is_no_difference_but_another_host_is() {
    let tls = TestCa::new().server_config(None);
    let old = MockGateway::start(&tls, "http://cart.example.com:80/");
    let cart = ingress("cart", &["from-to-www-redirect: 'true'"]);
    for (location, expected) in [
        ("http://cart.example.com/", Exit::Success),
        ("http://other.example.com/", Exit::Problem),
    ] {
        let new = MockGateway::start(&tls, location);
        let (exit, out, err) = convert(&[&cart, CONTROLLER], &["--compare", &old.address, &new.address]);
        assert_eq!(exit, expected, "{out}{err}");
    }
}

#[test]
fn compare_with_the_proxy_protocol_asks_for_the_load_balancers() {
    let gateway = MockGateway::start(&TestCa::new().server_config(None), "/");
    let controller = CONTROLLER.replace("data: {}", "data: {use-proxy-protocol: 'true'}");
    let flags = ["--compare", &gateway.address, &gateway.address];
    let (_, _, err) = convert(&[&ingress("cart", &[]), &controller], &flags);
    assert!(err.contains("addresses of the load balancers"), "{err}");
}
