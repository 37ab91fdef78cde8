//! The fixed ports of the tests.
//!
//! Each test has its own network namespace (`hack/isolate.sh`), so no other test can take them. They are below the
//! ephemeral range, so no connection can either. A mock that binds its own socket uses port 0 instead.

/// A Gateway's listener for plain HTTP.
pub const HTTP: u16 = 20_080;
/// A Gateway's listener for HTTPS or TLS.
pub const HTTPS: u16 = 20_443;
/// A Gateway's listener for TCP.
pub const TCP: u16 = 20_090;
/// A Gateway's listener for UDP.
pub const UDP: u16 = 20_053;
/// Nothing ever listens here.
pub const CLOSED: u16 = 20_009;
/// An xDS server that starts after its Envoy, or restarts.
pub const XDS: u16 = 20_100;
/// Envoy's admin interface.
pub const ENVOY_ADMIN: u16 = 20_101;

/// One of several more listeners, counted from 0. The next port stays free, because the fix for a listener conflict
/// moves a listener there.
pub const fn listener(index: u16) -> u16 {
    21_000 + 2 * index
}

/// One of several servers that must know their port before they start, such as Redis, counted from 0.
pub const fn server(index: u16) -> u16 {
    22_000 + index
}
