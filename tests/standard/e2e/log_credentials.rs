//! The request log's cluster uses the credentials of a proxy pod: its client certificate, or its token.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use gateway_agent_history::journal::Journal;
use gateway_agent_history::request_log::store::RequestLog;
use gateway_agent_xds::authentication::{BoxedFuture, ProxyAuthenticator, TokenError, TokenIdentity};
use gateway_agent_xds::service::XdsOptions;
use gateway_api::config::Config;
use gateway_infra::bootstrap::{AdminListener, BootstrapOptions, XdsTransport};
use gateway_pipeline as pipeline;
use gateway_tests::agent::Agent;
use gateway_tests::certificates::{TestCa, tls_terminator};
use gateway_tests::client::{get, loopback};
use gateway_tests::envoy::Envoy;
use gateway_tests::load::Load;
use gateway_tests::manifests::GATEWAY;
use gateway_tests::ports;
use gateway_tests::xds_server::TestXdsServer;
use gateway_xds::LOG_CLUSTER;
use gateway_xds::message::json::{from_json, to_json};
use gateway_xds::table::{ResourceType, XdsResources};
use serde_json::json;

/// Writes the SDS files of a proxy pod to `folder`, and returns their paths: CA, certificate and token.
fn write_credentials(folder: &Path, authority: &TestCa) -> [String; 3] {
    let client = authority.certificate("envoy");
    let inline = |text: &str| json!({"inline_string": text});
    let certificate = json!({"certificate_chain": inline(&client.certificate), "private_key": inline(&client.key)});
    let trusted = json!({"trusted_ca": inline(&authority.ca_pem())});
    [
        ("xds-trusted-ca.json", "xds_trusted_ca", "validation_context", trusted),
        (
            "xds-certificate.json",
            "xds_certificate",
            "tls_certificate",
            certificate,
        ),
        (
            "xds_service_account_token.json",
            "jwt-sa-bearer",
            "generic_secret",
            json!({"secret": inline("token")}),
        ),
    ]
    .map(|(file, name, field, value)| {
        let kind = "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret";
        let document = json!({"resources": [{"@type": kind, "name": name, field: value}]});
        std::fs::write(folder.join(file), document.to_string()).expect("the file can be written");
        folder.join(file).display().to_string()
    })
}

/// Points the log's cluster at the test's `folder` and `port`, in place of the pod's volume and the agent's Service.
fn relocate(table: &mut XdsResources, folder: &Path, port: u16) {
    let cluster = table
        .of(ResourceType::Cluster)
        .get(LOG_CLUSTER)
        .expect("the log has a cluster");
    let text = to_json(ResourceType::Cluster, cluster).expect("a cluster").to_string();
    let text = text
        .replace("envoy-gateway.envoy-gateway-system.svc.cluster.local.", "127.0.0.1")
        .replace("18000", &port.to_string())
        .replace("\"/sds/", &format!("\"{}/", folder.display()));
    let cluster = from_json(ResourceType::Cluster, &text.parse().expect("JSON")).expect("a cluster");
    table.of_mut(ResourceType::Cluster).insert(Arc::new(cluster));
}

/// Runs an Envoy until the agent has accepted ten batches, and returns the number of TokenReviews.
async fn reviews_for_ten_batches(program: &Path, gateway_namespace_mode: bool) -> usize {
    let port = ports::HTTP;
    let admin = ports::ENVOY_ADMIN;
    let xds = ports::XDS;
    let translated = Agent::start(&[&GATEWAY.replace("8080", &port.to_string())])
        .await
        .translated();
    let config = Config {
        request_log: true,
        gateway_namespace_mode,
        ..translated.outcome.config.clone()
    };
    let outcome = pipeline::run(&translated.outcome.resources, &config, &mut pipeline::Cache::default());
    let mut table = XdsResources::clone(&outcome.snapshots.get("infra/edge").expect("a snapshot").table);

    let authority = TestCa::new();
    let folder = tempfile::tempdir().expect("a temporary directory");
    let tls = authority
        .certificate("envoy-gateway")
        .server_config((!gateway_namespace_mode).then_some(&authority));
    let (address, relay) = tls_terminator(xds, tls).await;
    tokio::spawn(relay);
    relocate(&mut table, folder.path(), address.port());

    let reviews = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&reviews);
    let review = move |token: String| -> BoxedFuture<Result<Result<TokenIdentity, TokenError>, String>> {
        count.fetch_add(1, Ordering::SeqCst);
        let bearer = TokenIdentity {
            namespace: "infra".into(),
            account: "edge".into(),
            pod: Some("envoy-under-test".into()),
        };
        Box::pin(async move {
            Ok(if token == "token" {
                Ok(bearer)
            } else {
                Err(TokenError::Invalid(token))
            })
        })
    };
    let options = XdsOptions {
        authentication: gateway_namespace_mode
            .then(|| ProxyAuthenticator::new(Arc::new(review), Arc::new(|_: &str| None))),
        request_log: Some(Arc::new(RequestLog::new(
            tokio::sync::watch::channel(Some(translated)).1,
            Journal::default(),
        ))),
        ..XdsOptions::default()
    };
    let _served = TestXdsServer::start(loopback(xds), table, options).await;

    let [trusted_ca_path, certificate_path, token_path] = write_credentials(folder.path(), &authority);
    let transport = if gateway_namespace_mode {
        XdsTransport::ServiceAccountToken {
            trusted_ca_path,
            token_path,
        }
    } else {
        XdsTransport::MutualTls {
            certificate_path,
            trusted_ca_path,
        }
    };
    let options = BootstrapOptions {
        transport,
        admin: AdminListener::Port(admin),
        ..BootstrapOptions::standalone("127.0.0.1", address.port())
    };
    let envoy = Envoy::start_with(program, "infra/edge", &options);
    let load = Load::start(1, port, &get("x/"));
    let responses = |stats: &str| {
        stats
            .lines()
            .filter_map(|line| line.rsplit_once(": ")?.1.parse::<u32>().ok())
            .max()
    };
    let batches = get(&format!("admin/stats?filter=cluster.{LOG_CLUSTER}.upstream_rq_200"));
    batches
        .send_until(admin, |response| responses(&response.body) >= Some(10), || envoy.log())
        .await;
    load.stop().await;
    // A refused call has HTTP status 200 too, but Envoy counts its entries as dropped.
    let logs = get("admin/stats?filter=gateway_agent.logs_")
        .send(admin)
        .await
        .expect("statistics")
        .body;
    assert!(
        logs.contains("logs_dropped: 0") && !logs.contains("logs_written: 0"),
        "{logs}"
    );
    reviews.load(Ordering::SeqCst)
}

async fn request_log_is_sent_with_the_client_certificate(program: &Path) {
    assert_eq!(reviews_for_ten_batches(program, false).await, 0);
}

test_on_both_envoys!(request_log_is_sent_with_the_client_certificate);

async fn request_log_is_sent_with_the_token_and_causes_no_extra_token_review(program: &Path) {
    assert_eq!(
        reviews_for_ten_batches(program, true).await,
        1,
        "only that of the xDS stream"
    );
}

test_on_both_envoys!(request_log_is_sent_with_the_token_and_causes_no_extra_token_review);
