//! Session persistence (sticky sessions).

use crate::api::duration::Duration;
use serde::Deserialize;
use serde::Serialize;

/// Session persistence. One of the two fields is set.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SessionPersistence {
    /// By a cookie.
    pub cookie: Option<CookieBasedSessionPersistence>,
    /// By a header.
    pub header: Option<HeaderBasedSessionPersistence>,
}

/// A session kept in a cookie.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CookieBasedSessionPersistence {
    /// The cookie's name.
    #[serde(default)]
    pub name: String,
    /// How long it lives; a session cookie when not set.
    pub ttl: Option<Duration>,
}

/// A session kept in a header.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HeaderBasedSessionPersistence {
    /// The header's name.
    #[serde(default)]
    pub name: String,
}
