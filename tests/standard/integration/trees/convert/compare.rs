//! `convert --compare`, against two servers on loopback that stand for the gateways.

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use gateway_plugin_input::exit::Exit;
use gateway_tests::certificates::TestCa;
use tokio_rustls::rustls::{ServerConfig, ServerConnection, StreamOwned};

use super::{CONTROLLER, convert, ingress};

/// A server that redirects `www.cart.example.com`, and responds with 200 to other hosts. It runs until the test ends.
struct MockGateway {
    address: String,
    /// The server name of each TLS connection that had a request for `cart.example.com`.
    server_names: Arc<Mutex<BTreeSet<Option<String>>>>,
}

/// What a gateway does with a request whose server name isn't its host.
#[derive(Clone, Copy)]
enum OtherServerName {
    Serves,
    Responds421,
    Closes,
    NeverResponds,
}

/// Reads the head of one request, and returns its host.
fn read_host(stream: impl Read) -> std::io::Result<String> {
    let mut host = String::new();
    for line in BufReader::new(stream).lines() {
        let line = line?;
        if line.is_empty() {
            break;
        }
        if let Some(value) = line.strip_prefix("host: ") {
            value.clone_into(&mut host);
        }
    }
    Ok(host)
}

/// Sends a response whose first line ends with `head`.
fn respond(mut stream: impl Write, head: &str) -> std::io::Result<()> {
    write!(stream, "HTTP/1.1 {head}\r\ncontent-length: 0\r\n\r\n")?;
    stream.flush()
}

impl MockGateway {
    fn start(tls: &Arc<ServerConfig>, location: &'static str, other_name: OtherServerName) -> Self {
        let http = TcpListener::bind("127.0.0.1:0").unwrap();
        let https = TcpListener::bind("127.0.0.1:0").unwrap();
        let gateway = Self {
            address: format!("{}:{}", http.local_addr().unwrap(), https.local_addr().unwrap().port()),
            server_names: Arc::default(),
        };

        std::thread::spawn(move || {
            for stream in http.incoming() {
                let stream = stream.unwrap();
                match read_host(&stream).unwrap().as_str() {
                    // The plugin's first connection has no request.
                    "" => {}
                    "www.cart.example.com" => respond(&stream, &format!("308 Moved\r\nlocation: {location}")).unwrap(),
                    _ => respond(&stream, "200 OK").unwrap(),
                }
            }
        });
        let tls = Arc::clone(tls);
        let server_names = Arc::clone(&gateway.server_names);
        std::thread::spawn(move || {
            let mut unanswered = Vec::new();
            for stream in https.incoming() {
                let mut stream = StreamOwned::new(ServerConnection::new(Arc::clone(&tls)).unwrap(), stream.unwrap());
                let host = read_host(&mut stream).unwrap();
                let name = stream.conn.server_name().map(str::to_owned);
                let behavior = if name.as_ref() == Some(&host) {
                    OtherServerName::Serves
                } else {
                    other_name
                };
                if host == "cart.example.com" {
                    server_names.lock().unwrap().insert(name);
                }
                match behavior {
                    OtherServerName::Serves => respond(stream, "200 OK").unwrap(),
                    OtherServerName::Responds421 => respond(stream, "421 Misdirected").unwrap(),
                    OtherServerName::Closes => drop(stream),
                    OtherServerName::NeverResponds => unanswered.push(stream),
                }
            }
        });
        gateway
    }
}

fn with_tls(name: &str) -> String {
    ingress(name, &[]) + &format!("  tls: [{{hosts: [{name}.example.com], secretName: {name}}}]\n")
}

#[test]
fn compare_sends_another_server_name_and_none_and_accepts_only_that_the_new_gateway_refuses_them() {
    let tls = TestCa::new().certificate("cart.example.com").server_config(None);
    let lenient = MockGateway::start(&tls, "/", OtherServerName::Serves);
    let strict = MockGateway::start(&tls, "/", OtherServerName::Responds421);
    let documents = [&with_tls("cart"), &with_tls("other"), CONTROLLER];
    let (exit, out, err) = convert(&documents, &["--compare", &lenient.address, &strict.address]);
    assert!(exit == Exit::Success && err.is_empty(), "{out}{err}");
    let expected = [None, Some("cart.example.com"), Some("other.example.com")];
    let expected = BTreeSet::from(expected.map(|name| name.map(str::to_owned)));
    assert_eq!(*strict.server_names.lock().unwrap(), expected);

    let (exit, out, _) = convert(&documents, &["--compare", &strict.address, &lenient.address]);
    assert!(
        exit == Exit::Problem && out.contains("without SNI\n  old  421\n  new  200"),
        "{out}"
    );
}

#[test]
fn closed_connection_refuses_another_server_name_but_a_timeout_does_not() {
    let tls = TestCa::new().certificate("cart.example.com").server_config(None);
    let old = MockGateway::start(&tls, "/", OtherServerName::Serves);
    let documents = [&with_tls("cart"), &with_tls("other"), CONTROLLER];
    let closing = MockGateway::start(&tls, "/", OtherServerName::Closes);
    let (exit, out, err) = convert(&documents, &["--compare", &old.address, &closing.address]);
    assert_eq!(exit, Exit::Success, "{out}{err}");

    let silent = MockGateway::start(&tls, "/", OtherServerName::NeverResponds);
    let flags = ["--compare", &old.address, &silent.address, "--request-timeout=1s"];
    let (exit, out, err) = convert(&documents, &flags);
    let expected = "without SNI\n  old  200\n  new  no response: timed out";
    assert!(exit == Exit::Problem && out.contains(expected), "{out}{err}");
}

#[test]
fn port_in_the_www_redirect_of_ingress_nginx_is_no_difference_but_another_host_is() {
    let tls = TestCa::new().certificate("cart.example.com").server_config(None);
    let old = MockGateway::start(&tls, "http://cart.example.com:80/", OtherServerName::Serves);
    let cart = ingress("cart", &["from-to-www-redirect: 'true'"]);
    for (location, expected) in [
        ("http://cart.example.com/", Exit::Success),
        ("http://other.example.com/", Exit::Problem),
    ] {
        let new = MockGateway::start(&tls, location, OtherServerName::Serves);
        let (exit, out, err) = convert(&[&cart, CONTROLLER], &["--compare", &old.address, &new.address]);
        assert_eq!(exit, expected, "{out}{err}");
    }
}

#[test]
fn compare_with_the_proxy_protocol_asks_for_the_load_balancers() {
    let gateway = MockGateway::start(
        &TestCa::new().certificate("cart.example.com").server_config(None),
        "/",
        OtherServerName::Serves,
    );
    let controller = CONTROLLER.replace("data: {}", "data: {use-proxy-protocol: 'true'}");
    let flags = ["--compare", &gateway.address, &gateway.address];
    let (_, _, err) = convert(&[&ingress("cart", &[]), &controller], &flags);
    assert!(err.contains("addresses of the load balancers"), "{err}");
}
