//! Basic authentication in a slot. Each route has its own users, so policies can share one filter.

use super::kinds::config_of;
use crate::message::encode::pack;
use crate::message::pb::extensions::filters::http::basic_auth::v3::BasicAuth;
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::wkt::Any;
use crate::message::values::inline_bytes;

/// The config of `filter` without users, which refuses every request of a route that has none. `None` for another kind.
pub(super) fn without_users(filter: &HttpFilter) -> Option<Any> {
    Some(pack(&BasicAuth {
        users: Some(inline_bytes(b"#")),
        ..config_of(filter)?
    }))
}
