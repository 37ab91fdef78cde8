//! Only the user who runs a standalone agent can reach its sockets and its Envoy's files, which include private keys.

use std::os::unix::fs::{FileTypeExt as _, PermissionsExt as _};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use gateway_tests::backend::EchoBackend;
use gateway_tests::client::get;
use gateway_tests::envoy;
use gateway_tests::host::StandaloneAgent;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::ports;

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

/// Every file below `folder`.
fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path());
    entries
        .flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] })
        .collect()
}

fn mode(path: &Path) -> Option<u32> {
    Some(path.metadata().ok()?.permissions().mode() & 0o777)
}

/// Whether the user `nobody` can read that file or connect to that socket.
fn open_to_others(path: &Path) -> bool {
    let open = "import socket, sys; p = sys.argv[1]; s = socket.socket(socket.AF_UNIX)\n\
                s.connect(p) if p.endswith('.sock') else open(p)";
    let nobody = Command::new("python3")
        .args(["-c", open])
        .arg(path)
        .uid(65534)
        .gid(65534)
        .output();
    let nobody = nobody.expect("python3 starts as another user; run this test as root");
    let stderr = String::from_utf8_lossy(&nobody.stderr).into_owned();
    assert!(
        nobody.status.success() || stderr.contains("PermissionError"),
        "{}: {stderr}",
        path.display()
    );
    nobody.status.success()
}

/// An agent whose Envoy has served a request, and its folders that must be private.
async fn start_agent() -> (StandaloneAgent, [PathBuf; 2]) {
    let program = envoy::binary();
    let cart = EchoBackend::start("cart").await;
    let port = ports::HTTP;
    let gateway = GATEWAY.replace("port: 8080", &format!("port: {port}"));
    let checkout = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
    let host = StandaloneAgent::start(
        AGENT,
        &program,
        &[
            &gateway,
            &service("shop", "cart", &[("127.0.0.1", cart.port)]),
            &checkout,
        ],
    );
    get("x/")
        .send_until(port, |response| response.status == 200, || host.log())
        .await;
    host.explain("HTTPRoute", "shop", "checkout")
        .await
        .expect("the agent responds");
    let folders = ["fleets", "sockets"].map(|name| host.state().join(name));
    (host, folders)
}

#[tokio::test]
async fn all_sockets_are_in_folders_that_only_their_owner_can_enter() {
    let (_host, folders) = start_agent().await;
    let private_files: Vec<PathBuf> = folders.iter().flat_map(|folder| files(folder)).collect();
    let sockets = private_files
        .iter()
        .filter(|path| path.metadata().unwrap().file_type().is_socket());
    let mut names: Vec<&str> = sockets.filter_map(|path| path.file_name()?.to_str()).collect();
    names.sort_unstable();
    assert_eq!(names, ["admin.sock", "api.sock", "guard.sock", "xds.sock"]);
    assert_eq!(folders.map(|folder| mode(&folder)), [Some(0o700); 2]);
}

#[tokio::test]
#[ignore = "needs root and python3: make test-root"]
async fn another_user_cannot_open_any_socket_or_file_of_a_fleet() {
    let (host, folders) = start_agent().await;
    // The test's own folders must not be what keeps the other user out.
    for folder in host.state().ancestors().take(2) {
        std::fs::set_permissions(folder, std::fs::Permissions::from_mode(0o755)).unwrap();
    }
    assert!(
        open_to_others(&host.configuration()),
        "the other user can't enter the test's folder"
    );
    let private_files: Vec<PathBuf> = folders.iter().flat_map(|folder| files(folder)).collect();
    assert!(!private_files.is_empty());
    assert_eq!(private_files.iter().find(|path| open_to_others(path)), None);
}
