//! Request handling on listeners: the ClientTrafficPolicy types that the IR reuses.

use serde::{Deserialize, Serialize};

#[cfg(feature = "crds")]
use crate::schema::constraints::Cidr;
#[cfg(feature = "crds")]
use crate::schema::rules::rule;
use crate::schema::string_enum::string_enum;

string_enum! {
    /// What happens to `%2F`, `%2f`, `%5C` and `%5c` in a path.
    pub closed enum PathEscapedSlashAction {
        KeepUnchanged = "KeepUnchanged",
        RejectRequest = "RejectRequest",
        UnescapeAndRedirect = "UnescapeAndRedirect",
        UnescapeAndForward = "UnescapeAndForward",
    }
}

string_enum! {
    /// What happens to headers with underscores in their name.
    pub closed enum WithUnderscoresAction {
        Allow = "Allow",
        RejectRequest = "RejectRequest",
        DropHeader = "DropHeader",
    }
}

string_enum! {
    /// What happens to `x-request-id`.
    pub closed enum RequestIdAction {
        PreserveOrGenerate = "PreserveOrGenerate",
        Preserve = "Preserve",
        Generate = "Generate",
        Disable = "Disable",
    }
}

string_enum! {
    /// What happens to `x-forwarded-client-cert`.
    pub closed enum XfccForwardMode {
        Sanitize = "Sanitize",
        ForwardOnly = "ForwardOnly",
        AppendForward = "AppendForward",
        SanitizeSet = "SanitizeSet",
        AlwaysForwardOnly = "AlwaysForwardOnly",
    }
}

string_enum! {
    /// A detail of the client certificate that is forwarded to backends.
    pub closed enum XfccCertData {
        Subject = "Subject",
        Cert = "Cert",
        Chain = "Chain",
        Dns = "DNS",
        Uri = "URI",
        Issuer = "Issuer",
    }
}

/// How the client's address is determined. Set exactly one field.
#[apply(crd_struct!)]
#[cfg_attr(feature = "crds", schemars(extend("x-kubernetes-validations" = [
    rule(
        "[has(self.xForwardedFor), has(self.customHeader), has(self.directSourceIP)].filter(x, x).size() == 1",
        "set exactly one of xForwardedFor, customHeader and directSourceIP",
    ),
])))]
pub struct ClientIpDetectionSettings {
    /// Reads the address from `X-Forwarded-For`. Clients can send that header too, so use this only for listeners
    /// behind proxies you trust.
    pub x_forwarded_for: Option<XForwardedForSettings>,
    /// Reads the address from another header, which a proxy in front must set on every request.
    pub custom_header: Option<CustomHeaderExtensionSettings>,
    /// Uses the source address of the connection, the same as without `clientIPDetection`. Set it to `{}`.
    #[serde(rename = "directSourceIP")]
    pub direct_source_ip: Option<DirectSourceIpSettings>,
}

/// Uses the source address of the connection. It has no options.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "crds", derive(schemars::JsonSchema))]
pub struct DirectSourceIpSettings {}

/// Which entry of `X-Forwarded-For` is the client's address. Set either `numTrustedHops` or `trustedCIDRs`.
#[apply(crd_struct!)]
#[cfg_attr(feature = "crds", schemars(extend("x-kubernetes-validations" = [
    rule(
        "(has(self.numTrustedHops) && !has(self.trustedCIDRs)) || (!has(self.numTrustedHops) && \
         has(self.trustedCIDRs))",
        "set numTrustedHops or trustedCIDRs, not both",
    ),
])))]
pub struct XForwardedForSettings {
    /// Uses the address at this position, counted from the right: 1 is the last one, 2 the one before it. 0 ignores
    /// the header. Can't be combined with `trustedCIDRs`.
    #[cfg_attr(feature = "crds", schemars(extend("minimum" = null)))]
    pub num_trusted_hops: Option<u32>,
    /// Address ranges of proxies you trust, such as `10.0.0.0/8`. For a connection from one of them, the client's
    /// address is the last entry outside these ranges. Can't be combined with `numTrustedHops`.
    #[cfg_attr(feature = "crds", schemars(with = "Vec<Cidr>", length(min = 1)))]
    #[serde(rename = "trustedCIDRs")]
    pub trusted_cidrs: Vec<String>,
    /// Forwards `X-Forwarded-For` unchanged. When absent or false, the source address of the connection is appended to
    /// it.
    pub disable_x_forwarded_for_append: Option<bool>,
}

/// A header that holds the client's address.
#[apply(crd_struct!)]
pub struct CustomHeaderExtensionSettings {
    /// Name of the header, such as `X-Real-IP`.
    #[cfg_attr(
        feature = "crds",
        schemars(length(min = 1, max = 255), regex(pattern = "^[A-Za-z0-9-]+$"))
    )]
    pub name: String,
    /// Rejects requests with 403 when the header holds no address. When absent or false, such requests use the source
    /// address of the connection.
    pub fail_closed: Option<bool>,
}

/// The protocol that clients used, by the port of the load balancer that they connected to.
#[apply(crd_struct!)]
#[cfg_attr(feature = "crds", schemars(extend("x-kubernetes-validations" = [
    rule(
        "has(self.httpsDestinationPorts) || has(self.httpDestinationPorts)",
        "set httpsDestinationPorts, httpDestinationPorts or both",
    ),
    rule(
        "!has(self.httpsDestinationPorts) || !has(self.httpDestinationPorts) || \
         self.httpsDestinationPorts.all(port, !(port in self.httpDestinationPorts))",
        "a port must not be in both httpsDestinationPorts and httpDestinationPorts",
    ),
])))]
pub struct ForwardProtoConfig {
    /// Ports that stand for `https`, such as 443.
    #[cfg_attr(
        feature = "crds",
        schemars(length(min = 1, max = 16), inner(range(min = 1, max = 65535)))
    )]
    pub https_destination_ports: Vec<u32>,
    /// Ports that stand for `http`, such as 80.
    #[cfg_attr(
        feature = "crds",
        schemars(length(min = 1, max = 16), inner(range(min = 1, max = 65535)))
    )]
    pub http_destination_ports: Vec<u32>,
}

/// A path on which the proxy itself answers health checks.
#[apply(crd_struct!)]
pub struct HealthCheckSettings {
    /// The path, such as `/healthz`. The proxy answers requests for exactly this path with 200, or with 503 while it
    /// shuts down. They never reach a route.
    #[cfg_attr(feature = "crds", schemars(length(min = 1, max = 1024)))]
    pub path: String,
}
