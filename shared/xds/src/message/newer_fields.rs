//! Fields that Envoy has and the `envoy-types` package lacks. They are added to a message after it is encoded, and to
//! the descriptors, so JSON output, patches and extension hooks keep them. Their values aren't validated here.
//!
//! Decoding a message into its generated type drops these fields. Remove a field here once the package has it.

use prost::encoding::{WireType, encode_key, encode_varint};
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorSet};

use super::encode::{fields, pack, put_field, put_message};
use super::pb::extensions::filters::http::lua::v3::LuaPerRoute;
use super::pb::extensions::filters::http::oauth2::v3::OAuth2PerRoute;
use super::pb::wkt::Any;

/// A scalar field, as the descriptors in Envoy's binary have it.
struct NewerField {
    package: &'static str,
    /// The message, after the messages that it is nested in.
    message: &'static [&'static str],
    name: &'static str,
    number: u16,
    kind: Type,
}

const USE_ALPN_PROTOCOL: NewerField = NewerField {
    package: "envoy.config.core.v3",
    message: &["HealthCheck", "HttpHealthCheck"],
    name: "use_alpn_protocol",
    number: 15,
    kind: Type::Bool,
};

const SHARED_VM_ID: NewerField = NewerField {
    package: "envoy.extensions.filters.http.lua.v3",
    message: &["LuaPerRoute"],
    name: "shared_vm_id",
    number: 7,
    kind: Type::String,
};

const ALL: [NewerField; 2] = [USE_ALPN_PROTOCOL, SHARED_VM_ID];

/// The field numbers of `Cluster.health_checks` and `HealthCheck.http_health_check`.
const HTTP_HEALTH_CHECKS: [u32; 2] = [8, 8];

/// An encoded cluster with `use_alpn_protocol` set in each HTTP health check. Requires Envoy 1.40.
pub fn with_use_alpn_protocol(cluster: &[u8]) -> Vec<u8> {
    let mut field = Vec::new();
    encode_key(USE_ALPN_PROTOCOL.number.into(), WireType::Varint, &mut field);
    encode_varint(1, &mut field);
    let mut changed = Vec::with_capacity(cluster.len() + field.len());
    append_within(cluster, &HTTP_HEALTH_CHECKS, &field, &mut changed);
    changed
}

/// `config` inside an `Any`, with `shared_vm_id` unless that is empty. An id requires Envoy 1.40.
pub fn pack_with_shared_vm_id(config: &LuaPerRoute, shared_vm_id: &str) -> Any {
    let mut packed = pack(config);
    if !shared_vm_id.is_empty() {
        put_field(&mut packed.value, SHARED_VM_ID.number.into(), shared_vm_id.as_bytes());
    }
    packed
}

/// The number of `OAuth2Config.token_cookie_chunking`, whose value is a message.
const TOKEN_COOKIE_CHUNKING: u16 = 34;

/// `config` inside an `Any`, with `token_cookie_chunking` and Envoy's default limits. Requires Envoy 1.40.
pub fn pack_with_token_cookie_chunking(config: &OAuth2PerRoute) -> Any {
    let Any { type_url, value: plain } = pack(config);
    let mut field = Vec::new();
    let mut value = Vec::new();
    put_field(&mut field, TOKEN_COOKIE_CHUNKING.into(), &[]);
    append_within(&plain, &[1], &field, &mut value);
    Any { type_url, value }
}

/// Adds `token_cookie_chunking` and its message to the package's descriptors.
fn describe_token_cookie_chunking(set: &mut FileDescriptorSet) {
    const PACKAGE: &str = "envoy.extensions.filters.http.oauth2.v3";
    const UINT32: &str = ".google.protobuf.UInt32Value";
    for file in set.file.iter_mut().filter(|file| file.package() == PACKAGE) {
        let Some(config) = file
            .message_type
            .iter_mut()
            .find(|message| message.name() == "OAuth2Config")
        else {
            continue;
        };
        let type_name = format!(".{PACKAGE}.TokenCookieChunking");
        config.field.push(message_field(
            "token_cookie_chunking",
            TOKEN_COOKIE_CHUNKING.into(),
            &type_name,
        ));

        file.message_type.push(DescriptorProto {
            name: Some("TokenCookieChunking".to_owned()),
            field: vec![
                message_field("max_cookie_size", 1, UINT32),
                message_field("max_chunks", 2, UINT32),
            ],
            ..DescriptorProto::default()
        });
    }
}

/// The descriptor of a field whose value is a message.
fn message_field(name: &str, number: i32, type_name: &str) -> FieldDescriptorProto {
    FieldDescriptorProto {
        name: Some(name.to_owned()),
        number: Some(number),
        label: Some(Label::Optional.into()),
        r#type: Some(Type::Message.into()),
        type_name: Some(type_name.to_owned()),
        ..FieldDescriptorProto::default()
    }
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

/// Adds the fields to the package's descriptors.
pub(super) fn describe(set: &mut FileDescriptorSet) {
    describe_token_cookie_chunking(set);
    for field in ALL {
        let Some(message) = find_message(set, field.package, field.message) else {
            continue;
        };
        message.field.push(FieldDescriptorProto {
            name: Some(field.name.to_owned()),
            number: Some(field.number.into()),
            label: Some(Label::Optional.into()),
            r#type: Some(field.kind.into()),
            ..FieldDescriptorProto::default()
        });
    }
}

/// The message of `package` at `path`, which begins with the outermost message.
fn find_message<'s>(set: &'s mut FileDescriptorSet, package: &str, path: &[&str]) -> Option<&'s mut DescriptorProto> {
    let (outermost, nested) = path.split_first()?;
    let files = set.file.iter_mut().filter(|file| file.package() == package);
    let mut message = files
        .flat_map(|file| &mut file.message_type)
        .find(|message| message.name() == *outermost)?;
    for name in nested {
        message = message.nested_type.iter_mut().find(|inner| inner.name() == *name)?;
    }
    Some(message)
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
