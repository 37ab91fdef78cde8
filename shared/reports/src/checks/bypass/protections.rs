//! The checks that a policy's `spec` makes of clients, in a form in which two policies can be compared.
//!
//! Other values for the same check, such as another issuer, address range or limit, are a deliberate override.

use gateway_ir::tls::TlsConfig;
use serde_json::{Value, json};

use crate::facts::{items_at, value_at};

/// The field with the rules that allow and deny requests.
pub(super) const AUTHORIZATION: &str = "authorization";

const CLIENT_VALIDATION: &str = "tls.clientValidation";
const SUBJECT_ALT_NAMES: &str = "tls.clientValidation.subjectAltNames";
const SPKI_HASHES: &str = "tls.clientValidation.spkiHashes";
const CERTIFICATE_HASHES: &str = "tls.clientValidation.certificateHashes";
const REVOCATION_LIST: &str = "tls.clientValidation.crl";

/// The fields that are a check whatever their value.
const PLAIN_FIELDS: [&str; 6] = ["apiKeyAuth", "basicAuth", "jwt", "oidc", "extAuth", "csrf"];

/// The fields of a BackendTrafficPolicy that have a list of `rules`.
pub(super) const RATE_LIMITS: [&str; 2] = ["rateLimit.global", "rateLimit.local"];

/// The lists of an EnvoyExtensionPolicy, each with the fields that identify an extension in it.
const EXTENSIONS: [(&str, [&str; 2]); 4] = [
    ("wasm", ["name", "rootID"]),
    ("extProc", ["backendRef", "backendRefs"]),
    ("lua", ["inline", "valueRef"]),
    ("dynamicModule", ["name", "filterName"]),
];

/// What an authorization rule can require of a request.
const CONDITIONS: [&str; 6] = [
    "principal.clientCIDRs",
    "principal.clientIPGeoLocations",
    "principal.jwt",
    "principal.headers",
    "operation",
    "cel",
];

/// Something that a client has to pass: a whole field, or a part of one.
#[derive(Clone, Debug)]
pub(super) struct SecurityCheck {
    /// The path of the field below `spec`.
    pub(super) field: &'static str,
    /// What tells it from the other parts of the field; `None` for the whole field.
    part: Option<Value>,
    /// How a message names it.
    pub(super) name: String,
    /// How a policy gets it back; `None` if it has to be copied.
    pub(super) remedy: Option<String>,
}

impl SecurityCheck {
    fn whole(field: &'static str) -> Self {
        Self {
            field,
            part: None,
            name: format!("`{field}`"),
            remedy: None,
        }
    }

    /// The item at `index` of the list at `path`.
    fn item(field: &'static str, path: &str, index: usize, identity: Value) -> Self {
        Self {
            field,
            part: Some(identity),
            name: format!("`{path}[{index}]`"),
            remedy: None,
        }
    }

    /// A strict mode of `field`.
    fn mode(field: &'static str, name: &str, remedy: &str) -> Self {
        Self {
            field,
            part: Some(name.into()),
            name: name.to_owned(),
            remedy: Some(remedy.to_owned()),
        }
    }

    /// Whether `checks` has the same check.
    pub(super) fn is_among(&self, checks: &[Self]) -> bool {
        checks
            .iter()
            .any(|other| other.field == self.field && other.part == self.part)
    }

    /// Whether `checks` has a whole field that contains this check.
    pub(super) fn is_within(&self, checks: &[Self]) -> bool {
        checks
            .iter()
            .any(|other| other.part.is_none() && self.field.starts_with(other.field))
    }
}

/// The checks in the `spec` of a policy of any kind. A whole field comes before its parts.
pub(super) fn of_spec(spec: &Value) -> Vec<SecurityCheck> {
    let mut checks = Vec::new();
    for field in PLAIN_FIELDS {
        if is_set(spec, field) {
            checks.push(SecurityCheck::whole(field));
        }
    }
    add_strict_modes(spec, &mut checks);
    add_authorization(spec, &mut checks);
    add_rate_limits(spec, &mut checks);
    add_extensions(spec, &mut checks);
    add_client_validation(spec, &mut checks);
    checks
}

/// The checks of client certificates that a listener with `tls` makes.
pub(super) fn of_listener(tls: &TlsConfig) -> Vec<SecurityCheck> {
    let mut restrictions = Vec::new();
    for (field, values) in [
        (SUBJECT_ALT_NAMES, tls.match_typed_subject_alt_names.len()),
        (SPKI_HASHES, tls.verify_certificate_spki.len()),
        (CERTIFICATE_HASHES, tls.verify_certificate_hash.len()),
        (REVOCATION_LIST, tls.crl.iter().len()),
    ] {
        if values > 0 {
            restrictions.push(field);
        }
    }
    let is_verified = tls.client_validation_enabled && !tls.accept_untrusted;
    certificate_checks(tls.require_client_certificate, is_verified, &restrictions)
}

/// Whether `spec` has an `authorization` that denies nothing.
pub(super) fn authorizes_everyone(spec: &Value) -> bool {
    let mut rules = items_at(spec, "authorization.rules").iter();
    allows_by_default(spec) && rules.all(is_allow_rule)
}

/// Whether `spec` has an `authorization` that allows nothing.
pub(super) fn authorizes_no_one(spec: &Value) -> bool {
    let mut rules = items_at(spec, "authorization.rules").iter();
    is_set(spec, AUTHORIZATION) && !allows_by_default(spec) && !rules.any(is_allow_rule)
}

/// Whether `object` has a value at `path`, other than an empty list.
pub(super) fn is_set(object: &Value, path: &str) -> bool {
    match value_at(object, path) {
        None | Some(Value::Null) => false,
        Some(Value::Array(items)) => !items.is_empty(),
        Some(_) => true,
    }
}

fn is_true(object: &Value, path: &str) -> bool {
    value_at(object, path) == Some(&Value::Bool(true))
}

fn allows_by_default(spec: &Value) -> bool {
    value_at(spec, "authorization.defaultAction").and_then(Value::as_str) == Some("Allow")
}

fn is_allow_rule(rule: &Value) -> bool {
    rule.get("action").and_then(Value::as_str) == Some("Allow")
}

/// The values of `fields` in `item`.
fn identity(item: &Value, fields: &[&str]) -> Value {
    fields.iter().map(|field| json!(item.get(field))).collect()
}

fn add_strict_modes(spec: &Value, checks: &mut Vec<SecurityCheck>) {
    if is_set(spec, "jwt") && !is_true(spec, "jwt.optional") && !is_true(spec, "jwt.failOpen") {
        let remedy = "remove `jwt.optional` and `jwt.failOpen`";
        checks.push(SecurityCheck::mode("jwt", "requirement of a valid JWT", remedy));
    }
    if is_set(spec, "extAuth") && !is_true(spec, "extAuth.failOpen") {
        let name = "`extAuth` while the authorization service is down";
        checks.push(SecurityCheck::mode("extAuth", name, "remove `extAuth.failOpen`"));
    }

    let shadowed = value_at(spec, "csrf.shadowFraction.numerator").and_then(Value::as_u64);
    let trusts_every_origin = items_at(spec, "csrf.additionalOrigins").contains(&json!("*"));
    if is_set(spec, "csrf") && shadowed.is_none_or(|share| share == 0) && !trusts_every_origin {
        let remedy = "remove `csrf.shadowFraction`, and `*` from `csrf.additionalOrigins`";
        checks.push(SecurityCheck::mode("csrf", "enforcement of `csrf`", remedy));
    }
}

/// Adds each `Deny` rule, and each kind of condition that all allowed requests have to meet.
fn add_authorization(spec: &Value, checks: &mut Vec<SecurityCheck>) {
    if !is_set(spec, AUTHORIZATION) || authorizes_everyone(spec) {
        return;
    }
    checks.push(SecurityCheck::whole(AUTHORIZATION));

    let mut allow_rules = Vec::new();
    for (index, rule) in items_at(spec, "authorization.rules").iter().enumerate() {
        if is_allow_rule(rule) {
            allow_rules.push(rule);
        } else {
            let denied = identity(rule, &["principal", "operation", "cel"]);
            let mut check = SecurityCheck::item(AUTHORIZATION, "authorization.rules", index, denied);
            check.remedy = Some(format!("copy that policy's {} before your own rules", check.name));
            checks.push(check);
        }
    }

    if allows_by_default(spec) || allow_rules.is_empty() {
        return;
    }
    for condition in CONDITIONS {
        if allow_rules.iter().all(|rule| is_set(rule, condition)) {
            let name = format!("authorization by `{condition}`");
            let remedy = format!("add that policy's `{condition}` to each `Allow` rule, with `defaultAction: Deny`");
            checks.push(SecurityCheck::mode(AUTHORIZATION, &name, &remedy));
        }
    }
}

fn add_rate_limits(spec: &Value, checks: &mut Vec<SecurityCheck>) {
    for field in RATE_LIMITS {
        let path = format!("{field}.rules");
        if is_set(spec, &path) {
            checks.push(SecurityCheck::whole(field));
        }
        for (index, rule) in items_at(spec, &path).iter().enumerate() {
            let clients = json!(items_at(rule, "clientSelectors"));
            checks.push(SecurityCheck::item(field, &path, index, clients));
        }
    }
}

/// Any extension may refuse requests.
fn add_extensions(spec: &Value, checks: &mut Vec<SecurityCheck>) {
    for (field, identifying) in EXTENSIONS {
        if is_set(spec, field) {
            checks.push(SecurityCheck::whole(field));
        }
        for (index, extension) in items_at(spec, field).iter().enumerate() {
            // A Wasm module needs no name.
            let is_anonymous = field == "wasm" && !is_set(extension, "name");
            let fields: &[&str] = if is_anonymous { &["code"] } else { &identifying };
            checks.push(SecurityCheck::item(field, field, index, identity(extension, fields)));
        }
    }
}

fn add_client_validation(spec: &Value, checks: &mut Vec<SecurityCheck>) {
    let Some(validation) = value_at(spec, CLIENT_VALIDATION) else {
        return;
    };
    let mode = match validation.get("mode").and_then(Value::as_str) {
        Some(mode) => mode,
        None if is_true(validation, "optional") => "VerifyIfGiven",
        None => "RequireAndVerify",
    };
    let mut restrictions = vec![SUBJECT_ALT_NAMES, SPKI_HASHES, CERTIFICATE_HASHES, REVOCATION_LIST];
    restrictions.retain(|field| is_set(spec, field));

    let is_required = matches!(mode, "RequireAny" | "RequireAndVerify");
    let is_verified = matches!(mode, "VerifyIfGiven" | "RequireAndVerify");
    checks.extend(certificate_checks(is_required, is_verified, &restrictions));
}

/// The checks of client certificates. `restrictions` are the fields that reject some certificates of the CA.
fn certificate_checks(is_required: bool, is_verified: bool, restrictions: &[&'static str]) -> Vec<SecurityCheck> {
    let remedy = "set `tls.clientValidation.mode: RequireAndVerify`";
    let mut checks = Vec::new();
    if is_required || is_verified {
        checks.push(SecurityCheck::whole(CLIENT_VALIDATION));
    }
    if is_required {
        let name = "requirement of a client certificate";
        checks.push(SecurityCheck::mode(CLIENT_VALIDATION, name, remedy));
    }
    if is_verified {
        let name = "verification of client certificates";
        checks.push(SecurityCheck::mode(CLIENT_VALIDATION, name, remedy));
        checks.extend(restrictions.iter().copied().map(SecurityCheck::whole));
    }
    checks
}
