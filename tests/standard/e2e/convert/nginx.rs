//! A real nginx.

use std::process::{Child, Command};

use gateway_tests::client::get;
use gateway_tests::wait;
use tempfile::TempDir;

/// It is killed when this is dropped.
pub(super) struct Nginx {
    pub(super) port: u16,
    process: Child,
    _directory: TempDir,
}

impl Nginx {
    /// Starts one with `servers`, in which `PORT` stands for `port`. Unknown hosts get 404, except for the
    /// health check of ingress-nginx.
    pub(super) async fn start(port: u16, servers: &str) -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
            .map(|module| format!("{module}_temp_path {module};"))
            .concat();
        // As root, nginx looks up its workers' group, and Debian lacks the default one. It starts no worker here.
        let config = format!(
            "daemon off; master_process off; user root; pid pid; error_log stderr crit; events {{}}
            http {{
                {temporary} access_log off; port_in_redirect off; server_names_hash_bucket_size 128;
                server {{ listen 127.0.0.1:PORT default_server; location /healthz {{ return 200; }} location / {{ return 404; }} }}
                {servers}
            }}"
        );
        std::fs::write(
            directory.path().join("nginx.conf"),
            config.replace("PORT", &port.to_string()),
        )
        .expect("a file");
        let mut command = Command::new("nginx");
        command
            .args(["-e", "stderr", "-c", "nginx.conf", "-p"])
            .arg(directory.path());
        let nginx = Self {
            port,
            process: command.spawn().expect("nginx is installed"),
            _directory: directory,
        };
        wait::until("nginx listens", async || get("unknown.invalid/").send(port).await).await;
        nginx
    }
}

impl Drop for Nginx {
    fn drop(&mut self) {
        let _ = (self.process.kill(), self.process.wait());
    }
}
