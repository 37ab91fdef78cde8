//! Tests of the merged settings.

use std::path::Path;

use clap::Parser as _;

use super::*;
use crate::program::args::Cli;

const STANDALONE: &str = "
kind: EnvoyGateway
apiVersion: gateway.envoyproxy.io/v1alpha1
provider:
  type: Custom
  custom:
    resource: {type: File, file: {paths: [manifests]}}
    infrastructure: {type: Host, host: {stateHome: /var/lib/gateway}}
logging:
  level: {default: warn, xds: debug}
";

fn settings(text: &str, arguments: &[&str]) -> anyhow::Result<Settings> {
    let args = Cli::parse_from(["gateway-agent", "--config", "c.yaml"].iter().chain(arguments))
        .agent
        .unwrap();
    Settings::new(
        &args,
        decode::config("c.yaml", text).unwrap(),
        &ProcessEnvironment {
            home: Some("/home/me".into()),
            certificates: Some("/certs".into()),
            ..ProcessEnvironment::default()
        },
    )
}

#[test]
fn the_command_line_wins_over_the_file_and_the_file_over_defaults() {
    let from_file = settings(STANDALONE, &[]).unwrap();
    assert_eq!(
        from_file.host.as_ref().unwrap().state_dir,
        Path::new("/var/lib/gateway")
    );
    assert_eq!(from_file.log_level, "warn,gateway_agent::xds=debug");
    assert_eq!(from_file.admin_address, "127.0.0.1:19000".parse().unwrap());
    let loud = settings(&STANDALONE.replace("debug", "critical"), &[]).unwrap();
    assert_eq!(loud.log_level, "warn,gateway_agent::xds=error");
    let both = settings(STANDALONE, &["--state-dir", "/elsewhere", "--log-level", "trace"]).unwrap();
    assert_eq!(both.host.as_ref().unwrap().state_dir, Path::new("/elsewhere"));
    assert_eq!(
        from_file.differences(&both),
        ["infrastructure provider", "OIDC discovery and Wasm download settings"]
    );
}

#[test]
fn tunnel_port_exposes_neither_a_confined_nor_an_unauthenticated_api() {
    let in_cluster = |arguments: &[&str]| settings("kind: EnvoyGateway\n", arguments).unwrap().tunnel_address;
    assert_eq!(in_cluster(&[]), Some("[::]:10250".parse().unwrap()));
    assert_eq!(in_cluster(&["--api-address", "127.0.0.1:19010"]), None);
    assert_eq!(settings(STANDALONE, &[]).unwrap().tunnel_address, None);
    assert!(settings(STANDALONE, &["--tunnel-address", "127.0.0.1:10250"]).is_err());
}

#[test]
fn empty_configuration_defaults_to_the_kubernetes_provider() {
    let cluster = settings("kind: EnvoyGateway\n", &[]).unwrap();
    assert!(cluster.cluster.is_some() && cluster.host.is_none());
    assert_eq!(cluster.xds_address, Some("[::]:18000".parse().unwrap()));
    assert_eq!(cluster.certificates.as_deref(), Some(Path::new("/certs")));
    assert_eq!(cluster.health_address, Some("[::]:8081".parse().unwrap()));
    assert_eq!(cluster.metrics_address, Some("[::]:19001".parse().unwrap()));
    let standalone = settings(STANDALONE, &[]).unwrap();
    assert_eq!((standalone.health_address, standalone.certificates), (None, None));
    assert_eq!(
        (standalone.xds_address, standalone.api_address),
        (None, None),
        "sockets"
    );
    let error = settings("kind: EnvoyGateway\nprovider: {type: Custom}\n", &[])
        .unwrap_err()
        .to_string();
    assert!(error.contains("provider.custom is missing"), "{error}");
}

#[test]
fn a_remote_provider_works_with_files_and_with_a_cluster() {
    let custom = |resource: &str, infrastructure: &str| {
        let custom = format!("{{resource: {{{resource}}}, infrastructure: {{{infrastructure}}}}}");
        let read = settings(
            &format!("kind: EnvoyGateway\nprovider: {{type: Custom, custom: {custom}}}\n"),
            &[],
        );
        read.map_err(|error| format!("{error:#}"))
    };
    let remote = "type: Remote, remote: {service: {unix: {path: /run/provider.sock}}}";
    let files = custom("type: File, file: {paths: [manifests]}", remote).unwrap();
    assert!(files.remote.is_some() && files.cluster.is_none() && files.host.is_none());
    let watching = "type: Kubernetes, kubernetes: {watch: {type: Namespaces, namespaces: [shop]}}";
    let cluster = custom(watching, remote).unwrap();
    assert!(cluster.remote.is_some() && cluster.cluster.is_some());
    assert_eq!(cluster.certificates.as_deref(), Some(Path::new("/certs")));
    assert_eq!(cluster.file.watched_namespaces(), ["shop"]);
    for (resource, infrastructure, words) in [
        (
            "type: Kubernetes, kubernetes: {leaderElection: {leaseDuration: 5s}}",
            remote,
            "leaseDuration 5s",
        ),
        (
            "type: Kubernetes",
            "type: Remote",
            "provider.custom.infrastructure.remote.service is missing",
        ),
        (
            "type: Kubernetes",
            "type: Remote, remote: {service: {port: 1}}",
            "remote: service: no address",
        ),
        (
            "type: Kubernetes",
            "type: Host",
            "requires provider.custom.infrastructure.type Remote",
        ),
    ] {
        let error = custom(resource, infrastructure).unwrap_err();
        assert!(error.contains(words), "{error}");
    }
}

#[test]
fn an_election_that_lets_two_replicas_write_is_refused() {
    let elected = |fields: &str| {
        let election = format!("leaderElection: {{{fields}}}");
        let text = format!("kind: EnvoyGateway\nprovider: {{type: Kubernetes, kubernetes: {{{election}}}}}\n");
        settings(&text, &[]).map(|_| ()).map_err(|error| error.to_string())
    };
    let lease = elected("leaseDuration: 5s").unwrap_err();
    assert!(
        lease.contains("leaseDuration 5s must be longer than renewDeadline 10s"),
        "{lease}"
    );
    elected("leaseDuration: 10900ms").unwrap_err();
    elected("leaseDuration: 10900ms, renewDeadline: 9500ms").unwrap();
    let retries = elected("renewDeadline: 6s, retryPeriod: 5s").unwrap_err();
    assert!(
        retries.contains("renewDeadline 6s must be longer than 1.2 times retryPeriod 5s"),
        "{retries}"
    );
    elected("renewDeadline: 6001ms, retryPeriod: 5s").unwrap();
    elected("leaseDuration: 5s, disable: true").unwrap();
}

#[test]
fn in_a_cluster_plain_text_stays_on_loopback() {
    let bare = |arguments: &[&str]| {
        let args = Cli::parse_from(["gateway-agent", "--config", "c.yaml"].iter().chain(arguments))
            .agent
            .unwrap();
        let decoded = decode::config("c.yaml", "kind: EnvoyGateway\n").unwrap();
        Settings::new(&args, decoded, &ProcessEnvironment::default()).map(|settings| settings.certificates)
    };
    let refused = bare(&[]).unwrap_err().to_string();
    assert!(
        refused.contains("[::]:18000 in plain text") && refused.contains("certgen"),
        "{refused}"
    );
    let loopback = ["--xds-address", "127.0.0.1:18000", "--api-address", "127.0.0.1:19010"];
    assert_eq!(bare(&loopback).unwrap(), None);
    assert!(bare(&loopback[..2]).unwrap_err().to_string().contains("the API"));
}
