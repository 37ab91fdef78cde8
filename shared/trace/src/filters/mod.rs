//! Predicts what each HTTP filter does with a request, in filter chain order. Results that depend on a counter, script
//! or external service are reported as unknown.

mod authentication;
mod authorization;
mod cors;
mod credentials;
mod effect;
pub(crate) mod ext_proc;
pub(crate) mod misdirected;
pub mod owner;
pub(crate) mod rerouting;
mod token;

use std::collections::HashMap;
use std::net::IpAddr;
use std::rc::Rc;

use envoy_types::pb::envoy::config::common::mutation_rules::v3::header_mutation::Action as Mutation;
use envoy_types::pb::envoy::config::core::v3::header_value_option::HeaderAppendAction;
use envoy_types::pb::envoy::config::route::v3::route::Action;
use envoy_types::pb::envoy::config::route::v3::{FilterConfig, RetryPolicy, Route};
use envoy_types::pb::envoy::extensions::filters::common::fault::v3::FaultDelay;
use envoy_types::pb::envoy::extensions::filters::common::fault::v3::fault_delay::FaultDelaySecifier;
use envoy_types::pb::envoy::extensions::filters::http::api_key_auth::v3::ApiKeyAuthPerRoute;
use envoy_types::pb::envoy::extensions::filters::http::bandwidth_limit::v3::BandwidthLimit;
use envoy_types::pb::envoy::extensions::filters::http::buffer::v3::BufferPerRoute;
use envoy_types::pb::envoy::extensions::filters::http::buffer::v3::buffer_per_route::Override;
use envoy_types::pb::envoy::extensions::filters::http::cors::v3::CorsPolicy;
use envoy_types::pb::envoy::extensions::filters::http::fault::v3::fault_abort::ErrorType;
use envoy_types::pb::envoy::extensions::filters::http::fault::v3::{FaultAbort, HttpFault};
use envoy_types::pb::envoy::extensions::filters::http::header_mutation::v3::HeaderMutation;
use envoy_types::pb::envoy::extensions::filters::http::health_check::v3::HealthCheck;
use envoy_types::pb::envoy::extensions::filters::http::jwt_authn::v3::per_route_config::RequirementSpecifier;
use envoy_types::pb::envoy::extensions::filters::http::jwt_authn::v3::{
    JwtAuthentication, JwtRequirement, PerRouteConfig,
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
use gateway_reports::facts::trace_cache::TraceCache;
use gateway_reports::traffic::rule::ServedRule;
use gateway_xds::http_filter_effects;
use prost::Message;
use serde_json::Value;

use self::authorization::AuthorizationInput;
pub(crate) use self::authorization::authorize_connection;
use self::credentials::{has_basic_credentials, has_key};
use self::effect::{FilterEffect, Refusal};
use crate::action::weighted_clusters;
use crate::client::{with_external_address, writes_external_address};
use crate::live::browser;
use crate::matching::header_mismatch;
use crate::report::FilterStep;
use crate::request::Request;

/// The result of running the filter chain.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct ChainResult {
    /// The effects of the filters that have any.
    pub(crate) effects: Vec<FilterStep>,
    /// The local reply of a filter, if one stops the request.
    pub(crate) reply: Option<FilterReply>,
    /// The claims that the JWT filter accepts, by provider.
    pub(crate) claims: HashMap<String, Value>,
    /// The `access-control-allow-…` headers that the CORS filter sets.
    pub(crate) cors_headers: Option<Vec<(String, String)>>,
}

/// The local reply with which a filter stops a request.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct FilterReply {
    pub(crate) status: u32,
    pub(crate) why: String,
    /// Set if the reply isn't what the client can have meant.
    pub(crate) refusal: Option<Refusal>,
    /// A fix for a reply that may be intended.
    pub(crate) hint: Option<String>,
}

/// A request at the start of the filter chain.
#[derive(Clone, Copy)]
pub(crate) struct ChainInput<'a> {
    pub(crate) request: &'a Request,
    /// The route that it matched.
    pub(crate) route: Option<&'a Route>,
    /// The rule of that route.
    pub(crate) rule: Option<&'a ServedRule<'a>>,
    /// The client address that policies use, if it is known.
    pub(crate) client: Option<IpAddr>,
    /// The time, in seconds since 1970.
    pub(crate) now: Option<i64>,
    /// The listener's stream idle timeout, if it sets one.
    pub(crate) idle_timeout: Option<Duration>,
    /// Whether the listener's filter for misdirected requests refuses it.
    pub(crate) is_misdirected: bool,
    pub(crate) cache: &'a TraceCache,
}

/// A filter, with the request and route it applies to.
struct FilterContext<'a> {
    filter: &'a HttpFilter,
    /// The route's per-filter config.
    per_route: Option<&'a Any>,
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
        M::decode(&*self.per_route?.value).ok()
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
    ("misdirected", Evaluator::Always(misdirected::effects)),
    ("malformed_host", Evaluator::Always(malformed_host)),
    ("stateful_session", Evaluator::PerRoute(session_persistence)),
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
    ("body_length", Evaluator::Unreported),
    ("late_headers", Evaluator::Unreported),
    ("recomputed_route", Evaluator::PerRoute(recomputed_route)),
    ("router", Evaluator::Always(router)),
];

/// Runs the filters of `manager` on a request, stopping at the first local reply.
pub(crate) fn run_chain(manager: &HttpConnectionManager, input: ChainInput<'_>) -> ChainResult {
    let request = &with_external_address(input.request, input.client);
    let input = ChainInput { request, ..input };
    let mut result = ChainResult::default();

    for filter in &manager.http_filters {
        let Some(per_route) = PerRouteSetting::if_enabled(input.route, filter) else {
            continue;
        };
        let context = FilterContext {
            filter,
            per_route: per_route.config,
            input,
            before: &result.effects,
            claims: &result.claims,
        };
        let effects = effects(&context);
        if owner::kind_of(&filter.name) == "jwt_authn"
            && let Some((required, jwt_filter)) = jwt_requirement(&context)
        {
            result.claims = token::accepted_claims(&required, &jwt_filter.providers, request, input.now);
        }

        for mut effect in effects {
            if per_route.is_partial {
                effect.does.push_str(" (only for the backendRefs that have the filter)");
            }
            result.record(filter, effect, input);
            if result.reply.is_some() {
                return result;
            }
        }
    }
    result
}

impl ChainResult {
    /// Adds one effect of `filter`, and its local reply if it has one.
    fn record(&mut self, filter: &HttpFilter, effect: FilterEffect, input: ChainInput<'_>) {
        let FilterEffect {
            does,
            unsure,
            local_reply,
            refusal,
            details,
            hint,
            cors_headers,
        } = effect;
        if cors_headers.is_some() {
            self.cors_headers = cors_headers;
        }
        if let Some(status) = local_reply {
            self.reply = Some(FilterReply {
                status,
                why: format!("a filter {does}"),
                refusal: refusal.or_else(|| preflight_refusal(input.request, status)),
                hint,
            });
        }
        let mut step = FilterStep {
            filter: filter.name.clone(),
            does,
            unsure,
            policy: input.rule.and_then(|rule| owner::policy(rule, &filter.name)),
            details,
        };
        if ext_proc::is_added_processor(&step) {
            step.details.push(format!("filter {}", filter.name));
            // Envoy AI Gateway 1.1 repeats the filter of a pool for each route.
            if self.effects.last() == Some(&step) {
                return;
            }
        }
        self.effects.push(step);
    }
}

/// The refusal if `request` is a CORS preflight request, and `status` denies it.
fn preflight_refusal(request: &Request, status: u32) -> Option<Refusal> {
    let (cause, fix) = browser::denied_preflight(request, status)?;
    Some(Refusal {
        cause,
        fix: fix.to_owned(),
    })
}

/// What a route sets for one filter.
struct PerRouteSetting<'a> {
    /// The per-filter config of the route, or else of its first weighted cluster that has one.
    config: Option<&'a Any>,
    /// Whether that applies only to some of the weighted clusters.
    is_partial: bool,
}

impl<'a> PerRouteSetting<'a> {
    /// `None` if `filter` runs for none of the route's requests.
    fn if_enabled(route: Option<&'a Route>, filter: &HttpFilter) -> Option<Self> {
        let of_route = route.and_then(|route| route.typed_per_filter_config.get(&filter.name));
        let clusters = route.map(weighted_clusters).unwrap_or_default();
        if of_route.is_some() || clusters.is_empty() {
            return is_enabled(filter, of_route).then_some(Self {
                config: of_route,
                is_partial: false,
            });
        }

        let mut configs: Vec<Option<&Any>> = clusters
            .iter()
            .map(|cluster| cluster.typed_per_filter_config.get(&filter.name))
            .filter(|config| is_enabled(filter, *config))
            .collect();
        if configs.iter().any(Option::is_some) {
            configs.retain(Option::is_some);
        }
        Some(Self {
            config: *configs.first()?,
            is_partial: configs.len() < clusters.len(),
        })
    }
}

/// Whether `filter` runs. A per-route config turns it on, unless that config disables it.
fn is_enabled(filter: &HttpFilter, per_route: Option<&Any>) -> bool {
    let Some(config) = per_route else {
        return !filter.disabled;
    };
    let is_disabled_by_route = config.type_url.ends_with(".FilterConfig")
        && FilterConfig::decode(&*config.value).is_ok_and(|wrapper| wrapper.disabled);
    !is_disabled_by_route && !ext_proc::is_disabled_by(config)
}

/// What one filter does with the request.
fn effects(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let has_route_config = context.per_route.is_some();

    // A filter that assists another one is named after that one, so only its config shows what it is.
    if let Some(ConfigType::TypedConfig(config)) = &context.filter.config_type {
        if config.type_url.ends_with(".header_mutation.v3.HeaderMutation") && has_route_config {
            return header_mutation(context);
        }
        if config.type_url.ends_with(".set_filter_state.v3.Config")
            && (context.filter.disabled || owner::kind_of(&context.filter.name) == "recomputed_route")
        {
            return Vec::new();
        }
        if config.type_url.ends_with(".header_to_metadata.v3.Config")
            && owner::kind_of(&context.filter.name) == "custom_response"
        {
            return Vec::new();
        }
    }

    let kind = owner::kind_of(&context.filter.name);
    if let Some((_, evaluator)) = EVALUATORS.iter().find(|(known, _)| *known == kind) {
        return match evaluator {
            Evaluator::Always(evaluate) => evaluate(context),
            Evaluator::PerRoute(evaluate) if has_route_config => evaluate(context),
            Evaluator::PerRoute(_) | Evaluator::Unreported => Vec::new(),
        };
    }
    if kind == "lua" && authentication::runs_forward_auth(context.filter_config(), context.route_config()) {
        return vec![FilterEffect::unsure(authentication::FORWARD_AUTH)];
    }
    if kind == "ratelimit" && has_route_config && context.input.rule.is_some_and(has_only_global_shadow_limits) {
        return vec![FilterEffect::certain(
            "counts requests at the rate limit service, and refuses none (`shadowMode`)",
        )];
    }
    match http_filter_effects().find(|(known, _)| *known == kind) {
        // An external processor needs no per-route config.
        Some((_, does)) if has_route_config || kind == ext_proc::KIND => {
            let mut effect = FilterEffect::unsure(does);
            if let Some(rule) = context.input.rule {
                effect.details = authentication::withheld_credentials(kind, rule, context.input.request);
            }
            vec![effect]
        }
        Some(_) => Vec::new(),
        // A custom filter, added by a patch.
        None => vec![FilterEffect::unsure(format!(
            "{} is unknown to this agent",
            context.filter.name
        ))],
    }
}

fn health_check(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let Some(config) = context.filter_config::<HealthCheck>() else {
        return Vec::new();
    };
    let request = context.input.request;
    let is_health_check = !config.headers.is_empty()
        && config
            .headers
            .iter()
            .all(|header| header_mismatch(header, request, &context.input.cache.expressions).is_none());
    let passes_through = config.pass_through_mode.is_some_and(|mode| mode.value);
    if !is_health_check || passes_through {
        return Vec::new();
    }
    vec![FilterEffect::local_reply(
        200,
        "responds directly to health checks on this path",
    )]
}

fn fault(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let Some(HttpFault { delay, abort, .. }) = context.route_config() else {
        return Vec::new();
    };
    let mut effects = Vec::new();
    if let Some(effect) = delay.as_ref().and_then(injected_delay) {
        effects.push(effect);
    }
    if let Some(abort) = &abort {
        effects.push(injected_abort(abort));
    }
    effects
}

fn injected_delay(delay: &FaultDelay) -> Option<FilterEffect> {
    let Some(FaultDelaySecifier::FixedDelay(time)) = &delay.fault_delay_secifier else {
        return None;
    };
    let share = percentage_of(delay.percentage.as_ref());
    let does = format!("{} by {} (`faultInjection`)", share.describe("delays"), seconds(time));
    if share.is_whole() {
        Some(FilterEffect::certain(does))
    } else {
        Some(FilterEffect::unsure(does))
    }
}

fn injected_abort(abort: &FaultAbort) -> FilterEffect {
    let share = percentage_of(abort.percentage.as_ref());
    let error = match abort.error_type {
        Some(ErrorType::HttpStatus(status)) => status.to_string(),
        Some(ErrorType::GrpcStatus(status)) => format!("the gRPC status {status}"),
        Some(ErrorType::HeaderAbort(_)) | None => "an error".to_owned(),
    };
    let does = format!("{} with {error} (`faultInjection`)", share.describe("aborts"));
    match abort.error_type {
        Some(ErrorType::HttpStatus(status)) if share.is_whole() => FilterEffect::local_reply(status, does),
        _ => FilterEffect::unsure(does),
    }
}

/// A share of all requests, in percent.
struct Percentage(f64);

impl Percentage {
    fn is_whole(&self) -> bool {
        self.0 >= 100.0
    }

    /// `delays the request`, or `delays 5 % of such requests`.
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
    let Some(policy) = context.route_config::<CorsPolicy>() else {
        return Vec::new();
    };
    let Some(effect) = cors::evaluate(&policy, context.input.request, &context.input.cache.expressions) else {
        return Vec::new();
    };

    let is_forwarded = context
        .input
        .route
        .is_some_and(|route| matches!(route.action, Some(Action::Route(_))));
    if !is_forwarded {
        return vec![FilterEffect {
            cors_headers: Some(Vec::new()),
            ..FilterEffect::certain("adds no CORS headers, because the route redirects or responds directly")
        }];
    }
    vec![effect]
}

fn rbac(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let keeps_headers = |step: &FilterStep| matches!(owner::kind_of(&step.filter), "cors" | "fault" | "buffer");
    let input = AuthorizationInput {
        request: context.input.request,
        client: context.input.client,
        claims: context.claims,
        expressions: &context.input.cache.expressions,
        is_changed: !context.before.iter().all(keeps_headers),
        is_connection: false,
    };
    let rules = context
        .input
        .rule
        .and_then(|rule| rule.ir.security.as_ref()?.authorization.as_deref());
    vec![authorization::effect(rules, &input, "returns 403 to")]
}

fn pre_auth_rbac(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let input = AuthorizationInput {
        request: context.input.request,
        client: context.input.client,
        claims: context.claims,
        expressions: &context.input.cache.expressions,
        is_changed: false,
        is_connection: false,
    };
    let rules = context
        .input
        .rule
        .and_then(|rule| rule.ir.security.as_ref()?.authorization_before_login());
    match rules.and_then(|rules| authorization::decision(&rules, &input)) {
        Some((AuthorizationAction::Deny, _)) => {
            let does = "denies the client's address by `authorization`, before any login";
            vec![FilterEffect::local_reply(403, does)]
        }
        Some((AuthorizationAction::Allow, _)) | None => Vec::new(),
    }
}

/// The headers that select another route depend on a token or a service. [`rerouting`] finds the routes that match them.
fn recomputed_route(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let Some(security) = context.input.rule.and_then(|rule| rule.ir.security.as_deref()) else {
        return Vec::new();
    };
    let of_authorizer = security.ext_auth.iter().map(|auth| auth.recompute_route);
    let providers = security.jwt.iter().flat_map(|jwt| &jwt.providers);
    let mut settings = of_authorizer.chain(providers.map(|provider| provider.recompute_route));
    if !settings.any(|recomputes| recomputes == Some(true)) {
        return Vec::new();
    }
    vec![FilterEffect::unsure(
        "may select another rule (`recomputeRoute`), and returns 403 if a protection of that rule has not run",
    )]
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

fn session_persistence(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let has_strict_cookie = context.input.rule.is_some_and(|rule| {
        let session = rule.ir.session_persistence.as_ref();
        rule.context.outcome.resources.follows_gateway_api() && session.is_some_and(|session| session.cookie.is_some())
    });
    let cookie = match (has_strict_cookie, context.input.request.secure) {
        (false, _) => "",
        (true, false) => ", with a SameSite=Strict cookie",
        (true, true) => ", with a Secure and SameSite=Strict cookie",
    };
    vec![FilterEffect::certain(format!(
        "keeps a client on the same endpoint (session persistence){cookie}"
    ))]
}

fn header_mutation(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let Some(mutations) = context
        .filter_config::<HeaderMutation>()
        .and_then(|config| config.mutations)
    else {
        return Vec::new();
    };
    let mut effects = Vec::new();
    for mutation in mutations.request_mutations {
        if let Some(action) = mutation.action
            && !writes_external_address(&action)
        {
            effects.push(FilterEffect::certain(describe_mutation(action, "request")));
        }
    }
    for mutation in mutations.response_mutations {
        if let Some(action) = mutation.action {
            effects.push(FilterEffect::certain(describe_mutation(action, "response")));
        }
    }
    effects
}

/// Describes a change to the headers of `message`, which is `request` or `response`.
fn describe_mutation(mutation: Mutation, message: &str) -> String {
    let option = match mutation {
        Mutation::Append(option) => option,
        Mutation::Remove(name) => return format!("removes {name} from the {message}"),
        Mutation::RemoveOnMatch(_) => return format!("removes matching headers from the {message}"),
    };
    let action = option.append_action();
    let header = option.header.unwrap_or_default();
    let header = format!("{} {}", header.key, header.value);
    match action {
        HeaderAppendAction::AppendIfExistsOrAdd => format!("adds {header} to the {message}"),
        HeaderAppendAction::AddIfAbsent => format!("adds {header} to the {message} if it is absent"),
        HeaderAppendAction::OverwriteIfExistsOrAdd => format!("sets {header} in the {message}"),
        HeaderAppendAction::OverwriteIfExists => format!("sets {header} in the {message} if it is present"),
    }
}

fn grpc_web(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    match context.input.request.header("content-type") {
        Some(content_type) if content_type.starts_with("application/grpc-web") => {
            vec![FilterEffect::certain("converts gRPC-Web to gRPC")]
        }
        _ => Vec::new(),
    }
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

/// What the JWT filter requires for the route, and the filter, which has the providers.
fn jwt_requirement(context: &FilterContext<'_>) -> Option<(JwtRequirement, Rc<JwtAuthentication>)> {
    let Some(ConfigType::TypedConfig(config)) = &context.filter.config_type else {
        return None;
    };
    let filter = context.input.cache.jwt_filter.decode(config.value.as_slice())?;
    let RequirementSpecifier::RequirementName(name) = context.route_config::<PerRouteConfig>()?.requirement_specifier?
    else {
        return None;
    };
    Some((filter.requirement_map.get(&name)?.clone(), filter))
}

fn token(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let Some((required, jwt_filter)) = jwt_requirement(context) else {
        return vec![FilterEffect::unsure(token::REQUIRED)];
    };
    match token::effect(
        &required,
        &jwt_filter.providers,
        context.input.request,
        context.input.now,
    ) {
        Some(effect) => vec![effect],
        None => Vec::new(),
    }
}

fn buffer(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let Some(BufferPerRoute {
        r#override: Some(Override::Buffer(buffer)),
    }) = context.route_config()
    else {
        return Vec::new();
    };
    let limit = buffer.max_request_bytes.map_or(0, |bytes| bytes.value);
    vec![FilterEffect::certain(format!(
        "buffers the whole body, and returns 413 if it exceeds {limit} bytes"
    ))]
}

fn local_limit(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let Some(LocalRateLimit {
        token_bucket: Some(default_bucket),
        descriptors,
        filter_enforced,
        ..
    }) = context.route_config()
    else {
        return Vec::new();
    };
    let enforced_share = filter_enforced.and_then(|share| share.default_value);
    let is_enforced = enforced_share.is_some_and(|share| share.numerator > 0);

    let mut enforced: Vec<TokenBucket> = Vec::new();
    let mut counted: Vec<TokenBucket> = Vec::new();
    for descriptor in &descriptors {
        if is_enforced && !descriptor.shadow_mode {
            enforced.extend(descriptor.token_bucket);
        } else {
            counted.extend(descriptor.token_bucket);
        }
    }
    let enforced_default = is_enforced.then_some(default_bucket);
    let counted_default = (!is_enforced).then_some(default_bucket);

    let mut effects = Vec::new();
    if let Some(limits) = describe_limits(&enforced, enforced_default) {
        effects.push(FilterEffect::unsure(format!(
            "allows {limits}, and returns 429 above that; each proxy, listener, hostname and match has its own count"
        )));
    }
    if let Some(limits) = describe_limits(&counted, counted_default) {
        effects.push(FilterEffect::certain(format!(
            "counts against {limits}, and refuses none above that (`shadowMode`)"
        )));
    }
    effects
}

/// The limits of `rules`, and the `default` for other requests. `None` if there is no limit.
fn describe_limits(rules: &[TokenBucket], default: Option<TokenBucket>) -> Option<String> {
    let mut rule_rates: Vec<String> = rules.iter().map(describe_rate).collect();
    rule_rates.dedup();

    let mut limits = Vec::new();
    if !rule_rates.is_empty() {
        limits.push(format!("{} if a rule selects them", rule_rates.join(" or ")));
    }
    // The largest number stands for no limit.
    if let Some(default) = default
        && default.max_tokens < u32::MAX
    {
        limits.push(describe_rate(&default));
    }
    if limits.is_empty() {
        return None;
    }
    Some(limits.join(", otherwise "))
}

/// Whether all global rate limits of `rule` are in shadow mode.
fn has_only_global_shadow_limits(rule: &ServedRule<'_>) -> bool {
    let limits = rule.ir.traffic.as_ref().and_then(|traffic| traffic.rate_limit.as_ref());
    let global = limits.and_then(|limits| limits.global.as_ref());
    global.is_some_and(|global| !global.can_refuse())
}

/// `10 requests a minute`, or `1 request per 0.5 s`.
fn describe_rate(bucket: &TokenBucket) -> String {
    const DAY: i64 = 24 * 3600;
    let interval = bucket.fill_interval.unwrap_or_default();
    let period = match (interval.seconds, interval.nanos) {
        (1, 0) => "a second".to_owned(),
        (60, 0) => "a minute".to_owned(),
        (3600, 0) => "an hour".to_owned(),
        (DAY, 0) => "a day".to_owned(),
        (length, 0) if length % DAY == 0 => format!("per {} days", length / DAY),
        _ => format!("per {}", seconds(&interval)),
    };
    let noun = if bucket.max_tokens == 1 { "request" } else { "requests" };
    format!("{} {noun} {period}", bucket.max_tokens)
}

fn bandwidth(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let Some(BandwidthLimit {
        limit_kbps: Some(limit),
        ..
    }) = context.route_config()
    else {
        return Vec::new();
    };
    // The filter's name ends with `/request` or `/response`.
    let direction = context.filter.name.rsplit('/').next().unwrap_or_default();
    vec![FilterEffect::certain(format!(
        "limits the {direction} to {} KiB/s",
        limit.value
    ))]
}

/// The router's mirroring, timeout and retries for a forwarded request.
fn router(context: &FilterContext<'_>) -> Vec<FilterEffect> {
    let Some(route) = context.input.route else {
        return Vec::new();
    };
    let Some(Action::Route(action)) = &route.action else {
        return Vec::new();
    };

    let mut descriptions = Vec::new();
    // If the route buffers all requests, the buffer filter reports the limit.
    let is_buffered = context
        .before
        .iter()
        .any(|step| owner::kind_of(&step.filter) == "buffer");
    if !is_buffered && let Some(limit) = route.request_body_buffer_limit {
        let bytes = limit.value;
        descriptions.push(format!(
            "streams the body, of which filters and retries may buffer {bytes} bytes"
        ));
    }
    for mirror in &action.request_mirror_policies {
        descriptions.push(format!("mirrors the request to {}", mirror.cluster));
    }
    let limit = |timeout: Option<Duration>| {
        timeout
            .filter(|time| time.seconds > 0 || time.nanos > 0)
            .map(|time| seconds(&time))
    };
    let per_try = limit(action.retry_policy.as_ref().and_then(|policy| policy.per_try_timeout));
    let too_long = match (per_try, limit(action.timeout)) {
        (Some(per_try), Some(total)) if per_try != total => Some(format!("{per_try} for a try, or {total} in all")),
        (Some(per_try), None) => Some(format!("{per_try} for a try")),
        (_, total) => total,
    };
    descriptions.extend(too_long.map(|time| format!("returns 504 if the backend takes more than {time}")));
    descriptions.extend(
        limit(action.idle_timeout.or(context.input.idle_timeout))
            .map(|time| format!("ends the request if it is idle for {time}")),
    );
    if let Some(policy) = &action.retry_policy {
        descriptions.push(describe_retries(policy));
    }
    descriptions.into_iter().map(FilterEffect::certain).collect()
}

fn describe_retries(policy: &RetryPolicy) -> String {
    let times = policy.num_retries.map_or(1, |retries| retries.value);
    if times == 0 {
        return "doesn't retry".to_owned();
    }

    let reasons: Vec<&str> = policy
        .retry_on
        .split(',')
        .filter(|reason| *reason != "retriable-status-codes")
        .collect();
    let statuses: Vec<String> = policy.retriable_status_codes.iter().map(u32::to_string).collect();
    let mut triggers = vec![reasons.join(", "), statuses.join(", ")];
    triggers.retain(|trigger| !trigger.is_empty());
    format!("retries up to {times} times on {}", triggers.join(", "))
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
