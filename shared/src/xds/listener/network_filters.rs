//! Network filters: a constructor, and the connection limit filter.

use prost::{Message, Name};

use crate::ir::listener::client_connection::ClientConnection;
use crate::xds::message::encode::pack;
use crate::xds::message::pb::extensions::filters::network::connection_limit::v3::ConnectionLimit as EnvoyConnectionLimit;
use crate::xds::message::pb::listener::{Filter, filter};
use crate::xds::message::pb::wkt::UInt64Value;
use crate::xds::message::values::duration;

/// A network filter.
pub(super) fn network_filter<M: Message + Name>(name: &str, config: &M) -> Filter {
    Filter { name: name.to_owned(), config_type: Some(filter::ConfigType::TypedConfig(pack(config))) }
}

/// The connection limit filter of a chain, if a limit is set.
pub(super) fn connection_limit(stat_prefix: &str, connection: Option<&ClientConnection>) -> Option<Filter> {
    let limit = connection?.limit.as_ref()?;
    let value = limit.value?;
    Some(network_filter(
        "envoy.filters.network.connection_limit",
        &EnvoyConnectionLimit {
            stat_prefix: stat_prefix.to_owned(),
            max_connections: Some(UInt64Value { value }),
            delay: limit.close_delay.map(duration),
            ..EnvoyConnectionLimit::default()
        },
    ))
}
