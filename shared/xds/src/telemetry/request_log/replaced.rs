//! What a log entry says about a response for which `responseOverride` fetches a page.
//!
//! Envoy selects the page's route before it logs the request, and overwrites the response code details. It then logs the
//! page as a second request. So the override first saves the original fields in a request header, which both entries have.

use crate::table::hashed_name::UsualName;

/// The header. Envoy removes this one from every client's request, so a client can't forge an entry of another Route.
pub(crate) const REPLACED_HEADER: &str = "x-envoy-ip-tags";

/// The header's value. With `UPSTREAM_CLUSTER_RAW`, the clusters behind the filter would get no hashed names.
pub(crate) const REPLACED_FORMAT: &str =
    "replaced,%REQUEST_DURATION%,%ROUTE_NAME%,%UPSTREAM_CLUSTER%,%RESPONSE_CODE_DETAILS%";

/// The response code details of a request that Envoy starts again with another URL.
pub const INTERNAL_REDIRECT: &str = "internal_redirect";

/// A request, as it was when its response was replaced.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReplacedResponse<'l> {
    was_request_complete: bool,
    pub(super) route: &'l str,
    pub(super) cluster: &'l str,
    pub(super) details: &'l str,
}

impl<'l> ReplacedResponse<'l> {
    /// Parses the header's value; `None` if it isn't in [`REPLACED_FORMAT`].
    pub(super) fn parse(text: &'l str) -> Option<Self> {
        let mut fields = text.strip_prefix("replaced,")?.splitn(4, ',');
        Some(Self {
            was_request_complete: !fields.next()?.is_empty(),
            route: fields.next()?,
            cluster: UsualName::of(fields.next()?).as_str(),
            details: fields.next()?,
        })
    }

    /// Whether the entry with this `route` and these `details` is that of the page. Envoy fetches none if no route matches
    /// it, or if the request is incomplete, as an upgrade always is.
    pub(super) fn is_page(&self, route: &str, details: &str) -> bool {
        self.was_request_complete && !route.is_empty() && details != INTERNAL_REDIRECT
    }
}
