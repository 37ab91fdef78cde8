//! Real handshakes over loopback: client authentication, idle clients and certificate reloads.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, SystemTime};

use gateway_tls_client::{ClientIdentity, Trust, authorities, client};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_stream::StreamExt as _;
use tokio_util::sync::CancellationToken;
use tonic::transport::server::Connected as _;

use super::incoming::{MAX_PENDING_HANDSHAKES, incoming, open};
use super::server_config::{ClientCertPolicy, certificates, load_and_watch_observed};
use crate::program::clock::ManualClock;
use crate::program::test_waiting::completed;
use crate::tls::generate::{CertificateOwner, CertificatePair, ControlPlaneLocation, GeneratedCertificates};

fn fresh() -> GeneratedCertificates {
    generated_at(SystemTime::now())
}

/// Certificates whose validity starts this many seconds from now. certgen backdates by a day.
fn starting_in(seconds: u64) -> GeneratedCertificates {
    generated_at(SystemTime::now() + Duration::from_hours(24) + Duration::from_secs(seconds))
}

fn generated_at(time: SystemTime) -> GeneratedCertificates {
    let place = ControlPlaneLocation {
        namespace: "eg".into(),
        dns_domain: "cluster.local".into(),
        local: false,
    };
    GeneratedCertificates::generate(&place, time).unwrap()
}

#[test]
fn generated_keys_use_the_curve_p256() {
    let generated = fresh();
    for pair in [generated.server, generated.proxy, generated.rate_limit] {
        let key = rcgen::KeyPair::from_pem(&pair.key).unwrap();
        assert!(key.is_compatible(&rcgen::PKCS_ECDSA_P256_SHA256));
    }
}

fn write(directory: &Path, pair: &CertificatePair, authorities: &str) {
    std::fs::write(directory.join("tls.crt"), &pair.certificate).unwrap();
    std::fs::write(directory.join("tls.key"), &pair.key).unwrap();
    std::fs::write(directory.join("ca.crt"), authorities).unwrap();
}

/// Connects as the holder of `pair`, trusting `authority`, and waits for the greeting of the server.
async fn call(server: SocketAddr, pair: Option<&CertificatePair>, authority: &str) -> Result<String, String> {
    let identity = pair.map(|CertificatePair { certificate, key }| ClientIdentity {
        certificate: certificate.as_bytes(),
        key: key.as_bytes(),
    });
    let config = client(
        Trust::Authorities(authorities(authority.as_bytes())?),
        identity,
        &[b"h2"],
    )?;
    let stream = TcpStream::connect(server).await.map_err(|error| error.to_string())?;
    let name = ServerName::try_from("envoy-gateway").map_err(|error| error.to_string())?;
    let connector = TlsConnector::from(Arc::new(config));
    let mut stream = connector
        .connect(name, stream)
        .await
        .map_err(|error| error.to_string())?;
    let mut greeting = String::new();
    stream
        .read_to_string(&mut greeting)
        .await
        .map_err(|error| error.to_string())?;
    Ok(greeting)
}

/// A server that responds with whether the client presented a certificate.
struct Server {
    address: SocketAddr,
    failures: Arc<AtomicUsize>,
    /// The clock by which it polls its files.
    time: ManualClock,
}

async fn server(directory: &Path, peers: ClientCertPolicy, stop: &CancellationToken) -> Server {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let time = ManualClock::default();
    let policy = watch::channel(peers).1;
    let (current, refresh) =
        load_and_watch_observed(directory.to_path_buf(), policy, time.clock(), stop.clone(), |_| {}).unwrap();
    tokio::spawn(refresh);
    let failures = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&failures);
    let failed = move || {
        count.fetch_add(1, Ordering::SeqCst);
    };
    let mut connections = incoming(listener, open(current), failed, stop.clone());
    tokio::spawn(async move {
        while let Some(Ok(mut connection)) = connections.next().await {
            let known = connection.connect_info().certificate.is_some();
            connection
                .write_all(if known { b"known" } else { b"unknown" })
                .await
                .unwrap();
            connection.shutdown().await.unwrap();
        }
    });
    Server {
        address,
        failures,
        time,
    }
}

/// Lets a server poll its files once. It has finished when it sleeps again.
async fn poll_files(time: &ManualClock) {
    completed("the wait before the poll", time.skip_sleep()).await;
    completed("the wait after the poll", time.next_deadline()).await;
}

#[tokio::test]
async fn mtls_accepts_only_our_ca_and_an_idle_client_blocks_no_other() {
    let ours = fresh();
    let foreign = fresh();
    let directory = tempfile::tempdir().unwrap();
    write(directory.path(), &ours.server, &ours.ca_certificate);
    let stop = CancellationToken::new();
    let _stop = stop.clone().drop_guard();
    let Server { address, failures, .. } = server(directory.path(), ClientCertPolicy::Required, &stop).await;
    // A client that sends nothing blocks no other.
    let silent = TcpStream::connect(address).await.unwrap();
    let mut plain = TcpStream::connect(address).await.unwrap();
    plain.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
    assert!(call(address, None, &ours.ca_certificate).await.is_err());
    assert!(call(address, Some(&foreign.proxy), &ours.ca_certificate).await.is_err());
    assert_eq!(
        call(address, Some(&ours.proxy), &ours.ca_certificate).await.as_deref(),
        Ok("known")
    );
    assert_eq!(failures.load(Ordering::SeqCst), 3);
    drop(silent);
}

#[tokio::test]
async fn oldest_pending_handshake_is_dropped_for_a_new_client() {
    let ours = fresh();
    let directory = tempfile::tempdir().unwrap();
    write(directory.path(), &ours.server, &ours.ca_certificate);
    let stop = CancellationToken::new();
    let _stop = stop.clone().drop_guard();
    let Server { address, failures, .. } = server(directory.path(), ClientCertPolicy::Required, &stop).await;
    let mut silent = Vec::new();
    for _ in 0..MAX_PENDING_HANDSHAKES + 10 {
        silent.push(TcpStream::connect(address).await.unwrap());
    }
    assert_eq!(
        call(address, Some(&ours.proxy), &ours.ca_certificate).await.as_deref(),
        Ok("known")
    );
    // The oldest handshakes were dropped for the last ten and the real client.
    assert_eq!(failures.load(Ordering::SeqCst), 11);
}

#[tokio::test]
async fn optional_client_certificate_may_be_absent_but_not_untrusted() {
    let ours = fresh();
    let callers = fresh();
    let directory = tempfile::tempdir().unwrap();
    write(directory.path(), &ours.server, &ours.ca_certificate);
    let stop = CancellationToken::new();
    let _stop = stop.clone().drop_guard();
    let known = ClientCertPolicy::Optional(Arc::new(certificates(callers.ca_certificate.as_bytes()).unwrap()));
    let Server { address, .. } = server(directory.path(), known, &stop).await;
    assert_eq!(
        call(address, None, &ours.ca_certificate).await.as_deref(),
        Ok("unknown")
    );
    assert_eq!(
        call(address, Some(&callers.proxy), &ours.ca_certificate)
            .await
            .as_deref(),
        Ok("known")
    );
    assert!(
        call(address, Some(&ours.proxy), &ours.ca_certificate).await.is_err(),
        "of an authority nobody asked for"
    );
}

#[tokio::test]
async fn changed_certificate_files_are_reloaded_unless_invalid() {
    let old = fresh();
    let new = fresh();
    let directory = tempfile::tempdir().unwrap();
    write(directory.path(), &old.server, &old.ca_certificate);
    let stop = CancellationToken::new();
    let _stop = stop.clone().drop_guard();
    let Server { address, time, .. } = server(directory.path(), ClientCertPolicy::Required, &stop).await;
    write(
        directory.path(),
        &CertificatePair {
            key: "broken".into(),
            ..new.server.clone()
        },
        &new.ca_certificate,
    );
    poll_files(&time).await;
    assert_eq!(
        call(address, Some(&old.proxy), &old.ca_certificate).await.as_deref(),
        Ok("known")
    );
    write(
        directory.path(),
        &new.server,
        &format!("{}{}", new.ca_certificate, old.ca_certificate),
    );
    poll_files(&time).await;
    assert_eq!(
        call(address, Some(&old.proxy), &new.ca_certificate).await.as_deref(),
        Ok("known")
    );
    assert_eq!(
        call(address, Some(new.pair(CertificateOwner::Proxy)), &new.ca_certificate)
            .await
            .as_deref(),
        Ok("known")
    );
}

#[tokio::test]
async fn client_certificate_that_starts_later_is_accepted_only_within_the_clock_skew() {
    let ours = fresh();
    let soon = starting_in(120);
    let late = starting_in(3600);
    let directory = tempfile::tempdir().unwrap();
    let trusted = format!("{}{}", soon.ca_certificate, late.ca_certificate);
    write(directory.path(), &ours.server, &trusted);
    let stop = CancellationToken::new();
    let _stop = stop.clone().drop_guard();
    let Server { address, .. } = server(directory.path(), ClientCertPolicy::Required, &stop).await;
    assert_eq!(
        call(address, Some(&soon.proxy), &ours.ca_certificate).await.as_deref(),
        Ok("known")
    );
    assert!(call(address, Some(&late.proxy), &ours.ca_certificate).await.is_err());
}

#[tokio::test]
async fn own_certificate_that_starts_later_does_not_replace_a_valid_one() {
    let old = fresh();
    let directory = tempfile::tempdir().unwrap();
    write(directory.path(), &old.server, &old.ca_certificate);
    let stop = CancellationToken::new();
    let _stop = stop.clone().drop_guard();
    let Server { address, time, .. } = server(directory.path(), ClientCertPolicy::Required, &stop).await;
    for seconds in [120, 3600] {
        let new = starting_in(seconds);
        write(directory.path(), &new.server, &new.ca_certificate);
        poll_files(&time).await;
        assert_eq!(
            call(address, Some(&old.proxy), &old.ca_certificate).await.as_deref(),
            Ok("known")
        );
    }
}
