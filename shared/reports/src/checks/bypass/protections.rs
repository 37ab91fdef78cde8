//! Splits the protections in a policy's `spec` into single checks, by which two policies can be compared.
//!
//! Other values for the same check, such as another issuer, address range or limit, are a deliberate override.

use gateway_ir::protection::{ProtectionKind, ProtectionRole, ProtectionStrength, client_validation};
use gateway_ir::tls::TlsConfig;
use serde_json::{Value, json};

use crate::facts::{items_at, value_at};

/// The field with the rules that allow and deny requests.
pub(super) const AUTHORIZATION: &str = ProtectionKind::Authorization.field();

const CLIENT_VALIDATION: &str = ProtectionKind::ClientValidation.field();
const SUBJECT_ALT_NAMES: &str = "tls.clientValidation.subjectAltNames";
const SPKI_HASHES: &str = "tls.clientValidation.spkiHashes";
const CERTIFICATE_HASHES: &str = "tls.clientValidation.certificateHashes";
const REVOCATION_LIST: &str = "tls.clientValidation.crl";

/// The fields of a BackendTrafficPolicy that have a list of `rules`.
pub(super) const RATE_LIMITS: [&str; 2] = [
    ProtectionKind::GlobalRateLimit.field(),
    ProtectionKind::LocalRateLimit.field(),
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

    /// Whether it is `kind`, or a part of it.
    pub(super) fn is_of(&self, kind: ProtectionKind) -> bool {
        self.field.starts_with(kind.field())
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
    for &kind in ProtectionKind::ALL {
        if let Some(strength) = kind.in_spec(spec).filter(|strength| strength.can_refuse()) {
            checks.push(SecurityCheck::whole(kind.field()));
            add_parts(kind, strength, spec, &mut checks);
        }
    }
    checks
}

/// Adds the strict mode of `kind`, and the items of its list.
fn add_parts(kind: ProtectionKind, strength: ProtectionStrength, spec: &Value, checks: &mut Vec<SecurityCheck>) {
    let field = kind.field();
    let strict_mode =
        |name, remedy| (strength == ProtectionStrength::Strict).then(|| SecurityCheck::mode(field, name, remedy));
    let parts = match kind {
        ProtectionKind::Jwt => Vec::from_iter(strict_mode(
            "requirement of a valid JWT",
            "remove `jwt.optional` and `jwt.failOpen`",
        )),
        ProtectionKind::ExtAuth => Vec::from_iter(strict_mode(
            "`extAuth` while the authorization service is down",
            "remove `extAuth.failOpen`",
        )),
        ProtectionKind::Csrf => Vec::from_iter(strict_mode(
            "enforcement of `csrf`",
            "remove `csrf.shadowFraction`, and `*` from `csrf.additionalOrigins`",
        )),
        ProtectionKind::ClientValidation => {
            let mut restrictions = vec![SUBJECT_ALT_NAMES, SPKI_HASHES, CERTIFICATE_HASHES, REVOCATION_LIST];
            restrictions.retain(|field| is_set(spec, field));
            certificate_checks(strength, &restrictions)
        }
        ProtectionKind::Authorization => authorization_checks(spec),
        ProtectionKind::LocalRateLimit | ProtectionKind::GlobalRateLimit => rate_limit_rules(spec, field),
        ProtectionKind::Wasm => extensions(spec, kind, ["name", "rootID"]),
        ProtectionKind::ExtProc => extensions(spec, kind, ["backendRef", "backendRefs"]),
        ProtectionKind::Lua => extensions(spec, kind, ["inline", "valueRef"]),
        ProtectionKind::DynamicModule => extensions(spec, kind, ["name", "filterName"]),
        ProtectionKind::ApiKeyAuth
        | ProtectionKind::BasicAuth
        | ProtectionKind::Oidc
        | ProtectionKind::ForwardAuth
        | ProtectionKind::ExternalAuthFilter
        | ProtectionKind::ConnectionLimit
        | ProtectionKind::BackendTls => Vec::new(),
    };
    checks.extend(parts);
}

/// The checks of client certificates that a listener with `tls` makes.
pub(super) fn of_listener(tls: &TlsConfig) -> Vec<SecurityCheck> {
    let Some(strength) = client_validation(Some(tls)).filter(|strength| strength.can_refuse()) else {
        return Vec::new();
    };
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
    let mut checks = vec![SecurityCheck::whole(CLIENT_VALIDATION)];
    checks.extend(certificate_checks(strength, &restrictions));
    checks
}

/// Whether `spec` has an `authorization` that denies nothing.
pub(super) fn authorizes_everyone(spec: &Value) -> bool {
    ProtectionKind::Authorization.in_spec(spec) == Some(ProtectionStrength::Inert)
}

/// Whether `spec` has a protection that may decide which clients have access.
pub(super) fn restricts_access(spec: &Value) -> bool {
    let mut kinds = ProtectionKind::ALL
        .iter()
        .filter(|kind| kind.role() != ProtectionRole::Origin);
    kinds.any(|kind| kind.in_spec(spec).is_some_and(ProtectionStrength::can_refuse))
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

/// Each `Deny` rule, and each kind of condition that all allowed requests have to meet.
fn authorization_checks(spec: &Value) -> Vec<SecurityCheck> {
    let mut checks = Vec::new();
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
        return checks;
    }
    for condition in CONDITIONS {
        if allow_rules.iter().all(|rule| is_set(rule, condition)) {
            let name = format!("authorization by `{condition}`");
            let remedy = format!("add that policy's `{condition}` to each `Allow` rule, with `defaultAction: Deny`");
            checks.push(SecurityCheck::mode(AUTHORIZATION, &name, &remedy));
        }
    }
    checks
}

fn rate_limit_rules(spec: &Value, field: &'static str) -> Vec<SecurityCheck> {
    let path = format!("{field}.rules");
    let mut checks = Vec::new();
    for (index, rule) in items_at(spec, &path).iter().enumerate() {
        let clients = json!(items_at(rule, "clientSelectors"));
        checks.push(SecurityCheck::item(field, &path, index, clients));
    }
    checks
}

/// Each extension of `kind`, which its `identifying` fields tell from the others.
fn extensions(spec: &Value, kind: ProtectionKind, identifying: [&str; 2]) -> Vec<SecurityCheck> {
    let field = kind.field();
    let mut checks = Vec::new();
    for (index, extension) in items_at(spec, field).iter().enumerate() {
        // A Wasm module needs no name.
        let is_anonymous = kind == ProtectionKind::Wasm && !is_set(extension, "name");
        let fields: &[&str] = if is_anonymous { &["code"] } else { &identifying };
        checks.push(SecurityCheck::item(field, field, index, identity(extension, fields)));
    }
    checks
}

/// The parts of a client validation. `restrictions` are the fields that reject some certificates of the CA.
fn certificate_checks(strength: ProtectionStrength, restrictions: &[&'static str]) -> Vec<SecurityCheck> {
    let remedy = "set `tls.clientValidation.mode: RequireAndVerify`";
    let mut checks = Vec::new();
    if strength.is_required() {
        let name = "requirement of a client certificate";
        checks.push(SecurityCheck::mode(CLIENT_VALIDATION, name, remedy));
    }
    // The lenient mode trusts any certificate.
    if strength != ProtectionStrength::Lenient {
        let name = "verification of client certificates";
        checks.push(SecurityCheck::mode(CLIENT_VALIDATION, name, remedy));
        checks.extend(restrictions.iter().copied().map(SecurityCheck::whole));
    }
    checks
}
