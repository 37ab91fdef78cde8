//! Envoy's minor versions, and the features that not every supported version has.

use std::fmt;

/// A minor version of Envoy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EnvoyVersion {
    /// The major version.
    pub major: u32,
    /// The minor version.
    pub minor: u32,
}

/// A feature that the oldest supported Envoy lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EnvoyFeature {
    /// `claim_path` of a JWT claim that is copied to a header.
    ClaimPath,
    /// `enable_retry_after_header` of the rate limit filters.
    RetryAfter,
    /// The issuer in `x-forwarded-client-cert`.
    ClientCertificateIssuer,
    /// `use_alpn_protocol` of HTTP health checks.
    NegotiatedHealthChecks,
    /// `shared_vm_id` of a Lua script.
    SharedLuaVm,
    /// The JWT filter removes the headers of `claimToHeaders` from all requests, unless a runtime guard prevents it.
    ListenerWideClaimHeaders,
    /// The number of workers follows the container's CPU limit without `--cpuset-threads`.
    CpuLimitByDefault,
    /// OAuth2 tokens that are split across cookies.
    CookieChunking,
    /// QUIC listeners validate client certificates.
    QuicClientCertificates,
    /// QUIC listeners serve certificates with P-384 and P-521 keys.
    QuicLargerCurves,
}

impl EnvoyFeature {
    /// The first version that has it.
    const fn since(self) -> EnvoyVersion {
        match self {
            Self::ClaimPath
            | Self::RetryAfter
            | Self::ClientCertificateIssuer
            | Self::NegotiatedHealthChecks
            | Self::SharedLuaVm
            | Self::ListenerWideClaimHeaders
            | Self::CpuLimitByDefault
            | Self::QuicClientCertificates
            | Self::QuicLargerCurves
            | Self::CookieChunking => EnvoyVersion { major: 1, minor: 40 },
        }
    }
}

impl EnvoyVersion {
    /// The version of the default image.
    pub const DEFAULT: Self = Self { major: 1, minor: 40 };

    /// The oldest supported version.
    pub const OLDEST: Self = Self { major: 1, minor: 39 };

    /// Reads `1.40.2`, `v1.40` or `1.41.0-dev`.
    pub fn parse(text: &str) -> Option<Self> {
        let mut numbers = text.trim_start_matches('v').split(['.', '-']).map(str::parse);
        Some(Self {
            major: numbers.next()?.ok()?,
            minor: numbers.next()?.ok()?,
        })
    }

    /// The version in an image's tag, such as `distroless-v1.39.6`. A number that no recent Envoy has is taken for the
    /// version of a custom build.
    pub fn of_image(image: &str) -> Option<Self> {
        let without_digest = image.split('@').next()?;
        let name_and_tag = without_digest.rsplit('/').next()?;
        let (_, tag) = name_and_tag.split_once(':')?;
        tag.split('-')
            .filter_map(Self::parse)
            .find(|version| version.major == 1 && version.minor >= 30)
    }

    /// Whether this version has `feature`.
    pub fn has(self, feature: EnvoyFeature) -> bool {
        self >= feature.since()
    }

    /// Checks that this version has `feature`.
    ///
    /// # Errors
    /// A message for the field that needs the feature.
    pub fn require(self, feature: EnvoyFeature) -> Result<(), String> {
        if self.has(feature) {
            return Ok(());
        }
        Err(format!(
            "needs Envoy {} or newer, but the Gateway has proxies with Envoy {self}: upgrade them, or remove this setting",
            feature.since()
        ))
    }
}

impl fmt::Display for EnvoyVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.major, self.minor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::envoy_gateway::defaults::ENVOY_PROXY_IMAGE;
    use crate::names::ENVOY_VERSION;

    #[test]
    fn the_default_version_is_that_of_the_default_image() {
        assert_eq!(EnvoyVersion::of_image(ENVOY_PROXY_IMAGE), Some(EnvoyVersion::DEFAULT));
        assert!(ENVOY_PROXY_IMAGE.ends_with(ENVOY_VERSION));
    }

    #[test]
    fn image_has_a_version_only_if_its_tag_is_an_envoy_release() {
        for image in [
            "envoy:distroless-v1.39.6@sha256:00",
            "mirror:5000/envoy:v1.39-latest",
            "envoy:1.39.1-fips",
        ] {
            assert_eq!(
                EnvoyVersion::of_image(image),
                Some(EnvoyVersion { major: 1, minor: 39 }),
                "{image}"
            );
        }
        for image in [
            "envoy:distroless-dev",
            "mirror:5000/envoy@sha256:00",
            "10.0.0.1:5000/envoy",
            "custom:v1.2.0",
        ] {
            assert_eq!(EnvoyVersion::of_image(image), None, "{image}");
        }
    }
}
