//! The addresses in Envoy's resources, as text.

use envoy_types::pb::envoy::config::core::v3::Address as Socket;
use envoy_types::pb::envoy::config::core::v3::address::Address;
use envoy_types::pb::envoy::config::core::v3::socket_address::PortSpecifier;

/// `10.1.0.4:8080`, or the path of a socket.
pub fn format_address(address: &Socket) -> Option<String> {
    match address.address.as_ref()? {
        Address::SocketAddress(socket) => match socket.port_specifier.as_ref()? {
            PortSpecifier::PortValue(port) if socket.address.contains(':') => {
                Some(format!("[{}]:{port}", socket.address))
            }
            PortSpecifier::PortValue(port) => Some(format!("{}:{port}", socket.address)),
            PortSpecifier::NamedPort(port) => Some(format!("{}:{port}", socket.address)),
        },
        Address::Pipe(pipe) => Some(pipe.path.clone()),
        Address::EnvoyInternalAddress(_) => None,
    }
}
