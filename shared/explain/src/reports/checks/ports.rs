//! ClientTrafficPolicy settings that Envoy applies to a whole port.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::RawObject;
use gateway_ir::xds::Xds;
use gateway_translate::fleets::fleet::ListenerContext;
use gateway_translate::status::places::PolicyAncestors;
use serde_json::{Value, json};

use crate::reports::facts::{ExplainContext, value_at};
use crate::reports::findings::SETTING_OF_PORT;
use crate::reports::report::{Finding, ReportedObject};

/// The fields, in the order of the values of [`sockets`].
const FIELDS: [&[&str]; 5] = [
    &["proxyProtocol", "enableProxyProtocol"],
    &["tcpKeepalive"],
    &["connection.bufferLimit"],
    &["connection.maxAcceptPerSocketEvent"],
    &["timeout.tcp.connectionInspectionTimeout"],
];

/// The name, port and socket settings of each HTTP and TCP listener.
fn sockets(xds: &Xds) -> Vec<(&str, u32, [Value; 5])> {
    macro_rules! socket {
        ($listener:expr) => {{
            let (connection, timeout) = ($listener.connection.as_ref(), $listener.timeout.as_ref());
            let values = [
                json!($listener.proxy_protocol),
                json!($listener.tcp_keepalive),
                json!(connection.and_then(|it| it.buffer_limit)),
                json!(connection.and_then(|it| it.max_accept_per_socket_event)),
                json!(timeout.and_then(|it| it.tcp.as_ref()?.connection_inspection_timeout)),
            ];
            ($listener.core.name.as_str(), $listener.core.port, values)
        }};
    }
    xds.http.iter().map(|it| socket!(it)).chain(xds.tcp.iter().map(|it| socket!(it))).collect()
}

/// A finding for each socket setting of `policy` that another listener on the same port doesn't share.
pub(super) fn conflicting_socket_settings(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    policy: &RawObject,
) -> Vec<Finding> {
    let (resources, translation) = (&context.outcome.resources, &context.outcome.translation);
    let places = PolicyAncestors { resources, translation }.of(policy);
    let of_field = |(index, fields): (usize, &[&str])| {
        let field = fields.iter().find(|field| value_at(&policy.spec, field).is_some())?;
        let (port, other) = places.iter().find_map(|place| {
            let key = ObjectKey::new(place.namespace.as_deref().unwrap_or_default(), &place.name);
            let of_set = || translation.gateway(&resources.listener_sets().get(&key)?.gateway()?);
            let gateway = translation.gateway(&key).or_else(of_set)?;
            let all = sockets(translation.xds.get(&gateway.ir_key)?);
            let is_meant = |it: &&ListenerContext| {
                it.parent.key == key && place.section_name.as_ref().is_none_or(|name| *name == it.listener.name)
            };
            gateway.listeners.iter().filter(is_meant).find_map(|listener| {
                let (_, port, own) = all.iter().find(|(name, ..)| **name == *listener.ir_name)?;
                let (other, ..) =
                    all.iter().find(|(_, at, values)| at == port && values.get(index) != own.get(index))?;
                Some((listener.listener.port, *other))
            })
        })?;
        let cause = format!(
            "spec.{field} applies to all of port {port}, and listener {other} there doesn't have the same value"
        );
        Some(SETTING_OF_PORT.found(subject.clone(), cause).at(format!("spec.{field}")).fix(SETTING_OF_PORT.fix))
    };
    FIELDS.into_iter().enumerate().filter_map(of_field).collect()
}
