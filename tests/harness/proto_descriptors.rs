//! Protobuf descriptor sets for tests of gRPC-JSON transcoding, encoded without `protoc`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost::encoding;

/// The fields of a `google.api.HttpRule` by number, such as [`GET`], with their values.
pub type HttpRule<'a> = &'a [(u32, &'a str)];

/// The field `get` of an `HttpRule`.
pub const GET: u32 = 2;
/// The field `post` of an `HttpRule`.
pub const POST: u32 = 4;
/// The field `body` of an `HttpRule`.
pub const BODY: u32 = 7;
/// The field `response_body` of an `HttpRule`.
pub const RESPONSE_BODY: u32 = 12;

/// The service in [`authorization`].
pub const SERVICE: &str = "envoy.service.auth.v3.Authorization";

/// A length-delimited field.
pub fn field(number: u32, value: impl Into<Vec<u8>>) -> Vec<u8> {
    let mut encoded = Vec::new();
    encoding::bytes::encode(number, &value.into(), &mut encoded);
    encoded
}

/// A field of a message, of type `string` unless it names a `message`.
fn member(name: &str, number: i32, message: Option<&str>) -> Vec<u8> {
    let mut encoded = field(1, name);
    for (tag, value) in [(3, number), (4, 1), (5, if message.is_some() { 11 } else { 9 })] {
        encoding::int32::encode(tag, &value, &mut encoded);
    }
    encoded.extend(message.map(|name| field(6, name)).unwrap_or_default());
    field(2, encoded)
}

/// A descriptor set for a part of the authorization service of [`crate::grpc`], whose method `Check` has this `rule`.
/// `more` is appended to the file's descriptor.
///
/// ```proto
/// message CheckRequest { string note = 15; }
/// message CheckResponse { Denied denied_response = 2; string unset = 15; }
/// message Denied { string body = 3; }
/// ```
pub fn authorization(rule: HttpRule<'_>, more: &[u8]) -> Vec<u8> {
    let message = |name: &str, members: &[Vec<u8>]| field(4, [field(1, name), members.concat()].concat());
    let rule: Vec<u8> = rule.iter().flat_map(|(number, value)| field(*number, *value)).collect();
    let method = [
        field(1, "Check"),
        field(2, ".envoy.service.auth.v3.CheckRequest"),
        field(3, ".envoy.service.auth.v3.CheckResponse"),
        field(4, field(72_295_728, rule)),
    ];
    let denied = member("denied_response", 2, Some(".envoy.service.auth.v3.Denied"));
    let file = [
        field(1, "authorization.proto"),
        field(2, "envoy.service.auth.v3"),
        message("CheckRequest", &[member("note", 15, None)]),
        message("CheckResponse", &[denied, member("unset", 15, None)]),
        message("Denied", &[member("body", 3, None)]),
        field(6, [field(1, "Authorization"), field(2, method.concat())].concat()),
        field(12, "proto3"),
        more.to_vec(),
    ];
    field(1, file.concat())
}

/// The ConfigMap `shop/name`, with `set` in base64 under `key` of `section`: `data` or `binaryData`.
pub fn config_map(name: &str, section: &str, key: &str, set: &[u8]) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, namespace: shop}}\n{section}: {{{key}: '{}'}}\n",
        STANDARD.encode(set)
    )
}
