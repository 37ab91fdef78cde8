//! Writes the objects that behave like nginx's servers.

mod backends;
mod forward_auth;
pub(crate) mod gateway;
mod gateway_policies;
mod headers;
mod listeners;
pub mod objects;
mod ranking;
mod route_policies;
mod routes;
mod rules;
mod shared_routes;

use self::gateway::{Gateway, GatewaySettings};
use self::objects::Objects;
use crate::nginx::servers::Servers;
use crate::summary::Summary;

/// Adds the objects for the `servers` of one controller.
pub(crate) fn write(
    settings: &GatewaySettings<'_>,
    servers: &Servers<'_>,
    objects: &mut Objects,
    summary: &mut Summary,
) -> Gateway {
    let gateway = gateway::write(settings, servers, objects, summary);
    gateway_policies::write(&gateway, servers, settings.controller, objects, summary);
    routes::write(&gateway, servers, settings.controller, objects, summary);
    gateway
}
