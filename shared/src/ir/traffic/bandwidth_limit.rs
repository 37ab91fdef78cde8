//! Bandwidth limits.

/// Bandwidth limits for each direction.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct BandwidthLimit {
    /// Towards the upstream.
    pub request: Option<BandwidthLimitConfig>,
    /// Towards the client.
    pub response: Option<BandwidthLimitConfig>,
}

/// The limit of one direction.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct BandwidthLimitConfig {
    /// KiB per second.
    #[serde(default)]
    pub limit_kibps: u64,
    /// Trailers that report the delay.
    pub response_trailers: Option<BandwidthLimitResponseTrailers>,
}

/// Response trailers that report the delay caused by the limit.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct BandwidthLimitResponseTrailers {
    /// The prefix of their names.
    pub prefix: Option<String>,
}
