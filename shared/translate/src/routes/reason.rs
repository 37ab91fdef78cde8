//! The route condition reasons used by Envoy Gateway and the Gateway API.

/// A value or a combination of values isn't supported.
pub const UNSUPPORTED_VALUE: &str = "UnsupportedValue";
/// A reference has an unsupported option.
pub const UNSUPPORTED_REF_VALUE: &str = "UnsupportedRefValue";
/// The route costs more than a limit allows. Envoy Gateway has no such reason.
pub const LIMIT_EXCEEDED: &str = "LimitExceeded";
/// Filters of one rule exclude each other.
pub const INCOMPATIBLE_FILTERS: &str = "IncompatibleFilters";
/// A reference is to a kind that can't be a backend.
pub const INVALID_KIND: &str = "InvalidKind";
/// A reference leaves its namespace and no ReferenceGrant permits it.
pub const REF_NOT_PERMITTED: &str = "RefNotPermitted";
/// The backend isn't there.
pub const BACKEND_NOT_FOUND: &str = "BackendNotFound";
/// The backend exists but can't be used.
pub const INVALID_BACKEND_REF: &str = "InvalidBackendRef";
/// TLS towards a backend can't be set up.
pub const INVALID_BACKEND_TLS: &str = "InvalidBackendTLS";
/// Filters of a backendRef can't be used.
pub const INVALID_BACKEND_FILTERS: &str = "InvalidBackendFilters";
/// The backend has no such port.
pub const PORT_NOT_FOUND: &str = "PortNotFound";
/// The reference needs a port and has none.
pub const PORT_NOT_SPECIFIED: &str = "PortNotSpecified";
/// Addresses of this kind, or mixed ones, can't be used.
pub const UNSUPPORTED_ADDRESS_TYPE: &str = "UnsupportedAddressType";
/// The backend's application protocol doesn't fit the rule.
pub const UNSUPPORTED_PROTOCOL: &str = "UnsupportedProtocol";
/// An address can't be used.
pub const INVALID_ADDRESS: &str = "InvalidAddress";
/// The backend exists but has no endpoints.
pub const ENDPOINTS_NOT_FOUND: &str = "EndpointsNotFound";
