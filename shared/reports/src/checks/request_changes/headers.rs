//! Headers that a policy or filter sets for the backend, and that another filter of the rule removes or overwrites.

use std::collections::BTreeMap;

use gateway_api::raw_object::RawKind::{BackendTrafficPolicy, EnvoyExtensionPolicy, SecurityPolicy};
use gateway_findings::catalogue::HEADER_LOST;
use gateway_findings::problem::Problem;
use gateway_ir::security::SecurityFeatures;
use serde_json::Value;

use crate::checks::filters::{WrittenFilter, route_filter, written_filters};
use crate::checks::paths::forwards;
use crate::checks::variables::header_writes::written_headers;
use crate::facts::{items_at, value_at};
use crate::traffic::rule::ServedRule;

const AUTHORIZATION: &str = "authorization";

/// The steps that give a request its headers, in Envoy's order. The order of the filters doesn't matter.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    /// The client has to send the header to be authenticated.
    Client,
    /// Authentication or external authorization.
    Identity,
    RuleCredential,
    BackendModifier,
    RuleModifier,
    BackendCredential,
}

/// What a step does to a header. A header modifier removes before it sets.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Effect {
    Remove,
    Set,
    Add,
    SetIfAbsent,
}

/// One change of one header.
struct Change {
    stage: Stage,
    effect: Effect,
    /// In lowercase.
    header: String,
    /// The index of the backendRef whose requests it changes; `None` for all.
    backend: Option<usize>,
    /// The field of the Route, or else the setting of the SecurityPolicy.
    field: String,
}

impl Change {
    const fn is_credential(&self) -> bool {
        matches!(self.stage, Stage::RuleCredential | Stage::BackendCredential)
    }

    /// Whether `later` is meant to replace this value: it is the client's, or a default for all backends of the rule.
    fn yields_to(&self, later: &Self) -> bool {
        let is_default = matches!(self.stage, Stage::RuleCredential | Stage::RuleModifier);
        self.stage == Stage::Client
            || self.stage == later.stage
            || (is_default && later.stage == Stage::BackendCredential)
    }
}

/// The problems for the request headers of `rule`.
pub(crate) fn problems(rule: &ServedRule<'_>) -> Vec<Problem> {
    if !may_lose_headers(rule) {
        return Vec::new();
    }
    let manifest = rule.context.shared_route_manifest(rule.route.kind, &rule.route.key);
    let mut changes = rule.ir.security.as_deref().map(policy_changes).unwrap_or_default();
    let mut problems = Vec::new();
    for filter in written_filters(rule, &manifest) {
        add_filter_changes(rule, &filter, &mut changes);
        problems.extend(copies_of_removed_headers(rule, &filter));
    }
    changes.sort_by_key(|change| (change.stage, change.effect));

    // The cause for each field. A change of the rule is the same for each backend.
    let mut causes = BTreeMap::new();
    for backend in 0..items_at(&manifest, &rule.path("backendRefs")).len() {
        // The change whose value each header has.
        let mut current: BTreeMap<&str, &Change> = BTreeMap::new();
        for change in changes
            .iter()
            .filter(|change| change.backend.is_none_or(|own| own == backend))
        {
            if let Some(earlier) = current.get(change.header.as_str())
                && let Some(cause) = conflict(rule, earlier, change)
            {
                causes.entry(&change.field).or_insert(cause);
            }
            if change.effect == Effect::Remove {
                current.remove(change.header.as_str());
            } else if change.effect == Effect::Set || !current.contains_key(change.header.as_str()) {
                current.insert(&change.header, change);
            }
        }
    }

    for (field, cause) in causes {
        let problem = HEADER_LOST.problem(rule.subject(), cause);
        problems.push(problem.at(field.as_str()).fix(HEADER_LOST.fix));
    }
    problems
}

/// A problem for each value of a header modifier that reads a header which the modifier removes, as if to rename it.
fn copies_of_removed_headers(rule: &ServedRule<'_>, filter: &WrittenFilter<'_>) -> Vec<Problem> {
    let Some(modifier) = filter.value.get("requestHeaderModifier") else {
        return Vec::new();
    };
    let mut problems = Vec::new();
    for written in written_headers(modifier, &format!("{}.requestHeaderModifier", filter.path)) {
        let format = written.value.to_ascii_lowercase();
        let mut removed = items_at(modifier, "remove").iter().filter_map(Value::as_str);
        if let Some(source) = removed.find(|name| format.contains(&format!("%req({})", name.to_ascii_lowercase()))) {
            let cause = format!(
                "{} doesn't get the value of {source}: Envoy removes that header first",
                written.name
            );
            let problem = HEADER_LOST.problem(rule.subject(), cause).at(written.path);
            problems.push(problem.fix(format!("keep {source}, or rename it in a Lua script")));
        }
    }
    problems
}

/// Whether the manifest of `rule` is worth reading.
fn may_lose_headers(rule: &ServedRule<'_>) -> bool {
    let route = rule.ir;
    let removes = !route.remove_request_headers.is_empty();
    let writes = !route.add_request_headers.is_empty();
    let has_identity = route.security.is_some() || !route.external_auth.is_empty();
    let has_other_filters = route.credential_injection.is_some() || route.backend_filters().next().is_some();
    forwards(route) && (has_other_filters || (removes && writes) || (has_identity && (removes || writes)))
}

/// What is lost if `later` changes the header that `earlier` has set.
fn conflict(rule: &ServedRule<'_>, earlier: &Change, later: &Change) -> Option<String> {
    let header = &later.header;
    let source = &earlier.field;
    let verb = match later.effect {
        Effect::Add => return None,
        // A credential is a sensible fallback for an identity, and for the rule's own credential it is a mistake.
        Effect::SetIfAbsent if earlier.stage == Stage::Identity || earlier.stage == later.stage => return None,
        Effect::SetIfAbsent => {
            return Some(format!(
                "the credential isn't injected without `overwrite: true`: because of {source}, \
                 requests already have the header {header}"
            ));
        }
        Effect::Remove => "removes",
        Effect::Set => "overwrites",
    };
    if earlier.yields_to(later)
        || later.stage == Stage::Identity
        || (earlier.stage == Stage::Identity && is_read_by_gateway(rule, header))
    {
        return None;
    }
    let what = if earlier.is_credential() { "credential" } else { "value" };
    Some(format!(
        "the backend doesn't get the {what} from {source}: Envoy {verb} the header {header} afterwards"
    ))
}

/// Whether Envoy itself uses the value of `header`, so that it may not be meant for the backend.
fn is_read_by_gateway(rule: &ServedRule<'_>, header: &str) -> bool {
    let readers = [
        (SecurityPolicy, "spec.authorization"),
        (SecurityPolicy, "spec.extAuth.headersToExtAuth"),
        (BackendTrafficPolicy, "spec.rateLimit"),
        (EnvoyExtensionPolicy, "spec.lua"),
    ];
    let mut settings = readers.into_iter().filter_map(|(kind, path)| rule.setting(kind, path));
    settings.any(|setting| has_word(&setting.value.to_string(), header))
}

fn has_word(text: &str, header: &str) -> bool {
    let mut words = text.split(|character: char| !character.is_ascii_alphanumeric() && !"-_".contains(character));
    words.any(|word| word.eq_ignore_ascii_case(header))
}

/// The headers that the SecurityPolicy sets, or that it requires of every client.
fn policy_changes(security: &SecurityFeatures) -> Vec<Change> {
    let SecurityFeatures {
        cors: _,
        csrf: _,
        jwt,
        oidc,
        api_key_auth,
        basic_auth,
        ext_auth,
        authorization: _,
    } = security;
    let mut changes = Vec::new();
    let mut add = |stage: Stage, setting: &str, header: &str| {
        changes.push(Change {
            stage,
            effect: Effect::Set,
            header: header.to_ascii_lowercase(),
            backend: None,
            field: format!("the SecurityPolicy's `{setting}`"),
        });
    };

    if let Some(jwt) = jwt {
        let is_required = !jwt.allow_missing && !jwt.allow_missing_or_failed;
        if is_required && jwt.providers.iter().all(|provider| provider.extract_from.is_none()) {
            add(Stage::Client, "jwt", AUTHORIZATION);
        }
        // With `recomputeRoute`, a claim's header may only be there to select a rule.
        for provider in jwt
            .providers
            .iter()
            .filter(|provider| provider.recompute_route != Some(true))
        {
            for claim in &provider.claim_to_headers {
                add(Stage::Identity, "claimToHeaders", &claim.header);
            }
        }
    }
    if let Some(oidc) = oidc {
        if oidc.forward_access_token {
            add(Stage::Identity, "forwardAccessToken", AUTHORIZATION);
        }
        if let Some(header) = &oidc.forward_id_token_header {
            add(Stage::Identity, "forwardIDToken", header);
        }
    }
    if let Some(header) = api_key_auth
        .as_ref()
        .and_then(|keys| keys.forward_client_id_header.as_ref())
    {
        add(Stage::Identity, "forwardClientIDHeader", header);
    }
    if let Some(basic_auth) = basic_auth {
        add(Stage::Client, "basicAuth", AUTHORIZATION);
        if let Some(header) = &basic_auth.forward_username_header {
            add(Stage::Identity, "forwardUsernameHeader", header);
        }
    }
    if let Some(service) = ext_auth.as_ref().and_then(|ext_auth| ext_auth.http.as_ref()) {
        for header in &service.headers_to_backend {
            add(Stage::Identity, "headersToBackend", header);
        }
    }
    changes
}

/// Adds the changes of request headers that `filter` makes.
fn add_filter_changes(rule: &ServedRule<'_>, filter: &WrittenFilter<'_>, changes: &mut Vec<Change>) {
    let (modifier_stage, credential_stage) = match filter.backend {
        Some(_) => (Stage::BackendModifier, Stage::BackendCredential),
        None => (Stage::RuleModifier, Stage::RuleCredential),
    };
    let mut add = |stage: Stage, effect: Effect, header: &str, field: String| {
        changes.push(Change {
            stage,
            effect,
            header: header.to_ascii_lowercase(),
            backend: filter.backend,
            field,
        });
    };

    for (list, stage, effect) in [
        ("externalAuth.http.allowedResponseHeaders", Stage::Identity, Effect::Set),
        ("requestHeaderModifier.remove", modifier_stage, Effect::Remove),
        ("requestHeaderModifier.set", modifier_stage, Effect::Set),
        ("requestHeaderModifier.add", modifier_stage, Effect::Add),
    ] {
        for (index, entry) in items_at(filter.value, list).iter().enumerate() {
            let Some(header) = entry.get("name").unwrap_or(entry).as_str() else {
                continue;
            };
            // A value such as `Bearer %REQ(authorization)%` keeps the earlier one.
            let value = entry.get("value").and_then(Value::as_str).unwrap_or_default();
            let keeps_earlier = value.contains('%') && has_word(value, header);
            let effect = if keeps_earlier { Effect::Add } else { effect };
            add(stage, effect, header, format!("{}.{list}[{index}]", filter.path));
        }
    }

    if let Some((_, manifest)) = route_filter(rule, filter.value)
        && let Some(injection @ Value::Object(_)) = value_at(&manifest, "spec.credentialInjection")
    {
        let header = injection.get("header").and_then(Value::as_str).unwrap_or(AUTHORIZATION);
        let overwrites = injection.get("overwrite") == Some(&Value::Bool(true));
        let effect = if overwrites { Effect::Set } else { Effect::SetIfAbsent };
        add(credential_stage, effect, header, filter.path.clone());
    }
}
