//! Encoded route configurations: the fields around their virtual hosts, and access to single virtual hosts. A caller
//! that needs a few out of thousands doesn't decode the rest.

use super::virtual_hosts::{ROUTES, VIRTUAL_HOSTS};
use crate::message::decode::{contents, fields};
use crate::message::encode::{encode, put_field};
use crate::message::pb::route::RouteConfiguration;
use crate::message::values::uint32;

/// The field number of `RouteConfiguration.name` and of `VirtualHost.name`.
const NAME: u32 = 1;
/// The field number of `VirtualHost.domains`.
const DOMAINS: u32 = 2;
/// The field number of `Route.name`.
pub(crate) const ROUTE_NAME: u32 = 14;

/// Envoy's default size limit for direct responses, in bytes.
const DEFAULT_BODY: usize = 4 * 1024;
/// The minimum limit when Envoy's default isn't enough: the maximum size of a Kubernetes object.
const OBJECT_SIZE: usize = 1024 * 1024;

/// The fields before the virtual hosts.
pub(crate) fn config_head(name: &str) -> Vec<u8> {
    let mut head = Vec::with_capacity(name.len() + 4);
    put_field(&mut head, NAME, name.as_bytes());
    head
}

/// The fields after the virtual hosts. `longest_response` is the size of the longest direct response body.
pub(crate) fn config_tail(longest_response: usize) -> Vec<u8> {
    let mut tail = RouteConfiguration {
        ignore_port_in_host_matching: true,
        ..RouteConfiguration::default()
    };
    if longest_response > DEFAULT_BODY {
        let limit = u32::try_from(longest_response.max(OBJECT_SIZE)).unwrap_or(u32::MAX);
        tail.max_direct_response_body_size_bytes = Some(uint32(limit));
    }
    encode(&tail)
}

/// An encoded virtual host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct EncodedHost<'b>(pub(crate) &'b [u8]);

impl<'b> EncodedHost<'b> {
    /// The encoded message.
    pub fn bytes(self) -> &'b [u8] {
        self.0
    }

    /// Its name.
    pub fn name(self) -> &'b str {
        texts(self.0, NAME).next().unwrap_or_default()
    }

    /// The domains it matches.
    pub fn domains(self) -> impl Iterator<Item = &'b str> {
        texts(self.0, DOMAINS)
    }

    /// The names of its routes, in order.
    pub fn route_names(self) -> impl Iterator<Item = &'b str> {
        contents(self.0, ROUTES).map(route_name)
    }
}

/// The virtual hosts of `configuration`.
pub fn hosts(configuration: &[u8]) -> impl Iterator<Item = EncodedHost<'_>> {
    contents(configuration, VIRTUAL_HOSTS).map(EncodedHost)
}

/// `configuration` with only those of its virtual hosts that are `wanted`.
pub fn with_hosts<'b>(configuration: &'b [u8], mut wanted: impl FnMut(EncodedHost<'b>) -> bool) -> Vec<u8> {
    let mut kept = Vec::new();
    for field in fields(configuration) {
        if field.number == VIRTUAL_HOSTS
            && let Some(host) = field.content_in(configuration)
            && !wanted(EncodedHost(host))
        {
            continue;
        }
        kept.extend_from_slice(configuration.get(field.whole).unwrap_or_default());
    }
    kept
}

/// The name of an encoded route.
pub(crate) fn route_name(route: &[u8]) -> &str {
    texts(route, ROUTE_NAME).next().unwrap_or_default()
}

fn texts(message: &[u8], number: u32) -> impl Iterator<Item = &str> {
    contents(message, number).filter_map(|text| str::from_utf8(text).ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::pb::route::{Route, VirtualHost};

    fn configuration(names: &[&str]) -> Vec<u8> {
        let host = |name: &&str| VirtualHost {
            name: (*name).to_owned(),
            domains: vec![format!("{name}.org"), format!("*.{name}.org")],
            routes: vec![Route {
                name: format!("{name}/0"),
                ..Route::default()
            }],
            ..VirtualHost::default()
        };
        encode(&RouteConfiguration {
            name: "edge".to_owned(),
            virtual_hosts: names.iter().map(host).collect(),
            ignore_port_in_host_matching: true,
            ..RouteConfiguration::default()
        })
    }

    #[test]
    fn virtual_hosts_are_read_and_filtered_without_decoding() {
        let both = configuration(&["a", "b"]);
        let words = hosts(&both).flat_map(|host| host.domains().chain(host.route_names()));
        assert_eq!(
            words.collect::<Vec<_>>(),
            ["a.org", "*.a.org", "a/0", "b.org", "*.b.org", "b/0"]
        );
        assert_eq!(with_hosts(&both, |host| host.name() == "b"), configuration(&["b"]));
    }
}
