//! `rules[].matches` of a GRPCRoute: a call is a request whose path is `/service/method`.

use gateway_api::diagnostic::FieldPath;
use gateway_api::gateway_api::grpc_route::{GrpcMethodMatch, GrpcMethodMatchType, GrpcRouteMatch};
use gateway_ir::route::http::HttpRoute as IrRoute;
use gateway_ir::route::string_match::StringMatch;

use crate::decision::RouteFault;
use crate::routes::matches::{RequestMatch, expression, header_matches, unknown_type};

/// Matches any service name, including its package.
const ANY_SERVICE: &str = r"(?i)\.?[a-z_][a-z_0-9]*(\.[a-z_][a-z_0-9]*)*";
/// Matches any method name.
const ANY_METHOD: &str = "[A-Za-z_][A-Za-z_0-9]*";

impl RequestMatch for GrpcRouteMatch {
    fn put_on(&self, route: &mut IrRoute) -> Result<(), RouteFault> {
        let Self { method, headers } = self;
        route.header_matches = header_matches(headers)?;
        let Some(GrpcMethodMatch {
            r#type,
            service,
            method,
        }) = method
        else {
            return Ok(());
        };

        let non_empty = |name: &Option<String>| name.clone().filter(|name| !name.is_empty());
        let service = non_empty(service);
        let method = non_empty(method);
        match r#type.as_ref().unwrap_or(&GrpcMethodMatchType::Exact) {
            GrpcMethodMatchType::Exact => add_exact_method_match(route, service, method),
            GrpcMethodMatchType::RegularExpression => {
                add_regex_method_match(route, service, method).map_err(|fault| fault.within("method"))?;
            }
            GrpcMethodMatchType::Other(other) => {
                return Err(unknown_type(other, "Exact or RegularExpression").within("method"));
            }
        }
        Ok(())
    }
}

/// Adds an exact match on service and method.
fn add_exact_method_match(route: &mut IrRoute, service: Option<String>, method: Option<String>) {
    let unset = StringMatch::default();
    match (service, method) {
        (Some(service), Some(method)) => {
            route.path_match = Some(StringMatch {
                exact: Some(format!("/{service}/{method}")),
                ..unset
            });
        }
        (Some(service), None) => {
            route.path_match = Some(StringMatch {
                prefix: Some(format!("/{service}")),
                ..unset
            });
        }
        // Path matches don't support suffixes, but a match on the `:path` header does.
        (None, Some(method)) => {
            route.header_matches.push(StringMatch {
                name: ":path".to_owned(),
                suffix: Some(format!("/{method}")),
                ..unset
            });
        }
        (None, None) => {}
    }
}

/// Adds a regular expression match on service and method.
fn add_regex_method_match(
    route: &mut IrRoute,
    service: Option<String>,
    method: Option<String>,
) -> Result<(), RouteFault> {
    if service.is_none() && method.is_none() {
        return Ok(());
    }
    let service = name_pattern(service, "service", ANY_SERVICE)?;
    let method = name_pattern(method, "method", ANY_METHOD)?;
    let path = expression(&format!("/{service}/{method}"), FieldPath::root)?;
    route.path_match = Some(StringMatch {
        safe_regex: Some(path),
        ..StringMatch::default()
    });
    Ok(())
}

/// Checks the regular expression in `field`, and returns it as a part of the path's. Without one, that is `any_name`.
fn name_pattern(pattern: Option<String>, field: &str, any_name: &str) -> Result<String, RouteFault> {
    let Some(pattern) = pattern else {
        return Ok(any_name.to_owned());
    };
    expression(&pattern, || FieldPath::field(field))?;
    // Group alternations so that they don't extend beyond the name.
    if pattern.contains('|') {
        return Ok(format!("(?:{pattern})"));
    }
    Ok(pattern)
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;

    use super::*;

    fn translate_match(json: serde_json::Value) -> Result<IrRoute, String> {
        let mut route = IrRoute::default();
        let matched: GrpcRouteMatch = reading::read(&json).unwrap();
        matched
            .put_on(&mut route)
            .map_err(|fault| fault.diagnostic.path.to_string())?;
        Ok(route)
    }

    #[test]
    fn grpc_method_match_becomes_a_path_match() {
        let path = |method| {
            translate_match(serde_json::json!({ "method": method }))
                .unwrap()
                .path_match
                .unwrap()
        };
        let both = path(serde_json::json!({"service": "shop.Cart", "method": "Add"}));
        assert_eq!(both.exact.as_deref(), Some("/shop.Cart/Add"));
        assert_eq!(
            path(serde_json::json!({"service": "shop.Cart"})).prefix.as_deref(),
            Some("/shop.Cart")
        );
        let either = path(serde_json::json!({"type": "RegularExpression", "service": "a|b", "method": "Get.*"}));
        assert_eq!(either.safe_regex.unwrap().as_str(), "/(?:a|b)/Get.*");
        let method = translate_match(serde_json::json!({"method": {"method": "Add", "service": ""}})).unwrap();
        assert_eq!(
            (method.path_match, method.header_matches[0].suffix.as_deref()),
            (None, Some("/Add"))
        );
    }

    #[test]
    fn invalid_grpc_method_match_is_reported_at_its_field() {
        for (method, path) in [
            (
                serde_json::json!({"type": "RegularExpression", "service": "a("}),
                "method.service",
            ),
            (
                serde_json::json!({"type": "RegularExpression", "method": "a("}),
                "method.method",
            ),
            (serde_json::json!({"type": "Magic", "method": "a"}), "method.type"),
        ] {
            assert_eq!(
                translate_match(serde_json::json!({ "method": method })).unwrap_err(),
                path
            );
        }
    }
}
