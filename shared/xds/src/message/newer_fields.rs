//! Fields that Envoy has and the `envoy-types` package lacks. They are added to a message after it is encoded.
//!
//! Decoding a message into its generated type drops these fields. Remove a field here once the package has it.

use prost::encoding::{WireType, encode_key, encode_varint};

use super::decode::fields;
use super::encode::{pack, put_field, put_message};
use super::pb::extensions::filters::http::lua::v3::{Lua, LuaPerRoute};
use super::pb::extensions::filters::http::oauth2::v3::OAuth2PerRoute;
use super::pb::wkt::Any;

/// The number of `HttpHealthCheck.use_alpn_protocol`.
const USE_ALPN_PROTOCOL: u32 = 15;

/// The number of `LuaPerRoute.shared_vm_id`.
const SHARED_VM_ID: u32 = 7;

/// The field numbers of `Cluster.health_checks` and `HealthCheck.http_health_check`.
const HTTP_HEALTH_CHECKS: [u32; 2] = [8, 8];

/// An encoded cluster with `use_alpn_protocol` set in each HTTP health check. Requires Envoy 1.40.
pub fn with_use_alpn_protocol(cluster: &[u8]) -> Vec<u8> {
    let mut field = Vec::new();
    encode_key(USE_ALPN_PROTOCOL, WireType::Varint, &mut field);
    encode_varint(1, &mut field);
    let mut changed = Vec::with_capacity(cluster.len() + field.len());
    append_within(cluster, &HTTP_HEALTH_CHECKS, &field, &mut changed);
    changed
}

/// `config` inside an `Any`, with `shared_vm_id` unless that is empty. An id requires Envoy 1.40.
pub fn pack_with_shared_vm_id(config: &LuaPerRoute, shared_vm_id: &str) -> Any {
    let mut packed = pack(config);
    if !shared_vm_id.is_empty() {
        put_field(&mut packed.value, SHARED_VM_ID, shared_vm_id.as_bytes());
    }
    packed
}

/// The number of `Lua.shared_vm_id`.
const SHARED_VM_ID_OF_FILTER: u32 = 9;

/// Like [`pack_with_shared_vm_id`], for the config of a filter.
pub fn pack_filter_with_shared_vm_id(config: &Lua, shared_vm_id: &str) -> Any {
    let mut packed = pack(config);
    put_field(&mut packed.value, SHARED_VM_ID_OF_FILTER, shared_vm_id.as_bytes());
    packed
}

/// The number of `OAuth2Config.token_cookie_chunking`, whose value is a message.
const TOKEN_COOKIE_CHUNKING: u32 = 34;

/// `config` inside an `Any`, with `token_cookie_chunking` and Envoy's default limits. Requires Envoy 1.40.
pub fn pack_with_token_cookie_chunking(config: &OAuth2PerRoute) -> Any {
    let Any { type_url, value: plain } = pack(config);
    let mut field = Vec::new();
    let mut value = Vec::new();
    put_field(&mut field, TOKEN_COOKIE_CHUNKING, &[]);
    append_within(&plain, &[1], &field, &mut value);
    Any { type_url, value }
}

/// Copies `message` to `out`, and appends the encoded `field` to each message at the path of field numbers.
fn append_within(message: &[u8], path: &[u32], field: &[u8], out: &mut Vec<u8>) {
    let Some((number, deeper)) = path.split_first() else {
        out.extend_from_slice(message);
        out.extend_from_slice(field);
        return;
    };
    for found in fields(message) {
        if found.number == *number
            && let Some(inner) = found.content_in(message)
        {
            put_message(out, *number, |out| append_within(inner, deeper, field, out));
        } else {
            out.extend_from_slice(message.get(found.whole).unwrap_or_default());
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::message::encode::encode;
    use crate::message::json::{from_json, normalized, to_json};
    use crate::message::pb::route::{Route, RouteConfiguration, VirtualHost};
    use crate::message::rules;
    use crate::table::{Resource, ResourceType};

    /// The resource as JSON, after checking that a patch and a hook response would keep it unchanged.
    fn round_tripped_json(kind: ResourceType, body: Vec<u8>) -> Value {
        assert_eq!(normalized(kind.message(), &body).as_ref(), Ok(&body));
        let resource = Resource::new("a", body);
        let json = to_json(kind, &resource).unwrap();
        assert_eq!(from_json(kind, &json), Ok(resource));
        json
    }

    #[test]
    fn only_http_health_checks_get_use_alpn_protocol() {
        let cluster = |http: Value| {
            let check = |kind: &str, checker: Value| json!({"timeout": "1s", "interval": "1s", "healthyThreshold": 1, "unhealthyThreshold": 1, kind: checker});
            json!({"name": "a", "healthChecks": [check("httpHealthCheck", http), check("tcpHealthCheck", json!({}))]})
        };
        let plain = from_json(ResourceType::Cluster, &cluster(json!({"path": "/"}))).unwrap();
        let body = with_use_alpn_protocol(&plain.body);
        assert_eq!(rules::violation(ResourceType::Cluster.message(), &body), None);
        assert_eq!(
            round_tripped_json(ResourceType::Cluster, body),
            cluster(json!({"path": "/", "useAlpnProtocol": true}))
        );
    }

    #[test]
    fn oauth2_token_cookie_chunking_appears_in_json() {
        use crate::message::pb::extensions::filters::http::oauth2::v3::OAuth2Config;
        let config = OAuth2PerRoute {
            config: Some(OAuth2Config {
                stat_prefix: "a".to_owned(),
                ..OAuth2Config::default()
            }),
        };
        let filters = [("login".to_owned(), pack_with_token_cookie_chunking(&config))];
        let route = Route {
            typed_per_filter_config: filters.into(),
            ..Route::default()
        };
        let routes = RouteConfiguration {
            name: "a".to_owned(),
            virtual_hosts: vec![VirtualHost {
                routes: vec![route],
                ..VirtualHost::default()
            }],
            ..RouteConfiguration::default()
        };
        let json = to_json(ResourceType::Route, &Resource::new("a", encode(&routes))).unwrap();
        let config = json.pointer("/virtualHosts/0/routes/0/typedPerFilterConfig/login/config");
        assert_eq!(config, Some(&json!({"statPrefix": "a", "tokenCookieChunking": {}})));
    }

    #[test]
    fn lua_shared_vm_id_survives_a_json_round_trip() {
        let config = LuaPerRoute::default();
        assert_eq!(pack_with_shared_vm_id(&config, ""), pack(&config));
        let filters = [("lua".to_owned(), pack_with_shared_vm_id(&config, "vm"))];
        let route = Route {
            typed_per_filter_config: filters.into(),
            ..Route::default()
        };
        let routes = RouteConfiguration {
            name: "a".to_owned(),
            virtual_hosts: vec![VirtualHost {
                routes: vec![route],
                ..VirtualHost::default()
            }],
            ..RouteConfiguration::default()
        };
        let json = round_tripped_json(ResourceType::Route, encode(&routes));
        assert_eq!(
            json.pointer("/virtualHosts/0/routes/0/typedPerFilterConfig/lua/sharedVmId"),
            Some(&json!("vm"))
        );
    }
}
