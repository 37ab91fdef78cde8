//! Makes every list a consistent read.
//!
//! With `resourceVersion=0`, an API server may respond from a cache that lags by any amount. A restarted agent would
//! then publish older objects than the agent before it. The client library starts each streaming list at that version
//! and has no setting for it, so the parameter is removed from its requests.
//!
//! A plain list must not use `match_any`: the API server refuses the `resourceVersionMatch` that would remain.

use hyper::{Request, Uri};

/// The query parameter that allows a stale response.
const ANY_VERSION: &str = "resourceVersion=0";

/// The request without `resourceVersion=0`. The API server then responds with a state at least as new as the request.
pub(super) fn most_recent<B>(mut request: Request<B>) -> Request<B> {
    if let Some(uri) = without_any_version(request.uri()) {
        *request.uri_mut() = uri;
    }
    request
}

/// `None` if the URI doesn't have the parameter.
fn without_any_version(uri: &Uri) -> Option<Uri> {
    let query = uri.query()?;
    if !query.split('&').any(|parameter| parameter == ANY_VERSION) {
        return None;
    }
    let others: Vec<&str> = query.split('&').filter(|parameter| *parameter != ANY_VERSION).collect();

    // A valid URI stays valid without one of its parameters.
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(format!("{}?{}", uri.path(), others.join("&")).parse().ok()?);
    Uri::from_parts(parts).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_resource_version_zero_is_removed_from_a_request() {
        let sent = |uri: &str| most_recent(Request::get(uri).body(()).unwrap()).uri().to_string();
        assert_eq!(
            sent("/api/v1/services?&watch=true&resourceVersion=0"),
            "/api/v1/services?&watch=true"
        );
        assert_eq!(
            sent("https://a/pods?resourceVersion=0&limit=5"),
            "https://a/pods?limit=5"
        );
        assert_eq!(
            sent("/pods?sendInitialEvents=true&resourceVersionMatch=NotOlderThan&resourceVersion=0"),
            "/pods?sendInitialEvents=true&resourceVersionMatch=NotOlderThan"
        );
        for kept in [
            "/pods",
            "/pods?resourceVersion=105",
            "/pods?labelSelector=resourceVersion%3D0",
        ] {
            assert_eq!(sent(kept), kept);
        }
    }
}
