//! Writes the objects that behave like nginx's servers.

mod backends;
pub(crate) mod gateway;
mod gateway_policies;
pub mod objects;
mod ranking;
mod route_policies;
mod routes;
mod rules;

use self::gateway::Gateway;
use self::objects::Objects;
use crate::controller::Controller;
use crate::nginx::servers::Servers;
use crate::options::Options;
use crate::summary::Summary;

/// Adds the objects for the servers of the Ingress class `class`.
pub(crate) fn write(
    class: &str,
    servers: &Servers<'_>,
    controller: &Controller,
    options: &Options,
    objects: &mut Objects,
    summary: &mut Summary,
) -> Gateway {
    let gateway = gateway::write(class, servers, controller, options, objects, summary);
    gateway_policies::write(&gateway, servers, controller, objects, summary);
    routes::write(&gateway, servers, controller, objects, summary);
    gateway
}
