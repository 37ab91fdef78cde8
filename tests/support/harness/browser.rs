//! A headless Chromium, controlled through the DevTools protocol over a pipe.

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use serde_json::{Value, json};
use tempfile::TempDir;

/// How long the browser may take to answer. Its start alone takes several seconds of CPU time.
const TIMEOUT: Duration = Duration::from_mins(2);

/// The browser: `CHROMIUM_BINARY`, or the first on `PATH`.
///
/// # Panics
/// When there is none.
pub fn binary() -> PathBuf {
    PathBuf::from(crate::tools::path_of("chromium"))
}

/// A browser with one page. It is killed when this is dropped.
#[derive(Debug)]
pub struct Browser {
    process: Child,
    commands: ChildStdin,
    messages: Receiver<Value>,
    session: String,
    last_id: u64,
    /// How many pages it has loaded.
    loaded: usize,
    /// What the page complained about: errors of scripts, and what its own rules refused.
    console_errors: Vec<String>,
    _profile: TempDir,
}

impl Browser {
    /// Starts it, with these `flags` beside the usual ones.
    ///
    /// # Panics
    /// When it can't be started.
    pub fn start(program: &Path, flags: &[String]) -> Self {
        let profile = tempfile::tempdir().expect("a folder for its profile");
        let mut process = headless_command(program, profile.path(), flags)
            .spawn()
            .expect("the browser can be started");

        let commands = process.stdin.take().expect("a pipe to it");
        let stdout = process.stdout.take().expect("a pipe from it");
        let (sender, messages) = channel();
        std::thread::spawn(move || listen(stdout, &sender));

        let mut browser = Self {
            process,
            commands,
            messages,
            session: String::new(),
            last_id: 0,
            loaded: 0,
            console_errors: Vec::new(),
            _profile: profile,
        };
        browser.open_page();
        browser
    }

    /// Opens an empty page, which all later commands go to, and subscribes to its events.
    fn open_page(&mut self) {
        let target = self.send("Target.createTarget", json!({"url": "about:blank"}));
        let attached = self.send(
            "Target.attachToTarget",
            json!({"targetId": target["targetId"], "flatten": true}),
        );
        self.session = attached["sessionId"].as_str().unwrap_or_default().to_owned();
        for domain in ["Page", "Runtime", "Log"] {
            self.send(&format!("{domain}.enable"), json!({}));
        }
    }

    /// Sends a command of the DevTools protocol and waits for its result.
    ///
    /// # Panics
    /// When it fails or takes too long.
    pub fn send(&mut self, method: &str, parameters: Value) -> Value {
        self.last_id += 1;
        let mut message = json!({"id": self.last_id, "method": method, "params": parameters});
        if !self.session.is_empty() {
            message["sessionId"] = json!(self.session);
        }
        let mut bytes = message.to_string().into_bytes();
        bytes.push(0);
        self.commands.write_all(&bytes).expect("the browser listens");
        loop {
            let received = self.next();
            if received["id"] == self.last_id {
                assert!(received["error"].is_null(), "{method}: {}", received["error"]);
                return received["result"].clone();
            }
        }
    }

    /// Goes to `url` and waits until it is there.
    pub fn navigate(&mut self, url: &str) {
        let before = self.loaded;
        self.send("Page.navigate", json!({"url": url}));
        self.wait_after(before);
    }

    /// Has a script do what leads to another page, and waits until that is there.
    pub fn follow(&mut self, script: &str) {
        let before = self.loaded;
        self.evaluate(script);
        self.wait_after(before);
    }

    fn wait_after(&mut self, before: usize) {
        while self.loaded == before {
            self.next();
        }
    }

    /// What an expression of a script comes to.
    pub fn evaluate(&mut self, expression: &str) -> Value {
        let result = self.send(
            "Runtime.evaluate",
            json!({"expression": expression, "returnByValue": true, "awaitPromise": true}),
        );
        assert!(
            result["exceptionDetails"].is_null(),
            "{expression}: {}",
            result["exceptionDetails"]
        );
        result["result"]["value"].clone()
    }

    /// Gives the page a window of this width, light or dark.
    pub fn set_viewport(&mut self, width: u32, dark: bool) {
        let height = if width < 600 { 780 } else { 800 };
        let size = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600});
        self.send("Emulation.setDeviceMetricsOverride", size);
        let scheme = if dark { "dark" } else { "light" };
        let features = json!([{"name": "prefers-color-scheme", "value": scheme}]);
        self.send("Emulation.setEmulatedMedia", json!({"features": features}));
    }

    /// What the window shows, as a WebP file in base 64.
    pub fn screenshot(&mut self) -> String {
        let shot = self.send("Page.captureScreenshot", json!({"format": "webp", "quality": 82}));
        shot["data"].as_str().unwrap_or_default().to_owned()
    }

    /// The page's errors since the last call.
    pub fn console_errors(&mut self) -> Vec<String> {
        std::mem::take(&mut self.console_errors)
    }

    fn next(&mut self) -> Value {
        let received = self.messages.recv_timeout(TIMEOUT).expect("the browser answers");
        match received["method"].as_str() {
            Some("Page.loadEventFired") => self.loaded += 1,
            Some("Runtime.exceptionThrown") => self
                .console_errors
                .push(received["params"]["exceptionDetails"].to_string()),
            Some("Log.entryAdded") if received["params"]["entry"]["level"] == "error" => {
                self.console_errors
                    .push(received["params"]["entry"]["text"].to_string());
            }
            _ => {}
        }
        received
    }
}

/// The command for a browser without a window, which speaks the DevTools protocol on stdin and stdout.
fn headless_command(program: &Path, profile: &Path, flags: &[String]) -> Command {
    // Chromium uses the descriptors 3 and 4, so a shell moves our pipes there.
    let mut command = Command::new("sh");
    command.args(["-c", "exec \"$@\" 3<&0 4>&1 1>&2 2>/dev/null </dev/null", "sh"]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped());

    command.arg(program);
    command.args([
        "--headless",
        "--remote-debugging-pipe",
        "--disable-gpu",
        "--hide-scrollbars",
        "--no-first-run",
        "--disable-background-networking",
        "--disable-component-update",
        "--disable-sync",
    ]);
    command.arg(format!("--user-data-dir={}", profile.display()));
    command.args(flags);
    // It refuses to run as root in a sandbox.
    if rustix::process::geteuid().is_root() {
        command.arg("--no-sandbox");
    }
    command
}

/// Reads messages, which end with a zero byte, and passes them on.
fn listen(stdout: ChildStdout, sender: &std::sync::mpsc::Sender<Value>) {
    let mut reader = BufReader::new(stdout);
    loop {
        let mut message = Vec::new();
        if !reader.read_until(0, &mut message).is_ok_and(|length| length > 0) {
            return;
        }
        message.pop();
        if let Ok(message) = serde_json::from_slice(&message)
            && sender.send(message).is_err()
        {
            return;
        }
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
