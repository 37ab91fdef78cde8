//! The kinds of the Gateway API, and the pieces they share.

pub mod backend_tls_policy;
pub mod control_headers;
pub mod defaults;
pub mod fraction;
pub mod gateway;
pub mod gateway_class;
pub mod grpc_route;
pub mod http_route;
pub mod http_route_rule_filter;
pub mod reference_grant;
pub mod references;
pub mod route_status;
pub mod session_persistence;
pub mod tcp_route;
pub mod tls_route;
pub mod udp_route;
