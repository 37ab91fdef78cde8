//! Recognizes the Lua script that `convert` writes for ingress-nginx's `auth-url`.
//!
//! Users keep their own copy, which they may rename, reformat or edit. So this looks for what every version has.

/// Strings of the script: the key of its state, and a header that it sends as ingress-nginx does.
const MARKERS: [&str; 3] = ["\"forward-auth\"", "'forward-auth'", "x-sent-from"];

/// The prefix of Envoy's headers, as a Lua pattern and as a string.
const ENVOY_PREFIXES: [&str; 3] = ["x%-envoy", "\"x-envoy-\"", "'x-envoy-'"];

/// A copy of the script.
#[derive(Clone, Copy, Debug)]
pub struct ForwardAuthScript<'a> {
    code: &'a str,
}

impl<'a> ForwardAuthScript<'a> {
    /// `None` if `code` is another script.
    pub fn recognize(code: &'a str) -> Option<Self> {
        let is_copy = code.contains("httpCall") && MARKERS.iter().any(|marker| code.contains(marker));
        is_copy.then_some(Self { code })
    }

    /// Whether it takes Envoy's error for a failed gRPC call, which has the status 200, as the service's response.
    pub fn admits_failed_calls(self) -> bool {
        !self.has_outside_comments("grpc-status")
    }

    /// Whether the call has the client's `x-envoy-*` headers, which set its timeouts and retries.
    pub fn forwards_envoy_headers(self) -> bool {
        !ENVOY_PREFIXES.iter().any(|prefix| self.has_outside_comments(prefix))
    }

    fn has_outside_comments(self, text: &str) -> bool {
        self.code.lines().any(|line| {
            let (statement, _comment) = line.split_once("--").unwrap_or((line, ""));
            statement.contains(text)
        })
    }
}
