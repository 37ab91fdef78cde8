//! Predicts what each HTTP filter does with a request, in filter chain order. Results that depend on a counter, script
//! or external service are reported as unknown.

mod authorization;
mod cors;
mod credentials;
mod effect;
pub(crate) mod owner;
mod token;

use std::collections::HashMap;
use std::net::IpAddr;

use envoy_types::pb::envoy::config::common::mutation_rules::v3::header_mutation::Action as Mutation;
use envoy_types::pb::envoy::config::core::v3::header_value_option::HeaderAppendAction;
use envoy_types::pb::envoy::config::route::v3::route::Action;
use envoy_types::pb::envoy::config::route::v3::{FilterConfig, RetryPolicy, Route, RouteAction};
use envoy_types::pb::envoy::extensions::filters::common::fault::v3::fault_delay::FaultDelaySecifier;
use envoy_types::pb::envoy::extensions::filters::http::api_key_auth::v3::ApiKeyAuthPerRoute;
use envoy_types::pb::envoy::extensions::filters::http::bandwidth_limit::v3::BandwidthLimit;
use envoy_types::pb::envoy::extensions::filters::http::buffer::v3::BufferPerRoute;
use envoy_types::pb::envoy::extensions::filters::http::buffer::v3::buffer_per_route::Override;
use envoy_types::pb::envoy::extensions::filters::http::cors::v3::CorsPolicy;
use envoy_types::pb::envoy::extensions::filters::http::fault::v3::HttpFault;
use envoy_types::pb::envoy::extensions::filters::http::fault::v3::fault_abort::ErrorType;
use envoy_types::pb::envoy::extensions::filters::http::header_mutation::v3::HeaderMutation;
use envoy_types::pb::envoy::extensions::filters::http::health_check::v3::HealthCheck;
use envoy_types::pb::envoy::extensions::filters::http::jwt_authn::v3::per_route_config::RequirementSpecifier;
use envoy_types::pb::envoy::extensions::filters::http::jwt_authn::v3::{
    JwtAuthentication, JwtProvider, JwtRequirement, PerRouteConfig,
};
use envoy_types::pb::envoy::extensions::filters::http::local_ratelimit::v3::LocalRateLimit;
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3::http_filter::ConfigType;
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3::{
    HttpConnectionManager, HttpFilter,
};
use envoy_types::pb::envoy::r#type::v3::fractional_percent::DenominatorType;
use envoy_types::pb::envoy::r#type::v3::{FractionalPercent, TokenBucket};
use envoy_types::pb::google::protobuf::{Any, Duration};
use gateway_api::security_policy::authorization::AuthorizationAction;
use gateway_xds::http_filter_effects;
use prost::Message;
use serde_json::Value;

pub(super) use self::authorization::of_connection;
pub(super) use self::cors::{PREFLIGHT_FIX, rejected_preflight};
use self::credentials::{has_basic_credentials, has_key};
use self::effect::FilterEffect;
use super::action::weighted_clusters;
use super::client::{with_external_address, writes_external_address};
use super::matching::header_mismatch;
use super::report::FilterStep;
use super::request::Request;
use crate::reports::traffic::rule::ServedRule;

/// The result of running the filter chain.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct ChainResult {
    /// The effects of the filters that have any.
    pub(super) effects: Vec<FilterStep>,
    /// The status and reason of a filter's local reply, if one stops the request.
    pub(super) answer: Option<(u32, String)>,
    /// The cause and the fix, if that reply isn't what the client can have meant.
    pub(super) refusal: Option<(String, String)>,
    /// A fix for a reply that may be intended.
    pub(super) hint: Option<String>,
}

/// A request at the start of the filter chain.
#[derive(Clone, Copy)]
pub(super) struct ChainInput<'a> {
    pub(super) request: &'a Request,
    /// The route that it matched.
    pub(super) route: Option<&'a Route>,
    /// The rule of that route.
    pub(super) rule: Option<&'a ServedRule<'a>>,
    /// The client address that policies use, if it is known.
    pub(super) client: Option<IpAddr>,
    /// The time, in seconds since 1970.
    pub(super) now: Option<i64>,
}

/// A filter, with the request and route it applies to.
struct FilterContext<'a> {
    filter: &'a HttpFilter,
    /// The route's per-filter config.
    of_route: Option<&'a Any>,
    input: ChainInput<'a>,
    /// The effects of the filters before it.
    before: &'a [FilterStep],
    /// The claims that those accepted, by provider.
    claims: &'a HashMap<String, Value>,
}

impl FilterContext<'_> {
    /// The filter's own config.
    fn filter_config<M: Message + Default>(&self) -> Option<M> {
        let Some(ConfigType::TypedConfig(config)) = &self.filter.config_type else {
            return None;
        };
        M::decode(&*config.value).ok()
    }

    /// The route's per-filter config.
    fn route_config<M: Message + Default>(&self) -> Option<M> {
        M::decode(&*self.of_route?.value).ok()
    }
}

/// How a kind of filter is evaluated.
enum Evaluator {
    /// Evaluated from its config for every route.
    Always(fn(&FilterContext<'_>) -> Vec<FilterEffect>),
    /// Evaluated from its config, if the route has per-filter config for it.
    PerRoute(fn(&FilterContext<'_>) -> Vec<FilterEffect>),
    /// Not reported.
    Unreported,
}

/// The kinds whose effect is read from their config. For the others, their own description is all there is to say.
const EVALUATORS: &[(&str, Evaluator)] = &[
    ("health_check", Evaluator::Always(health_check)),
    ("fault", Evaluator::PerRoute(fault)),
    ("cors", Evaluator::PerRoute(cors)),
    ("header_mutation", Evaluator::Always(header_mutation)),
    ("api_key_auth", Evaluator::PerRoute(api_key)),
    ("basic_auth", Evaluator::PerRoute(basic_auth)),
    ("jwt_authn", Evaluator::PerRoute(token)),
    ("rbac", Evaluator::PerRoute(rbac)),
    ("pre_auth_rbac", Evaluator::PerRoute(pre_auth_rbac)),
    ("misdirected", Evaluator::Always(misdirected)),
    ("malformed_host", Evaluator::Always(malformed_host)),
    (
        "stateful_session",
        Evaluator::PerRoute(|_| {
            vec![FilterEffect::certain(
                "keeps a client on the same endpoint (session persistence)",
            )]
        }),
    ),
    ("buffer", Evaluator::PerRoute(buffer)),
    ("geoip", Evaluator::Unreported),
    ("local_ratelimit", Evaluator::PerRoute(local_limit)),
    ("bandwidth_limit", Evaluator::PerRoute(bandwidth)),
    ("grpc_web", Evaluator::Always(grpc_web)),
    ("grpc_stats", Evaluator::Unreported),
    (
        "credential_injector",
        Evaluator::PerRoute(|_| vec![FilterEffect::certain("adds a credential for the backend")]),
    ),
    (
        "compressor",
        Evaluator::PerRoute(|_| {
            vec![FilterEffect::certain(
                "compresses the response if the client accepts it",
            )]
        }),
    ),
    ("dynamic_forward_proxy", Evaluator::Unreported),
    ("alternate_protocols_cache", Evaluator::Unreported),
    ("router", Evaluator::Always(router)),
];

/// Runs the filters of `manager` on a request, stopping at the first local reply.
pub(super) fn run_chain(manager: &HttpConnectionManager, input: ChainInput<'_>) -> ChainResult {
    let request = &with_external_address(input.request, input.client);
    let input = ChainInput { request, ..input };
    let ChainInput { route, rule, now, .. } = input;
    let mut result = ChainResult::default();
    let mut claims = HashMap::new();
    for filter in &manager.http_filters {
        let of_route = route.and_then(|route| route.typed_per_filter_config.get(&filter.name));
        let clusters = route.map(weighted_clusters).unwrap_or_default();
        let of_backends: Vec<&Any> = clusters
            .iter()
            .filter_map(|it| it.typed_per_filter_config.get(&filter.name))
            .collect();
        let is_partial = of_route.is_none() && (1..clusters.len()).contains(&of_backends.len());
        let of_route = of_route.or(of_backends.first().copied());
        let is_off = of_route.is_some_and(|config| {
            let wrapped = config
                .type_url
                .ends_with(".FilterConfig")
                .then(|| FilterConfig::decode(&*config.value));
            wrapped.is_some_and(|wrapped| wrapped.is_ok_and(|wrapped| wrapped.disabled))
        });
        if is_off || (filter.disabled && of_route.is_none()) {
            continue;
        }
        let context = FilterContext {
            filter,
            of_route,
            input,
            before: &result.effects,
            claims: &claims,
        };
        let effects = effects(&context);
        if owner::kind_of(&filter.name) == "jwt_authn"
            && let Some((required, providers)) = requirement(&context)
        {
            claims = token::accepted_claims(&required, &providers, request, now);
        }
        for FilterEffect {
            does,
            unsure,
            local_reply,
            refusal,
            details,
            hint,
        } in effects
        {
            let policy = rule.and_then(|rule| owner::policy(rule, &filter.name));
            let does = if is_partial {
                format!("{does} (only for the backendRefs that have the filter)")
            } else {
                does
            };
            let status = local_reply.map(|status| (status, format!("a filter {does}")));
            result.effects.push(FilterStep {
                filter: filter.name.clone(),
                does,
                unsure,
                policy,
                details,
            });
            if status.is_some() {
                let denied = local_reply.filter(|status| matches!(status, 401 | 403) && request.is_preflight());
                let refusal = refusal.or(denied.map(|it| (rejected_preflight(it), PREFLIGHT_FIX.to_owned())));
                return ChainResult {
                    answer: status,
                    refusal,
                    hint,
                    ..result
                };
            }
        }
    }
    result
}

fn effects(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    // Filters that assist another have its kind in their name.
    if let Some(ConfigType::TypedConfig(config)) = &context.filter.config_type {
        if config.type_url.ends_with(".header_mutation.v3.HeaderMutation") && context.of_route.is_some() {
            return header_mutation(context);
        }
        if config.type_url.ends_with(".set_filter_state.v3.Config") && context.filter.disabled {
            return Vec::new();
        }
    }
    let kind = owner::kind_of(&context.filter.name);
    match EVALUATORS
        .iter()
        .find(|(known, _)| *known == kind)
        .map(|(_, kind)| kind)
    {
        Some(Evaluator::Always(read)) => read(context),
        Some(Evaluator::PerRoute(read)) if context.of_route.is_some() => read(context),
        Some(Evaluator::PerRoute(_) | Evaluator::Unreported) => Vec::new(),
        None => match http_filter_effects().find(|(known, _)| *known == kind) {
            Some((_, does)) => context
                .of_route
                .map(|_| FilterEffect::unsure(does))
                .into_iter()
                .collect(),
            // A custom filter, added by a patch.
            None => vec![FilterEffect::unsure("is unknown to this agent")],
        },
    }
}

fn health_check(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let Some(HealthCheck {
        pass_through_mode,
        headers,
        ..
    }) = context.filter_config()
    else {
        return Vec::new();
    };
    let is_meant = !headers.is_empty()
        && headers
            .iter()
            .all(|header| header_mismatch(header, context.input.request).is_none());
    let answers = is_meant && !pass_through_mode.is_some_and(|it| it.value);
    answers
        .then(|| FilterEffect::local_reply(200, "responds directly to health checks on this path"))
        .into_iter()
        .collect()
}

fn fault(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let Some(HttpFault { delay, abort, .. }) = context.route_config() else {
        return Vec::new();
    };
    let mut effects = Vec::new();
    if let Some(delay) = delay
        && let Some(FaultDelaySecifier::FixedDelay(time)) = delay.fault_delay_secifier
    {
        let share = percentage_of(delay.percentage.as_ref());
        let does = format!("{} by {} (`faultInjection`)", share.describe("delays"), seconds(&time));
        effects.push(if share.is_whole() {
            FilterEffect::certain(does)
        } else {
            FilterEffect::unsure(does)
        });
    }
    if let Some(abort) = abort {
        let share = percentage_of(abort.percentage.as_ref());
        let (status, with) = match abort.error_type {
            Some(ErrorType::HttpStatus(status)) => (Some(status), status.to_string()),
            Some(ErrorType::GrpcStatus(status)) => (None, format!("the gRPC status {status}")),
            Some(ErrorType::HeaderAbort(_)) | None => (None, "an error".to_owned()),
        };
        let does = format!("{} with {with} (`faultInjection`)", share.describe("aborts"));
        match status {
            Some(status) if share.is_whole() => effects.push(FilterEffect::local_reply(status, does)),
            _ => effects.push(FilterEffect::unsure(does)),
        }
    }
    effects
}

/// A share of all requests, in percent.
struct Percentage(f64);

impl Percentage {
    fn is_whole(&self) -> bool {
        self.0 >= 100.0
    }

    /// `holds it`, or `holds 5 % of such requests`.
    fn describe(&self, verb: &str) -> String {
        if self.is_whole() {
            format!("{verb} the request")
        } else {
            format!("{verb} {} % of such requests", self.0)
        }
    }
}

fn percentage_of(percent: Option<&FractionalPercent>) -> Percentage {
    let Some(percent) = percent else { return Percentage(0.0) };
    let whole = match percent.denominator() {
        DenominatorType::Hundred => 1.0,
        DenominatorType::TenThousand => 100.0,
        DenominatorType::Million => 10_000.0,
    };
    Percentage(f64::from(percent.numerator) / whole)
}

fn cors(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let verdict = context
        .route_config::<CorsPolicy>()
        .and_then(|policy| cors::evaluate(&policy, context.input.request));
    let is_forwarded = context
        .input
        .route
        .is_some_and(|route| matches!(route.action, Some(Action::Route(_))));
    if verdict.is_some() && !is_forwarded {
        return vec![FilterEffect::certain(
            "adds no CORS headers, because the route redirects or responds directly",
        )];
    }
    let effect = |cors::CorsResult {
                      description,
                      responds_directly,
                      refusal,
                  }| FilterEffect {
        local_reply: responds_directly.then_some(200),
        refusal,
        ..FilterEffect::certain(description)
    };
    verdict.map(effect).into_iter().collect()
}

fn rbac(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let ChainInput {
        request,
        route: _,
        rule,
        client,
        now: _,
    } = context.input;
    let keeps_headers =
        |it: &FilterStep| matches!(owner::kind_of(&it.filter), "cors" | "fault" | "buffer" | "misdirected");
    let subject = authorization::AuthorizationInput {
        request,
        client,
        claims: context.claims,
        is_changed: !context.before.iter().all(keeps_headers),
    };
    let rules = rule.and_then(|rule| rule.ir.security.as_ref()?.authorization.as_deref());
    vec![authorization::effect(rules, &subject, "returns 403 to")]
}

fn pre_auth_rbac(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let ChainInput {
        request,
        route: _,
        rule,
        client,
        now: _,
    } = context.input;
    let subject = authorization::AuthorizationInput {
        request,
        client,
        claims: context.claims,
        is_changed: false,
    };
    let rules = rule.and_then(|rule| rule.ir.security.as_ref()?.authorization_before_login());
    match rules.and_then(|rules| authorization::decision(&rules, &subject)) {
        Some((AuthorizationAction::Deny, _)) => {
            vec![FilterEffect::local_reply(
                403,
                "denies the client's address by `authorization`, before any login",
            )]
        }
        Some((AuthorizationAction::Allow, _)) | None => Vec::new(),
    }
}

fn malformed_host(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    if gateway_xds::is_well_formed_host(&context.input.request.authority) {
        return Vec::new();
    }
    vec![FilterEffect::local_reply(
        421,
        "rejects a malformed Host, which a backend could take for a protected one",
    )]
}

/// A trace is of an HTTP/1.1 request.
fn misdirected(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let request = context.input.request;
    let differs = !request.sni().eq_ignore_ascii_case(request.host());
    let does = "returns 421 over HTTP/2 and HTTP/3 if the host and the server name (SNI) belong to different listeners";
    differs.then(|| FilterEffect::certain(does)).into_iter().collect()
}

fn header_mutation(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let mutations = context
        .filter_config::<HeaderMutation>()
        .and_then(|it| it.mutations)
        .unwrap_or_default();
    let describe = |(action, where_to): (Mutation, &str)| {
        FilterEffect::certain(match action {
            Mutation::Append(option) => {
                let action = option.append_action();
                let header = option.header.unwrap_or_default();
                let name = header.key;
                let value = header.value;
                match action {
                    HeaderAppendAction::AppendIfExistsOrAdd => format!("adds {name} {value} to the {where_to}"),
                    HeaderAppendAction::AddIfAbsent => format!("adds {name} {value} to the {where_to} if it is absent"),
                    HeaderAppendAction::OverwriteIfExistsOrAdd => format!("sets {name} {value} in the {where_to}"),
                    HeaderAppendAction::OverwriteIfExists => {
                        format!("sets {name} {value} in the {where_to} if it is present")
                    }
                }
            }
            Mutation::Remove(name) => format!("removes {name} from the {where_to}"),
            Mutation::RemoveOnMatch(_) => format!("removes matching headers from the {where_to}"),
        })
    };
    let requests = mutations.request_mutations.into_iter();
    let requests = requests
        .filter(|it| !it.action.as_ref().is_some_and(writes_external_address))
        .map(|it| (it, "request"));
    let responses = mutations.response_mutations.into_iter().map(|it| (it, "response"));
    requests
        .chain(responses)
        .filter_map(|(it, where_to)| Some((it.action?, where_to)))
        .map(describe)
        .collect()
}

fn grpc_web(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let is_web = context
        .input
        .request
        .header("content-type")
        .is_some_and(|it| it.starts_with("application/grpc-web"));
    is_web
        .then(|| FilterEffect::certain("converts gRPC-Web to gRPC"))
        .into_iter()
        .collect()
}

fn api_key(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let Some(ApiKeyAuthPerRoute { key_sources, .. }) = context.route_config() else {
        return Vec::new();
    };
    vec![if has_key(&key_sources, context.input.request) {
        FilterEffect::unsure("requires an API key, and returns 401 if it is invalid")
    } else {
        FilterEffect::local_reply(401, "requires an API key, and the request has none")
    }]
}

fn basic_auth(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    vec![if has_basic_credentials(context.input.request) {
        FilterEffect::unsure("requires a username and password, and returns 401 if they are invalid")
    } else {
        FilterEffect::local_reply(401, "requires a username and password, and the request has none")
    }]
}

/// What the JWT filter requires for the route, and its providers.
fn requirement(context: &FilterContext<'_>) -> Option<(JwtRequirement, HashMap<String, JwtProvider>)> {
    let JwtAuthentication {
        providers,
        mut requirement_map,
        ..
    } = context.filter_config()?;
    let RequirementSpecifier::RequirementName(name) = context.route_config::<PerRouteConfig>()?.requirement_specifier?
    else {
        return None;
    };
    Some((requirement_map.remove(&name)?, providers))
}

fn token(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let ChainInput { request, now, .. } = context.input;
    let effect = match requirement(context) {
        Some((required, providers)) => token::effect(&required, &providers, request, now),
        None => Some(FilterEffect::unsure(token::REQUIRED)),
    };
    effect.into_iter().collect()
}

fn buffer(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let Some(BufferPerRoute {
        r#override: Some(Override::Buffer(buffer)),
    }) = context.route_config()
    else {
        return Vec::new();
    };
    let most = buffer.max_request_bytes.map_or(0, |it| it.value);
    vec![FilterEffect::certain(format!(
        "buffers the whole body, and returns 413 if it exceeds {most} bytes"
    ))]
}

fn local_limit(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let Some(LocalRateLimit {
        token_bucket: Some(bucket),
        descriptors,
        ..
    }) = context.route_config()
    else {
        return Vec::new();
    };
    let rate = |bucket: &TokenBucket| {
        let time = bucket.fill_interval.as_ref().map(seconds).unwrap_or_default();
        format!("{} requests per {time}", bucket.max_tokens)
    };
    let mut of_rules: Vec<String> = descriptors
        .iter()
        .filter_map(|it| it.token_bucket.as_ref())
        .map(rate)
        .collect();
    of_rules.dedup();
    let selected = (!of_rules.is_empty()).then(|| format!("{} if a rule selects them", of_rules.join(" or ")));
    // The largest number stands for no limit.
    let others = (bucket.max_tokens < u32::MAX).then(|| rate(&bucket));
    let limits = selected
        .into_iter()
        .chain(others)
        .collect::<Vec<_>>()
        .join(", otherwise ");
    if limits.is_empty() {
        return Vec::new();
    }
    vec![FilterEffect::unsure(format!(
        "allows {limits}, and returns 429 above that"
    ))]
}

fn bandwidth(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let Some(BandwidthLimit {
        limit_kbps: Some(limit),
        ..
    }) = context.route_config()
    else {
        return Vec::new();
    };
    let what = context.filter.name.rsplit('/').next().unwrap_or_default();
    vec![FilterEffect::certain(format!(
        "limits the {what} to {} KiB/s",
        limit.value
    ))]
}

/// The router's mirroring, timeout and retries for a forwarded request.
fn router(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let Some(Action::Route(RouteAction {
        timeout,
        retry_policy,
        request_mirror_policies,
        ..
    })) = context.input.route.and_then(|route| route.action.as_ref())
    else {
        return Vec::new();
    };
    let mirrors = request_mirror_policies
        .iter()
        .map(|mirror| FilterEffect::certain(format!("mirrors the request to {}", mirror.cluster)));
    let limit = timeout
        .as_ref()
        .filter(|timeout| timeout.seconds > 0 || timeout.nanos > 0);
    let limit = limit.map(|timeout| {
        FilterEffect::certain(format!(
            "returns 504 if the backend takes more than {}",
            seconds(timeout)
        ))
    });
    let again = retry_policy.as_ref().map(
        |RetryPolicy {
             num_retries,
             retry_on,
             retriable_status_codes,
             ..
         }| {
            let statuses: Vec<String> = retriable_status_codes.iter().map(u32::to_string).collect();
            let reasons: Vec<&str> = retry_on
                .split(',')
                .filter(|reason| *reason != "retriable-status-codes")
                .collect();
            let on = [reasons.join(", "), statuses.join(", ")]
                .into_iter()
                .filter(|it| !it.is_empty());
            let on = on.collect::<Vec<_>>().join(", ");
            FilterEffect::certain(match num_retries.map_or(1, |it| it.value) {
                0 => "doesn't retry".to_owned(),
                times => format!("retries up to {times} times on {on}"),
            })
        },
    );
    // If the route buffers all requests, the buffer filter reports the limit.
    let streaming = context
        .input
        .route
        .filter(|_| context.before.iter().all(|it| owner::kind_of(&it.filter) != "buffer"));
    let body = streaming.and_then(|route| route.request_body_buffer_limit).map(|most| {
        FilterEffect::certain(format!(
            "streams the body, of which filters and retries may buffer {} bytes",
            most.value
        ))
    });
    body.into_iter().chain(mirrors).chain(limit).chain(again).collect()
}

/// `2.5 s`.
fn seconds(time: &Duration) -> String {
    let part = format!("{:09}", time.nanos);
    let part = part.trim_end_matches('0');
    if part.is_empty() {
        format!("{} s", time.seconds)
    } else {
        format!("{}.{part} s", time.seconds)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_generated_filter_has_either_an_evaluator_or_a_description() {
        assert!(http_filter_effects().count() > 20);
        for (name, does) in http_filter_effects() {
            assert_eq!(
                EVALUATORS.iter().any(|(known, _)| *known == name),
                does.is_empty(),
                "{name}"
            );
        }
    }

    #[test]
    fn seconds_are_formatted_without_trailing_zeros() {
        assert_eq!(
            seconds(&Duration {
                seconds: 2,
                nanos: 500_000_000
            }),
            "2.5 s"
        );
        assert_eq!(seconds(&Duration { seconds: 15, nanos: 0 }), "15 s");
    }

    #[test]
    fn fractional_percent_is_described_without_rounding() {
        let of = |numerator, denominator: DenominatorType| {
            percentage_of(Some(&FractionalPercent {
                numerator,
                denominator: denominator.into(),
            }))
            .describe("answers")
        };
        assert_eq!(of(5000, DenominatorType::Million), "answers 0.5 % of such requests");
        assert_eq!(of(100, DenominatorType::Hundred), "answers the request");
    }
}
