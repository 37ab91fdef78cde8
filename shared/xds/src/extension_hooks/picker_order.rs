//! Sorts the endpoint picker filters in a listener from Envoy AI Gateway.
//!
//! That server orders them at random in each response, and enables one for each route. Unsorted, any repeated call could
//! drain the listener, and agent replicas would serve different versions.

use bytes::Bytes;

use crate::message::decode::contents;
use crate::message::edit::map_field;

const PICKER_PREFIX: &[u8] = b"envoy.filters.http.ext_proc/endpointpicker/";

/// The fields on the way from a listener to the name of an HTTP filter.
const FILTER_CHAINS: u32 = 3;
const DEFAULT_FILTER_CHAIN: u32 = 25;
const NETWORK_FILTERS: u32 = 3;
const TYPED_CONFIG: u32 = 4;
const TYPE_URL: u32 = 1;
const VALUE: u32 = 2;
const HTTP_FILTERS: u32 = 5;
const NAME: u32 = 1;

/// The encoded `listener`, with each run of picker filters sorted by name.
pub(super) fn with_sorted_pickers(listener: &Bytes) -> Bytes {
    let in_filter = |filter: Bytes| Bytes::from(map_field(&filter, TYPED_CONFIG, sort_in_config));
    let in_chain = |chain: Bytes| Bytes::from(map_field(&chain, NETWORK_FILTERS, in_filter));
    let with_sorted_chains = Bytes::from(map_field(listener, FILTER_CHAINS, in_chain));
    map_field(&with_sorted_chains, DEFAULT_FILTER_CHAIN, in_chain).into()
}

fn sort_in_config(config: Bytes) -> Bytes {
    if !contents(&config, TYPE_URL).any(|url| url.ends_with(b".HttpConnectionManager")) {
        return config;
    }
    map_field(&config, VALUE, |manager| sort_in_manager(&manager)).into()
}

fn sort_in_manager(manager: &Bytes) -> Bytes {
    let is_picker = |filter: &[u8]| filter_name(filter).starts_with(PICKER_PREFIX);
    let mut filters: Vec<&[u8]> = contents(manager, HTTP_FILTERS).collect();
    for run in filters.chunk_by_mut(|first, second| is_picker(first) && is_picker(second)) {
        run.sort_by_key(|filter| filter_name(filter));
    }
    let mut sorted = filters.into_iter().map(Bytes::copy_from_slice);
    map_field(manager, HTTP_FILTERS, |original| sorted.next().unwrap_or(original)).into()
}

fn filter_name(filter: &[u8]) -> &[u8] {
    contents(filter, NAME).next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::message::json::from_json;
    use crate::table::ResourceType;

    /// A listener with these HTTP filters in both kinds of chains. `@` stands for the prefix of pickers.
    fn listener(names: [&str; 6]) -> Bytes {
        let filters = names.map(|name| json!({"name": name.replace('@', str::from_utf8(PICKER_PREFIX).unwrap())}));
        let url =
            "type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager";
        let chain = json!({"filters": [{"name": "http", "typed_config": {"@type": url, "http_filters": filters}}]});
        let written = json!({"name": "l", "filter_chains": [chain], "default_filter_chain": chain});
        from_json(ResourceType::Listener, &written).unwrap().body
    }

    #[test]
    fn adjacent_pickers_are_sorted_and_pass_no_other_filter() {
        let returned = listener(["z", "@c", "@b", "y", "@a", "router"]);
        assert_eq!(
            with_sorted_pickers(&returned),
            listener(["z", "@b", "@c", "y", "@a", "router"])
        );
    }
}
