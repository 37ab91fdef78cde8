//! How a proxy's process ended.

/// One unexpected exit of a proxy.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ProxyExit {
    /// When it was, in milliseconds since 1970.
    pub at: u64,
    /// How it ended, such as `signal 9` or `OOMKilled`.
    pub reason: String,
}
