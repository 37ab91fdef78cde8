//! Envoy's response flags: what each means, and which object is responsible. `docs/commands/trace-live.md` has the same table.

/// Where to look for the cause of a flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Behind {
    /// The backend that the request went to.
    Backend,
    /// The Route that matched, and its policies.
    Route,
    /// The Gateway and its policies.
    Gateway,
    /// The client.
    Client,
}

/// Every flag Envoy writes, as its access log has it.
pub(super) const FLAGS: [(&str, Behind, &str); 29] = [
    ("UH", Behind::Backend, "no endpoint of the backend is healthy"),
    ("UF", Behind::Backend, "the connection to the backend failed"),
    ("UO", Behind::Backend, "a circuit breaker is open: too many requests or connections to the backend at once"),
    ("UC", Behind::Backend, "the backend closed the connection before it responded"),
    ("UR", Behind::Backend, "the backend reset the request"),
    ("UT", Behind::Backend, "the backend didn't respond within the route's timeout"),
    ("UPE", Behind::Backend, "the backend's response isn't valid HTTP: it may use another protocol"),
    ("UMSDR", Behind::Backend, "the request to the backend exceeded the maximum stream duration"),
    ("URX", Behind::Backend, "the retry limit was exceeded"),
    ("DF", Behind::Backend, "DNS resolution of the backend's name failed"),
    ("DO", Behind::Backend, "the backend is overloaded, and requests to it are dropped"),
    ("LH", Behind::Backend, "the proxy's own health check failed"),
    ("NR", Behind::Gateway, "no route matches the request"),
    ("NC", Behind::Route, "the route's cluster doesn't exist"),
    ("LR", Behind::Gateway, "the proxy itself reset the connection"),
    ("DI", Behind::Route, "fault injection delayed the request"),
    ("FI", Behind::Route, "fault injection aborted the request"),
    ("RL", Behind::Route, "a rate limit was exceeded"),
    ("RLSE", Behind::Route, "the call to the rate limit service failed"),
    ("UAEX", Behind::Route, "external authorization denied the request"),
    ("RFCF", Behind::Route, "the response came from a cache"),
    ("NFCF", Behind::Gateway, "the configuration of an HTTP filter hasn't arrived yet"),
    ("SI", Behind::Gateway, "the stream idle timeout expired"),
    ("DT", Behind::Gateway, "the connection or request exceeded its maximum duration"),
    ("OM", Behind::Gateway, "the proxy is overloaded (memory or connections) and rejects requests"),
    ("IH", Behind::Client, "an Envoy control header has an invalid value"),
    ("DC", Behind::Client, "the client closed the connection before the response was complete"),
    ("DR", Behind::Client, "the client reset the request"),
    ("DPE", Behind::Client, "the request isn't valid HTTP"),
];

/// What `flag` means; `None` for one that we don't know.
pub(super) fn meaning(flag: &str) -> Option<(Behind, &'static str)> {
    FLAGS.iter().find(|(known, ..)| *known == flag).map(|(_, behind, meaning)| (*behind, *meaning))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_has_every_flag() {
        let manual = include_str!("../../../../../docs/commands/trace-live.md");
        for (flag, _, meaning) in FLAGS {
            assert!(
                manual.contains(&format!("| `{flag}` | {meaning} |")),
                "docs/commands/trace-live.md lacks | `{flag}` | {meaning} |"
            );
        }
    }
}
