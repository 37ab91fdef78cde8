//! Authorization rules.

use std::net::IpAddr;

use gateway_api::diagnostic::Diagnostic;
use gateway_api::gateway_api::http_route::PathMatchType;
use gateway_api::raw_object::RawObject;
use gateway_api::security_policy::authorization::{
    Authorization as Spec, AuthorizationAction, AuthorizationRule as RuleSpec, Operation, Principal as PrincipalSpec,
};
use gateway_api::security_policy::jwt::Jwt;
use gateway_documents::similar::similar;
use gateway_ir::security::authorization::{Authorization, AuthorizationRule, Principal};
use gateway_ir::traffic::rate_limit::CidrMatch;
use gateway_ir::values::{RegularExpression, cel};

use super::{PolicyInput, check_header, invalid, name};

/// Translates authorization rules. The default action is to deny.
pub(super) fn authorization(input: &PolicyInput<'_, '_, '_>, spec: &Spec) -> Result<Authorization, Diagnostic> {
    let Spec { rules, default_action } = spec;
    let owner = input.source.owner("authorization/rules");
    let rules = rules
        .iter()
        .enumerate()
        .map(|(index, rule)| self::rule(owner, index, rule).map_err(|fault| fault.within_item("rules", index)));
    Ok(Authorization {
        rules: rules.collect::<Result<_, _>>()?,
        default_action: default_action.unwrap_or(AuthorizationAction::Deny),
    })
}

/// Checks the JWT providers that rules name against `jwt`, both after merging. A rule with an unknown provider never
/// matches, so a `Deny` rule would let requests through.
pub(super) fn check_providers(
    input: &PolicyInput<'_, '_, '_>,
    spec: &Spec,
    jwt: Option<&Jwt>,
) -> Result<(), Diagnostic> {
    let known = || {
        jwt.into_iter()
            .flat_map(|jwt| &jwt.providers)
            .map(|provider| provider.name.as_str())
    };
    let rules = spec.rules.iter().enumerate();
    let mut named = rules.filter_map(|(index, rule)| Some((index, &rule.principal.as_ref()?.jwt.as_ref()?.provider)));
    let Some((index, name)) = named.find(|(_, name)| known().all(|it| it != name.as_str())) else {
        return Ok(());
    };
    if jwt.is_some() && !input.conventions().known_jwt_providers {
        return Ok(());
    }
    let message = format!(
        "there is no JWT provider {name}; add it to jwt.providers of this policy or of the policy it is merged with"
    );
    let fault = invalid(message).with_suggestion(similar(name, known()).first().copied());
    Err(fault
        .within("provider")
        .within("jwt")
        .within("principal")
        .within_item("rules", index))
}

/// Like `authorization`, for a non-HTTP route, where only the client's address is available.
pub(super) fn layer4_authorization(input: &PolicyInput<'_, '_, '_>, spec: &Spec) -> Result<Authorization, Diagnostic> {
    for (index, rule) in spec.rules.iter().enumerate() {
        let PrincipalSpec {
            client_cid_rs: _,
            jwt,
            headers,
            client_ip_geo_locations,
        } = rule.principal.clone().unwrap_or_default();
        let needs_http = jwt.is_some() || !headers.is_empty() || !client_ip_geo_locations.is_empty();
        if needs_http || rule.cel.is_some() || rule.operation.is_some() {
            let message =
                "matches on more than the client IP address, but the route forwards connections, not HTTP requests";
            return Err(invalid(message.to_owned()).within_item("rules", index));
        }
    }
    authorization(input, spec)
}

fn rule(owner: &RawObject, index: usize, spec: &RuleSpec) -> Result<AuthorizationRule, Diagnostic> {
    let RuleSpec {
        name: own,
        action,
        operation,
        principal,
        cel,
    } = spec;
    check_path(operation.as_ref())?;
    if let Some(expression) = cel {
        cel::check(expression)
            .map_err(|error| invalid(format!("is not a valid CEL expression: {error}")).within("cel"))?;
    }
    let PrincipalSpec {
        client_cid_rs,
        jwt,
        headers,
        client_ip_geo_locations,
    } = principal.clone().unwrap_or_default();
    let ranges = client_cid_rs.iter().enumerate().map(|(index, cidr)| {
        CidrMatch::of(cidr).ok_or_else(|| {
            let message = format!("{cidr:?} is not a valid CIDR, such as 10.0.0.0/8");
            // For a bare address, suggest the single-address CIDR.
            let address: Option<IpAddr> = cidr.parse().ok();
            let suggestion = address.map(|address| format!("{address}/{}", if address.is_ipv4() { 32 } else { 128 }));
            invalid(message)
                .with_suggestion(suggestion)
                .within_item("clientCIDRs", index)
                .within("principal")
        })
    });
    for (index, header) in headers.iter().enumerate() {
        let within = |fault: Diagnostic| fault.within("name").within_item("headers", index).within("principal");
        check_header(&header.name).map_err(within)?;
    }
    let own = own.clone().filter(|name| !name.is_empty());
    Ok(AuthorizationRule {
        name: own.unwrap_or_else(|| format!("{}/authorization/rule/{index}", name(owner))),
        action: *action,
        operation: operation.clone(),
        principal: Principal {
            client_cidrs: ranges.collect::<Result<_, _>>()?,
            jwt,
            headers,
            client_ip_geo_locations,
        },
        cel: cel.clone(),
    })
}

fn check_path(operation: Option<&Operation>) -> Result<(), Diagnostic> {
    let Some(path) = operation.and_then(|operation| operation.path.as_ref()) else {
        return Ok(());
    };
    let error = match &path.r#type {
        None | Some(PathMatchType::PathPrefix | PathMatchType::Exact) => return Ok(()),
        Some(PathMatchType::RegularExpression) => match RegularExpression::new(path.value.as_str()) {
            Ok(_) => return Ok(()),
            Err(error) => invalid(error)
                .with_suggestion(RegularExpression::suggest_correction(&path.value).map(String::from))
                .within("value"),
        },
        Some(PathMatchType::Other(kind)) => {
            invalid(format!("{kind:?} is not a supported path match type")).within("type")
        }
    };
    Err(error.within("path").within("operation"))
}
