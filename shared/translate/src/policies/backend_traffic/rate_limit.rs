//! Rate limits: local (per proxy), global (through the rate limit service), or both.

use gateway_api::backend_traffic_policy::rate_limit::{
    GlobalRateLimit as GlobalSpec, LocalRateLimit as LocalSpec, RateLimitCost as CostSpec, RateLimitCostMetadata,
    RateLimitCostSpecifier, RateLimitHeaderMatch, RateLimitHeaderMatchType, RateLimitMethodMatch,
    RateLimitQueryParamMatch, RateLimitQueryParamMatchType, RateLimitRule as RuleSpec, RateLimitSelectCondition,
    RateLimitSourceMatch, RateLimitSourceMatchType, RateLimitSpec, RateLimitType, RateLimitUnit,
    RateLimitValue as ValueSpec, RateLimitValueMetadata as MetadataSpec,
};
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::gateway_api::http_route::PathMatchType;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::security_policy::authorization::PathMatch;
use gateway_ir::route::string_match::StringMatch;
use gateway_ir::traffic::rate_limit::{
    CidrMatch, GlobalRateLimit, LocalRateLimit, QueryParamMatch, RateLimit, RateLimitCost, RateLimitRule,
    RateLimitValue, RateLimitValueMetadata,
};
use gateway_ir::values::{RegularExpression, SubstitutionFormat};

use crate::policies::attachment::spec::INVALID;
use crate::policies::string_match::path_match;

/// The most that a request may cost.
const MAX_COST: u64 = 1_000_000_000;

/// The rate limits of the policy `owner`, which its rules are named after. `missing` returns the missing prerequisite
/// of the rate limit service, if any.
///
/// # Errors
/// The first invalid setting. Its path is relative to the policy's `spec`.
pub(super) fn rate_limit(
    spec: &RateLimitSpec,
    owner: &ObjectKey,
    missing: impl Fn() -> Option<String>,
) -> Result<RateLimit, Diagnostic> {
    let RateLimitSpec { r#type, global, local } = spec;
    let absent = |field| Err(fault(FieldPath::field(field), "is required for this type"));
    let (global, local) = match r#type {
        Some(RateLimitType::Global) if global.is_none() => return absent("global"),
        Some(RateLimitType::Local) if local.is_none() => return absent("local"),
        Some(RateLimitType::Global) => (global.as_ref(), None),
        Some(RateLimitType::Local) => (None, local.as_ref()),
        None => (global.as_ref(), local.as_ref()),
    };
    if global.is_some()
        && let Some(message) = missing()
    {
        return Err(fault(FieldPath::field("global"), message));
    }

    let local = local
        .map(|spec| local_limit(spec, owner))
        .transpose()
        .map_err(|fault| fault.within("local"))?;
    let global = global
        .map(|spec| global_limit(spec, owner))
        .transpose()
        .map_err(|fault| fault.within("global"))?;
    Ok(RateLimit { global, local })
}

/// Merges a policy's rate limits with its parent policy's. If `merge_rules`, the rules of both apply; otherwise the
/// policy's own rules, if it has any, replace the parent's. The parent's local rule without selectors is an exception: it
/// is inherited, where Envoy Gateway drops it.
///
/// # Errors
/// When the units of the merged local rules don't fit together.
pub(super) fn merged(parent: RateLimit, own: RateLimit, merge_rules: bool) -> Result<RateLimit, Diagnostic> {
    let global = match (parent.global, own.global) {
        (Some(parent), Some(own)) => Some(GlobalRateLimit {
            rules: merged_rules(parent.rules, own.rules, merge_rules),
        }),
        (parent, own) => own.or(parent),
    };
    let local = match (parent.local, own.local) {
        (Some(parent), Some(own)) => Some(merged_local(parent, own, merge_rules)?),
        (parent, own) => own.or(parent),
    };
    Ok(RateLimit { global, local })
}

fn merged_local(
    mut parent: LocalRateLimit,
    mut own: LocalRateLimit,
    merge_rules: bool,
) -> Result<LocalRateLimit, Diagnostic> {
    // A rule without selectors is merged in the same way whether or not it is in shadow mode.
    let parent_shadow_default = take_shadow_default(&mut parent);
    let own_shadow_default = take_shadow_default(&mut own);
    let has_default = own.default != unlimited() || own_shadow_default.is_some();
    let inherits_default = !has_default && (merge_rules || own.rules.is_empty());
    let mut merged = LocalRateLimit {
        default: own.default,
        default_x_rate_limit_option: own.default_x_rate_limit_option.or(parent.default_x_rate_limit_option),
        rules: merged_rules(parent.rules, own.rules, merge_rules),
    };
    merged.rules.extend(own_shadow_default);

    // Checked before inheriting, so that no policy is refused that Envoy Gateway accepts.
    check_units(&merged).map_err(|fault| fault.within("local"))?;
    if inherits_default {
        merged.default = parent.default;
        merged.rules.extend(parent_shadow_default);
    }
    Ok(merged)
}

fn take_shadow_default(limit: &mut LocalRateLimit) -> Option<RateLimitRule> {
    limit.shadow_default()?;
    limit.rules.pop()
}

fn merged_rules(parent: Vec<RateLimitRule>, mut own: Vec<RateLimitRule>, merge_rules: bool) -> Vec<RateLimitRule> {
    if merge_rules || own.is_empty() {
        own.extend(parent);
    }
    own
}

fn fault(path: FieldPath, message: impl Into<String>) -> Diagnostic {
    Diagnostic::new(path, INVALID, message)
}

fn global_limit(spec: &GlobalSpec, owner: &ObjectKey) -> Result<GlobalRateLimit, Diagnostic> {
    let GlobalSpec { rules } = spec;
    let rules = rules
        .iter()
        .enumerate()
        .map(|(index, spec)| rule(spec, owner, index))
        .collect::<Result<_, _>>()?;
    Ok(GlobalRateLimit { rules })
}

/// The rule without selectors is the default for requests that no other rule matches; without it they are unlimited.
/// They are also unlimited if it is in shadow mode. It then becomes the last rule.
fn local_limit(spec: &LocalSpec, owner: &ObjectKey) -> Result<LocalRateLimit, Diagnostic> {
    let LocalSpec { rules } = spec;
    let mut default = None;
    let mut translated = LocalRateLimit::default();
    for (index, spec) in rules.iter().enumerate() {
        if spec.limit.requests == 0 {
            let path = FieldPath::field("requests").within("limit").within_item("rules", index);
            return Err(fault(path, "must be at least 1"));
        }
        if !spec.client_selectors.is_empty() {
            translated.rules.push(rule(spec, owner, index)?);
        } else if default.is_some() {
            let path = FieldPath::field("clientSelectors").within_item("rules", index);
            return Err(fault(path, "is required: only one rule may omit clientSelectors"));
        } else {
            default = Some((index, spec));
            translated.default_x_rate_limit_option = spec.x_rate_limit_headers;
        }
    }

    translated.default = unlimited();
    match default {
        Some((index, spec)) if spec.shadow_mode == Some(true) => translated.rules.push(RateLimitRule {
            limit: limit(&spec.limit),
            shadow_mode: Some(true),
            name: rule_name(owner, index),
            ..RateLimitRule::default()
        }),
        Some((_, spec)) => translated.default = limit(&spec.limit),
        None => {}
    }
    check_units(&translated)?;
    Ok(translated)
}

/// The default of a local rate limit that has no rule without selectors.
fn unlimited() -> RateLimitValue {
    RateLimitValue {
        requests: u32::MAX,
        unit: Some(RateLimitUnit::Second),
        ..RateLimitValue::default()
    }
}

/// Each rule's unit must be a multiple of the default limit's. This is Envoy Gateway's rule; Envoy 1.39 takes any.
fn check_units(limit: &LocalRateLimit) -> Result<(), Diagnostic> {
    let default = limit.shadow_default().map_or(&limit.default, |rule| &rule.limit);
    let default_seconds = default.seconds().unwrap_or_default();
    for rule in &limit.rules {
        let is_multiple = rule
            .limit
            .seconds()
            .is_some_and(|seconds| default_seconds != 0 && seconds % default_seconds == 0);
        if !is_multiple {
            let message = "the unit of each rule must be a multiple of the unit of the rule without selectors";
            return Err(fault(FieldPath::field("rules"), message));
        }
    }
    Ok(())
}

fn limit(spec: &ValueSpec) -> RateLimitValue {
    let ValueSpec {
        requests,
        unit,
        from_metadata,
    } = spec;
    RateLimitValue {
        requests: *requests,
        unit: Some(unit.clone()),
        from_metadata: from_metadata
            .as_ref()
            .map(|MetadataSpec { namespace, key }| RateLimitValueMetadata {
                namespace: namespace.clone(),
                key: key.clone(),
            }),
    }
}

fn rule(spec: &RuleSpec, owner: &ObjectKey, index: usize) -> Result<RateLimitRule, Diagnostic> {
    let RuleSpec {
        client_selectors,
        limit,
        cost,
        shared,
        shadow_mode,
        x_rate_limit_headers,
    } = spec;
    let mut translated = RateLimitRule {
        limit: self::limit(limit),
        shared: *shared,
        shadow_mode: *shadow_mode,
        x_rate_limit_option: *x_rate_limit_headers,
        name: rule_name(owner, index),
        ..RateLimitRule::default()
    };
    let in_rule = |fault: Diagnostic| fault.within_item("rules", index);
    add_selectors(client_selectors, &mut translated).map_err(in_rule)?;
    if let Some(cost) = cost {
        add_costs(cost, &mut translated).map_err(|fault| in_rule(fault.within("cost")))?;
    }
    Ok(translated)
}

fn rule_name(owner: &ObjectKey, index: usize) -> String {
    format!("{owner}/rule/{index}")
}

/// Adds the conditions of a rule's selectors. Some request must be able to match all of them.
fn add_selectors(selectors: &[RateLimitSelectCondition], translated: &mut RateLimitRule) -> Result<(), Diagnostic> {
    for (index, selector) in selectors.iter().enumerate() {
        add_selector(selector, translated).map_err(|fault| fault.within_item("clientSelectors", index))?;

        for earlier in selectors.iter().take(index) {
            if let Some(field) = mutually_exclusive_field(earlier, selector) {
                let path = FieldPath::field(field).within_item("clientSelectors", index);
                let message = "no request can match this and an earlier selector, and all selectors of a rule must \
                               match; write one rule for each";
                return Err(fault(path, message));
            }
        }
    }
    Ok(())
}

fn add_costs(spec: &CostSpec, translated: &mut RateLimitRule) -> Result<(), Diagnostic> {
    let CostSpec { request, response } = spec;
    if let Some(request) = request {
        translated.request_cost = Some(cost(request).map_err(|fault| fault.within("request"))?);
    }
    if let Some(response) = response {
        translated.response_cost = Some(cost(response).map_err(|fault| fault.within("response"))?);
    }
    Ok(())
}

fn cost(spec: &RateLimitCostSpecifier) -> Result<RateLimitCost, Diagnostic> {
    let RateLimitCostSpecifier {
        from: _,
        number,
        metadata,
    } = spec;
    if number.is_some_and(|number| number > MAX_COST) {
        return Err(fault(
            FieldPath::field("number"),
            format!("can't be more than {MAX_COST}"),
        ));
    }
    Ok(RateLimitCost {
        number: *number,
        format: metadata.as_ref().map(metadata_format).transpose()?,
    })
}

/// The format string with which Envoy reads a cost from dynamic metadata.
fn metadata_format(spec: &RateLimitCostMetadata) -> Result<String, Diagnostic> {
    let RateLimitCostMetadata { namespace, key } = spec;
    let format = format!("%DYNAMIC_METADATA({namespace}:{key})%");
    if let Err(error) = SubstitutionFormat::new(format.as_str()) {
        let message = format!("is not a valid Envoy metadata reference: {error}");
        return Err(fault(FieldPath::field("metadata"), message));
    }
    Ok(format)
}

/// The field in which two selectors exclude each other, so that their rule would limit nothing.
fn mutually_exclusive_field(
    first: &RateLimitSelectCondition,
    second: &RateLimitSelectCondition,
) -> Option<&'static str> {
    if let Some(first) = required_range(first)
        && let Some(second) = required_range(second)
        && !first.contains(&second)
        && !second.contains(&first)
    {
        return Some("sourceCIDR");
    }
    if let Some(first) = required_path(first)
        && let Some(second) = required_path(second)
        && !first.starts_with(second.trim_end_matches('/'))
        && !second.starts_with(first.trim_end_matches('/'))
    {
        return Some("path");
    }
    None
}

/// The range that a selector requires the client's address to be in.
fn required_range(selector: &RateLimitSelectCondition) -> Option<CidrMatch> {
    let range = source_cidr_match(selector.source_cidr.as_ref()?)?;
    if range.invert { None } else { Some(range) }
}

/// The exact path or the path prefix that a selector requires.
fn required_path(selector: &RateLimitSelectCondition) -> Option<&str> {
    let PathMatch { r#type, value, invert } = selector.path.as_ref()?;
    if *invert == Some(true) || *r#type == Some(PathMatchType::RegularExpression) {
        return None;
    }
    Some(value)
}

/// Adds the conditions of one selector; a request must match all selectors.
fn add_selector(spec: &RateLimitSelectCondition, translated: &mut RateLimitRule) -> Result<(), Diagnostic> {
    let RateLimitSelectCondition {
        headers,
        methods,
        path,
        source_cidr,
        query_params,
    } = spec;
    if headers.is_empty() && methods.is_empty() && path.is_none() && source_cidr.is_none() && query_params.is_empty() {
        let message = "is empty: set headers, methods, path, sourceCIDR or queryParams";
        return Err(fault(FieldPath::root(), message));
    }

    for (index, spec) in headers.iter().enumerate() {
        let header = header(spec).map_err(|message| fault(FieldPath::root().within_item("headers", index), message))?;
        translated.header_matches.push(header);
    }
    for RateLimitMethodMatch { value, invert } in methods {
        translated.method_matches.push(StringMatch {
            exact: Some(value.as_str().to_owned()),
            invert: *invert,
            ..StringMatch::default()
        });
    }

    // The IR has the path and the range of the last selector in single fields, and those of earlier ones in lists.
    if let Some(path) = path {
        let path = path_match(path).map_err(|message| fault(FieldPath::field("path"), message))?;
        if let Some(earlier) = translated.path_match.replace(path) {
            translated.more_path_matches.push(earlier);
        }
    }
    if let Some(source) = source_cidr {
        let Some(range) = source_cidr_match(source) else {
            let message = format!("{:?} is not a valid CIDR, such as 10.0.0.0/8", source.value);
            return Err(fault(FieldPath::field("value").within("sourceCIDR"), message));
        };
        if let Some(earlier) = translated.cidr_match.replace(range) {
            translated.more_cidr_matches.push(earlier);
        }
    }

    for (index, spec) in query_params.iter().enumerate() {
        let string_match = query_parameter(spec)
            .map_err(|message| fault(FieldPath::root().within_item("queryParams", index), message))?;
        translated.query_param_matches.push(QueryParamMatch { string_match });
    }
    Ok(())
}

fn header(spec: &RateLimitHeaderMatch) -> Result<StringMatch, String> {
    let RateLimitHeaderMatch {
        r#type,
        name,
        value,
        invert,
    } = spec;
    let kind = match r#type {
        None | Some(RateLimitHeaderMatchType::Exact) => Comparison::Exact,
        Some(RateLimitHeaderMatchType::RegularExpression) => Comparison::Expression,
        Some(RateLimitHeaderMatchType::Distinct) => Comparison::Distinct,
    };
    value_match(name, value.as_deref(), *invert, kind)
}

fn query_parameter(spec: &RateLimitQueryParamMatch) -> Result<StringMatch, String> {
    let RateLimitQueryParamMatch {
        r#type,
        name,
        value,
        invert,
    } = spec;
    let kind = match r#type {
        None | Some(RateLimitQueryParamMatchType::Exact) => Comparison::Exact,
        Some(RateLimitQueryParamMatchType::RegularExpression) => Comparison::Expression,
        Some(RateLimitQueryParamMatchType::Distinct) => Comparison::Distinct,
    };
    if value.as_ref().is_some_and(String::is_empty) {
        return Err("the value is empty".to_owned());
    }
    value_match(name, value.as_deref(), *invert, kind)
}

enum Comparison {
    Exact,
    Expression,
    /// Each distinct value has its own counter.
    Distinct,
}

fn value_match(
    name: &str,
    value: Option<&str>,
    invert: Option<bool>,
    comparison: Comparison,
) -> Result<StringMatch, String> {
    if name.is_empty() {
        return Err("the name is missing".to_owned());
    }
    let translated = StringMatch {
        name: name.to_owned(),
        invert,
        ..StringMatch::default()
    };
    match (comparison, value) {
        (Comparison::Distinct, Some(_)) => Err("type Distinct counts each value separately: remove value".to_owned()),
        (Comparison::Distinct, None) if invert == Some(true) => {
            Err("type Distinct counts each value separately: remove invert".to_owned())
        }
        (Comparison::Distinct, None) => Ok(StringMatch {
            distinct: true,
            invert: None,
            ..translated
        }),
        (_, None) => Err("the value is missing".to_owned()),
        (Comparison::Exact, Some(value)) => Ok(StringMatch {
            exact: Some(value.to_owned()),
            ..translated
        }),
        (Comparison::Expression, Some(value)) => Ok(StringMatch {
            safe_regex: Some(RegularExpression::new(value)?),
            ..translated
        }),
    }
}

fn source_cidr_match(spec: &RateLimitSourceMatch) -> Option<CidrMatch> {
    let RateLimitSourceMatch { r#type, value, invert } = spec;
    Some(CidrMatch {
        distinct: *r#type == Some(RateLimitSourceMatchType::Distinct),
        invert: invert.unwrap_or_default(),
        ..CidrMatch::parse(value)?
    })
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;
    use serde_json::json;

    use super::*;

    fn translate_json(spec: serde_json::Value) -> Result<RateLimit, String> {
        let spec: RateLimitSpec = reading::read(&spec).unwrap();
        rate_limit(&spec, &ObjectKey::new("shop", "limits"), || {
            Some("no service".to_owned())
        })
        .map_err(|fault| fault.path.to_string())
    }

    #[test]
    fn local_rate_limit_rule_without_selectors_becomes_the_default() {
        let translated = translate_json(json!({"local": {"rules": [
            {"limit": {"requests": 5, "unit": "Minute"}},
            {"clientSelectors": [{"headers": [{"name": "user", "type": "Distinct"}]}],
             "limit": {"requests": 1, "unit": "Hour"}},
        ]}}));
        let local = translated.unwrap().local.unwrap();
        assert_eq!((local.default.requests, local.rules.len()), (5, 1));
        assert_eq!(
            local.rules.first().map(|rule| rule.name.as_str()),
            Some("shop/limits/rule/1")
        );
    }

    #[test]
    fn invalid_rate_limit_is_rejected_with_its_field_path() {
        let rule = |limit: serde_json::Value| json!({"local": {"rules": [{"limit": limit}]}});
        assert_eq!(
            translate_json(rule(json!({"requests": 0, "unit": "Second"}))),
            Err("local.rules[0].limit.requests".to_owned())
        );
        assert_eq!(
            translate_json(json!({"global": {"rules": []}})),
            Err("global".to_owned())
        );
        let shorter = json!({"local": {"rules": [
            {"limit": {"requests": 5, "unit": "Minute"}},
            {"clientSelectors": [{"sourceCIDR": {"value": "10.1.2.3/8"}}], "limit": {"requests": 1, "unit": "Second"}},
        ]}});
        assert_eq!(translate_json(shorter), Err("local.rules".to_owned()));
    }
}
