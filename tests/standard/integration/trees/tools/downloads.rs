//! `--download` with the real Helm and a registry on loopback, and the cache of charts.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::{Arc, Mutex};

use gateway_api::names::hash;
use gateway_plugin_input::exit::Exit;
use serde_json::json;

use crate::trees::argo::infra;
use crate::trees::charts::write_chart;
use crate::trees::{Output, Repository, joined};

const MANIFEST_TYPE: &str = "application/vnd.oci.image.manifest.v1+json";

/// The body for each path.
type Contents = Arc<Mutex<BTreeMap<String, Vec<u8>>>>;

/// A Helm repository and an OCI registry that have version 1.0.0 of the chart `app`.
struct Registry {
    address: String,
    contents: Contents,
    manifest_digest: String,
}

fn digest(bytes: &[u8]) -> String {
    format!("sha256:{}", hash(bytes, 32))
}

impl Registry {
    fn start() -> Self {
        let work = Repository::with(&[]);
        write_chart(&work, "app");
        let packaged = Command::new("helm")
            .args(["package", "app"])
            .current_dir(work.path(""))
            .output();
        assert!(packaged.unwrap().status.success());
        let archive = std::fs::read(work.path("app-1.0.0.tgz")).unwrap();

        let metadata = json!({"apiVersion": "v2", "name": "app", "version": "1.0.0", "urls": ["app-1.0.0.tgz"]});
        let index = json!({"apiVersion": "v1", "entries": {"app": [metadata]}});
        let config = metadata.to_string().into_bytes();
        let part = |kind: &str, bytes: &[u8]| json!({"mediaType": format!("application/vnd.cncf.helm.{kind}"), "digest": digest(bytes), "size": bytes.len()});
        let manifest = json!({
            "schemaVersion": 2,
            "config": part("config.v1+json", &config),
            "layers": [part("chart.content.v1.tar+gzip", &archive)],
        });
        let manifest = manifest.to_string().into_bytes();
        let manifest_digest = digest(&manifest);
        let contents: Contents = Arc::new(Mutex::new(BTreeMap::from([
            ("/index.yaml".to_owned(), index.to_string().into_bytes()),
            ("/app-1.0.0.tgz".to_owned(), archive.clone()),
            ("/v2/charts/app/manifests/1.0.0".to_owned(), manifest.clone()),
            (format!("/v2/charts/app/manifests/{manifest_digest}"), manifest),
            (format!("/v2/charts/app/blobs/{}", digest(&config)), config),
            (format!("/v2/charts/app/blobs/{}", digest(&archive)), archive),
        ])));

        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let served = Arc::clone(&contents);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                // A client that closes the connection needs no response.
                let _ = Self::respond(&stream, &served);
            }
        });
        Self {
            address,
            contents,
            manifest_digest,
        }
    }

    fn respond(mut stream: &TcpStream, contents: &Contents) -> std::io::Result<()> {
        let mut reader = BufReader::new(stream);
        // A TLS handshake starts with no letter.
        if !reader.fill_buf()?.first().is_some_and(u8::is_ascii_uppercase) {
            return stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n");
        }
        let head: Vec<String> = reader
            .lines()
            .map_while(Result::ok)
            .take_while(|line| !line.is_empty())
            .collect();
        let request = head.first().map_or("", String::as_str);
        let path = request.split(' ').nth(1).unwrap_or_default();
        let Some(body) = contents.lock().unwrap().get(path).cloned() else {
            return stream.write_all(b"HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
        };
        let kind = if path.contains("/manifests/") {
            MANIFEST_TYPE
        } else {
            "application/octet-stream"
        };
        write!(
            stream,
            "HTTP/1.1 200 OK\r\ncontent-type: {kind}\r\ncontent-length: {}\r\ndocker-content-digest: {}\r\n\
             connection: close\r\n\r\n",
            body.len(),
            digest(&body)
        )?;
        if request.starts_with("GET") {
            stream.write_all(&body)
        } else {
            Ok(())
        }
    }

    fn remove_all(&self) {
        self.contents.lock().unwrap().clear();
    }
}

/// A Gateway, and an Application for `version` of `chart` from `url` whose Route has a wrong port.
fn shop(url: &str, chart: &str, version: &str) -> Repository {
    let source = json!({"repoURL": url, "chart": chart, "targetRevision": version, "helm": {"values": "port: 8181"}});
    let application = format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{name: shop, namespace: argocd}}\n\
         spec: {{source: {source}, destination: {{namespace: shop}}}}\n"
    );
    Repository::with_gateway(&[("argo/apps.yaml", &joined(&[&infra(), &application]))])
}

fn download(repository: &Repository, cache: &Repository) -> Output {
    repository.run(&format!(
        "analyze TREE --download --chart-cache {}",
        cache.path("charts").display()
    ))
}

fn entries(cache: &Repository) -> Vec<std::path::PathBuf> {
    let Ok(entries) = cache.path("charts").read_dir() else {
        return Vec::new();
    };
    entries.map(|entry| entry.unwrap().path()).collect()
}

#[test]
fn chart_with_an_exact_version_or_a_digest_is_downloaded_once() {
    let registry = Registry::start();
    let cache = Repository::with(&[]);
    let oci = format!("{}/charts", registry.address);
    let repositories = [
        shop(&format!("http://{}", registry.address), "app", "1.0.0"),
        shop(&oci, "app", "1.0.0"),
        shop(&oci, "app", &registry.manifest_digest),
    ];
    for _ in 0..2 {
        for repository in &repositories {
            download(repository, &cache).is(Exit::Problem, &["EGX-2201", "8181"]);
        }
        registry.remove_all();
    }
    assert_eq!(entries(&cache).len(), 3);
}

#[test]
fn version_range_is_not_cached_and_a_failed_download_is_listed() {
    let registry = Registry::start();
    let cache = Repository::with(&[]);
    let repository = shop(&format!("http://{}", registry.address), "app", "1.x");
    download(&repository, &cache).is(Exit::Problem, &["EGX-2201"]);
    registry.remove_all();
    let output = download(&repository, &cache);
    assert!(
        output.1.contains("helm fails") && output.1.contains("404"),
        "{}",
        output.1
    );
    assert_ne!(output.0, Exit::Problem);
    assert!(entries(&cache).is_empty());
}

#[test]
fn concurrent_runs_share_one_entry_and_a_damaged_entry_is_replaced() {
    let registry = Registry::start();
    let cache = Repository::with(&[]);
    let repository = shop(&format!("http://{}", registry.address), "app", "1.0.0");
    std::thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| {
                download(&repository, &cache).is(Exit::Problem, &["EGX-2201"]);
            });
        }
    });
    let entries = entries(&cache);
    assert_eq!(entries.len(), 1);

    let whole = std::fs::read(&entries[0]).unwrap();
    std::fs::write(&entries[0], &whole[..whole.len() / 2]).unwrap();
    download(&repository, &cache).is(Exit::Problem, &["EGX-2201"]);
    assert_eq!(std::fs::read(&entries[0]).unwrap(), whole);
}

#[test]
fn path_in_the_url_of_a_repository_is_no_path_in_the_cache() {
    let registry = Registry::start();
    let cache = Repository::with(&[]);
    let repository = shop(&format!("http://{}/a/../../", registry.address), "app", "1.0.0");
    download(&repository, &cache).is(Exit::Problem, &["EGX-2201"]);
    assert_eq!(entries(&cache).len(), 1);
    assert_eq!(cache.path("").read_dir().unwrap().count(), 1);
}
