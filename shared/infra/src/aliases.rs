//! The earlier names of renamed methods. The workspace uses none of them. `gateway-shared` has those of other items.

use crate::bootstrap;

#[doc(hidden)]
impl bootstrap::BootstrapOptions {
    #[deprecated]
    pub fn of_host_agent(xds: Option<std::net::SocketAddr>) -> Self {
        Self::for_standalone_agent(xds)
    }

    #[deprecated]
    pub fn on_this_host(xds_host: impl Into<String>, xds_port: u16) -> Self {
        Self::standalone(xds_host, xds_port)
    }
}
