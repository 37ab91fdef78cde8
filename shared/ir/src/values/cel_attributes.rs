//! The attributes that Envoy 1.39 and 1.40 give to CEL expressions. Envoy accepts any other name, and the expression then
//! fails for every request.
//!
//! The names come from the Envoy binaries: every word in them was tried as a variable, and as a member of each.

use std::net::IpAddr;

use cel::common::ast::{Expr, IdedExpr, LiteralValue};
use gateway_documents::similar::similar;

use super::cel::{children, parse};

const CERTIFICATE: &str = "tls_version subject_local_certificate subject_peer_certificate dns_san_local_certificate \
    dns_san_peer_certificate uri_san_local_certificate uri_san_peer_certificate sha256_peer_certificate_digest \
    peer_certificate transport_failure_reason";

/// The members of an attribute.
#[derive(Clone, Copy)]
enum Members {
    /// These, separated by spaces.
    Named(&'static [&'static str]),
    /// Any key of a map, each with a string.
    Strings,
    /// They aren't checked.
    Any,
    /// None: it is true or false.
    Boolean,
    /// None: it is a string, a number or a time.
    Scalar,
}

/// The members of the attribute at `path`, which exists. The empty path has the variables.
fn members(path: &[&str]) -> Members {
    match path {
        [] => Members::Named(&[
            "request response connection upstream source destination xds metadata filter_state upstream_filter_state",
        ]),
        ["request"] => Members::Named(&[
            "path url_path query host scheme method protocol referer useragent id time duration",
            "headers headers_bytes size total_size",
        ]),
        ["response"] => Members::Named(&[
            "code code_details flags grpc_status backend_latency headers headers_bytes trailers size total_size",
        ]),
        ["connection"] => Members::Named(&[
            "id mtls peer_certificate_valid requested_server_name termination_details",
            CERTIFICATE,
        ]),
        ["upstream"] => Members::Named(&[
            "address port local_address locality server_name num_endpoints request_attempt_count cx_pool_ready_duration",
            CERTIFICATE,
        ]),
        ["source" | "destination"] => Members::Named(&["address port"]),
        ["xds"] => Members::Named(&[
            "node listener_direction listener_metadata filter_chain_name virtual_host_name virtual_host_metadata",
            "route_name route_metadata cluster_name cluster_metadata upstream_host_metadata upstream_host_locality_metadata",
        ]),
        ["metadata"] => Members::Named(&["filter_metadata typed_filter_metadata"]),
        ["xds", name] if name.ends_with("_metadata") => members(&["metadata"]),
        ["request" | "response", "headers" | "trailers"] => Members::Strings,
        ["connection", "mtls" | "peer_certificate_valid"] => Members::Boolean,
        ["metadata", _]
        | ["filter_state" | "upstream_filter_state"]
        | ["xds", "node"]
        | ["xds", _, _]
        | ["upstream", "locality"] => Members::Any,
        _ => Members::Scalar,
    }
}

/// The names that are no attributes: CEL's types, and the namespaces of functions and protobuf constants.
const BUILT_IN: [&str; 12] = [
    "bool",
    "bytes",
    "double",
    "int",
    "uint",
    "string",
    "list",
    "map",
    "null_type",
    "type",
    "re",
    "google",
];

/// Why an expression can't have the value that its author expects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AttributeFault {
    /// Envoy has no such attribute.
    Unknown {
        /// Its path, up to the first unknown name.
        name: String,
        /// The attribute that is probably meant.
        similar: Option<String>,
    },
    /// An authorization rule reads `response`. Envoy then denies the request, whatever the rule's action is.
    ResponseInAuthorization,
    /// An authorization rule reads this attribute, which has no value there.
    UnsetInAuthorization(String),
    /// A condition is only an attribute that is never true or false.
    NoCondition,
    /// An attribute is compared with a value that it can't have.
    NeverEqual {
        /// The attribute.
        name: String,
        /// What the attribute has instead, worded to follow its name.
        why: &'static str,
    },
}

/// Where an expression is evaluated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExpressionUse {
    /// As the condition of an authorization rule.
    Authorization,
    /// As the condition of an access log.
    LogCondition,
    /// For its value.
    Value,
}

/// The first fault of `expression`. An expression that Envoy rejects has none, since translation reports it.
pub fn fault(expression: &str, usage: ExpressionUse) -> Option<AttributeFault> {
    let tree = parse(expression).ok()?;
    let mut paths = Vec::new();
    add_paths(&tree, &mut paths);
    for path in &paths {
        if let Err(unknown) = resolve(path) {
            return Some(unknown);
        }
        if usage == ExpressionUse::Authorization
            && let Some(fault) = fault_in_authorization(path)
        {
            return Some(fault);
        }
    }

    if let Some(fault) = impossible_comparison(&tree) {
        return Some(fault);
    }

    if usage == ExpressionUse::Value || matches!(&tree.expr, Expr::Select(select) if select.test) {
        return None;
    }
    match resolve(&path_of(&tree)?) {
        Ok(Members::Named(_) | Members::Strings | Members::Scalar) => Some(AttributeFault::NoCondition),
        Ok(Members::Any | Members::Boolean) | Err(_) => None,
    }
}

fn fault_in_authorization(path: &[&str]) -> Option<AttributeFault> {
    match path {
        ["response", ..] => Some(AttributeFault::ResponseInAuthorization),
        [root @ "upstream", name, ..]
        | [root @ "request", name @ "duration", ..]
        | [
            root @ "xds",
            name @ ("node" | "upstream_host_metadata" | "upstream_host_locality_metadata"),
            ..,
        ] => Some(AttributeFault::UnsetInAuthorization(format!("{root}.{name}"))),
        _ => None,
    }
}

/// The first comparison between an attribute and a value that it can't have.
fn impossible_comparison(tree: &IdedExpr) -> Option<AttributeFault> {
    if let Expr::Call(call) = &tree.expr
        && let operator @ ("_==_" | "_!=_" | "@in" | "_<_" | "_<=_" | "_>_" | "_>=_") = call.func_name.as_str()
        && let [left, right] = call.args.as_slice()
    {
        for (attribute, other) in [(left, right), (right, left)] {
            let Some(path) = path_of(attribute) else { continue };
            let values = if matches!(other.expr, Expr::List(_)) {
                children(other)
            } else {
                vec![other]
            };
            for value in values {
                let Expr::Literal(literal) = &value.expr else { continue };
                let is_order = operator.contains(['<', '>']);
                let why = match literal {
                    LiteralValue::String(text) if !is_order => {
                        why_never_equal(&path, text.inner()).or_else(|| why_no_string(&path))
                    }
                    LiteralValue::String(_) => why_no_string(&path),
                    LiteralValue::Int(_) | LiteralValue::UInt(_) | LiteralValue::Double(_) => why_no_number(&path),
                    _ => None,
                };
                if let Some(why) = why {
                    return Some(AttributeFault::NeverEqual {
                        name: path.join("."),
                        why,
                    });
                }
            }
        }
    }
    children(tree).into_iter().find_map(impossible_comparison)
}

fn why_never_equal(path: &[&str], text: &str) -> Option<&'static str> {
    match path {
        ["source" | "destination" | "upstream", "address"] if text.parse::<IpAddr>().is_ok() => {
            Some("also has the port; use `startsWith`")
        }
        ["request", "method"] if text.contains(char::is_lowercase) => Some("is in uppercase"),
        _ => None,
    }
}

fn why_no_number(path: &[&str]) -> Option<&'static str> {
    let is_header = matches!(path, ["request" | "response", "headers" | "trailers", _]);
    is_header.then_some("is a string; convert it with `int()`")
}

fn why_no_string(path: &[&str]) -> Option<&'static str> {
    match path {
        ["source" | "destination" | "upstream", "port"]
        | ["request" | "response", "size" | "total_size" | "code" | "grpc_status"] => {
            Some("is a number; remove the quotes")
        }
        ["connection", "mtls" | "peer_certificate_valid"] => Some("is true or false; remove the quotes"),
        _ => None,
    }
}

/// Adds the path of each attribute that `tree` reads.
fn add_paths<'t>(tree: &'t IdedExpr, paths: &mut Vec<Vec<&'t str>>) {
    if let Some(path) = path_of(tree) {
        paths.push(path);
        return;
    }
    for child in children(tree) {
        add_paths(child, paths);
    }
}

/// The names in `tree`, if it has the form `a.b['c']`.
fn path_of(tree: &IdedExpr) -> Option<Vec<&str>> {
    let (parent, name): (&IdedExpr, &str) = match &tree.expr {
        Expr::Ident(name) => return Some(vec![name.trim_start_matches('.')]),
        Expr::Select(select) => (&select.operand, &select.field),
        Expr::Call(call) if call.func_name == "_[_]" => match call.args.as_slice() {
            [
                parent,
                IdedExpr {
                    id: _,
                    expr: Expr::Literal(LiteralValue::String(key)),
                },
            ] => (parent, key.inner()),
            _ => return None,
        },
        _ => return None,
    };
    let mut path = path_of(parent)?;
    path.push(name);
    Some(path)
}

/// The members of the attribute at `path`.
fn resolve(path: &[&str]) -> Result<Members, AttributeFault> {
    if path.first().is_some_and(|root| BUILT_IN.contains(root)) {
        return Ok(Members::Any);
    }
    let mut known = Vec::new();
    for &name in path {
        let names: Vec<&str> = match members(&known) {
            Members::Any => return Ok(Members::Any),
            Members::Strings => vec![name],
            Members::Named(lists) => lists.iter().flat_map(|list| list.split(' ')).collect(),
            Members::Boolean | Members::Scalar => Vec::new(),
        };
        if !names.contains(&name) {
            let below_known = |last: &str| [known.as_slice(), &[last]].concat().join(".");
            return Err(AttributeFault::Unknown {
                name: below_known(name),
                similar: similar(name, names).first().map(|closest| below_known(closest)),
            });
        }
        known.push(name);
    }
    Ok(members(&known))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attributes_keys_of_maps_and_names_of_types_have_no_fault() {
        for expression in [
            "request.method == 'POST' && request['url_path'].startsWith('/a') && .source.port > 0",
            "request.headers['metod'] == request.headers.other && 'x' in request.headers",
            "has(request.referer)",
            "connection.mtls",
            "request[request.headers['attribute']] == ''",
            "metadata.filter_metadata['envoy.filters.http.jwt_authn'].claims.admin",
            "xds.route_metadata.filter_metadata.a.b[0].c == filter_state['a'].b",
            "type(request.size) == int && re.capture(request.path, '(a)') == 'a'",
            "{'a': 1}.a == google.protobuf.NullValue.NULL_VALUE",
            "request.method ==",
        ] {
            assert_eq!(fault(expression, ExpressionUse::Authorization), None, "{expression}");
        }
    }

    #[test]
    fn unknown_attribute_is_named_with_the_closest_one_at_any_depth() {
        for (expression, name, similar) in [
            ("request.metod == 'POST'", "request.metod", Some("request.method")),
            ("true || [size(reqest.path)][0] > 1", "reqest", Some("request")),
            ("request.header['a'] == 'b'", "request.header", Some("request.headers")),
            ("!has(source.ip)", "source.ip", None),
            ("source['ip'] == ''", "source.ip", None),
            ("request.method == POST", "POST", None),
            ("request.path.size > 1", "request.path.size", None),
            ("request.headers[key] == ''", "key", None),
            (
                "xds.route_metadata['envoy-gateway']",
                "xds.route_metadata.envoy-gateway",
                None,
            ),
        ] {
            let unknown = AttributeFault::Unknown {
                name: name.to_owned(),
                similar: similar.map(str::to_owned),
            };
            assert_eq!(fault(expression, ExpressionUse::Value), Some(unknown));
        }
    }

    #[test]
    fn comparison_with_a_string_that_the_attribute_never_has_is_a_fault() {
        for (expression, is_fault) in [
            ("source.address == '10.0.0.1'", true),
            (
                "source.address == '10.0.0.1:80' || source.address.startsWith('10.0.0.1')",
                false,
            ),
            ("!(request.method in ['GET', 'head'])", true),
            ("'500' != response.code", true),
            ("request.size > '5'", true),
            ("request.headers['content-length'] > 5", true),
            (
                "int(request.headers['content-length']) > 5 && request.method > 'a'",
                false,
            ),
            ("request.headers['x-code'] == '500'", false),
        ] {
            let found = fault(expression, ExpressionUse::LogCondition);
            assert_eq!(
                matches!(found, Some(AttributeFault::NeverEqual { .. })),
                is_fault,
                "{expression}"
            );
        }
    }

    #[test]
    fn late_attribute_or_plain_value_is_a_fault_only_where_it_cannot_work() {
        use AttributeFault::{NoCondition, ResponseInAuthorization, UnsetInAuthorization};
        use ExpressionUse::{Authorization, LogCondition, Value};

        let unset = UnsetInAuthorization("upstream.port".to_owned());
        for (expression, expected) in [
            ("response.code == 200", [Some(ResponseInAuthorization), None, None]),
            ("upstream.port == 80", [Some(unset), None, None]),
            (
                "request.headers['x-debug']",
                [Some(NoCondition), Some(NoCondition), None],
            ),
        ] {
            assert_eq!(
                [Authorization, LogCondition, Value].map(|usage| fault(expression, usage)),
                expected
            );
        }
    }
}
