//! Faults that keep a listener from being served, such as a certificate that is missing or invalid.

use std::collections::BTreeSet;

use gateway_api::diagnostic::{Diagnostic, Origin};
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::kubernetes::secret::TLS_SECRET_TYPE;
use gateway_evidence::certificate::{covers, in_pem};
use gateway_findings::catalogue;
use gateway_findings::fix::{Fix, candidates};
use gateway_findings::report::{Finding, REFERS_TO, ReportedObject};
use gateway_findings::shell::ShellCommand;
use gateway_translate::decision::ParentDecision;
use gateway_translate::fleets::fleet::ListenerContext;
use serde_json::Value;

use super::attachment::{conflict_finding, is_conflict, listener_owner};
use super::remedy::{GrantSide, create_grant};
use crate::facts::{ExplainContext, reference_at};

/// The findings that keep a listener from being served, except conflicts, which layer 1 reports.
pub(crate) fn listener_findings(context: &ExplainContext<'_>, gateway: &ObjectKey, ir_name: &str) -> Vec<Finding> {
    let gateway_context = context.outcome.translation.gateway(gateway);
    let Some(listener) = gateway_context.and_then(|gateway_context| gateway_context.listener(ir_name)) else {
        return Vec::new();
    };

    let mut findings = Vec::new();
    for fault in &listener.faults {
        if !is_conflict(fault.reason) {
            findings.push(fault_finding(context, gateway, listener, fault));
        }
    }
    if findings.is_empty() && !listener.ready {
        findings.push(not_ready_finding(context, gateway, listener));
    }
    findings
}

/// The finding on a listener that isn't ready, and has no fault other than a conflict.
fn not_ready_finding(context: &ExplainContext<'_>, gateway: &ObjectKey, listener: &ListenerContext) -> Finding {
    if let Some((_, finding)) = conflict_finding(context, gateway, listener) {
        return finding;
    }
    let cause = format!("listener {} isn't ready", listener.listener.name);
    let explain_gateway = ShellCommand::explain("Gateway", &gateway.namespace, &gateway.name);
    catalogue::LISTENER_NOT_READY
        .found(listener_owner(context, listener), cause)
        .fix(explain_gateway.to_string())
}

/// The finding on one fault of a listener.
fn fault_finding(
    context: &ExplainContext<'_>,
    gateway: &ObjectKey,
    listener: &ListenerContext,
    fault: &Diagnostic,
) -> Finding {
    let name = &listener.listener.name;
    let owner = listener_owner(context, listener);
    let path = fault.path.to_string();
    let cause = format!("listener {name}: {}", fault.message);

    let Some(secret) = certificate_secret(context, &owner, &path) else {
        let fix = listener_field_fix(&owner, &path);
        return catalogue::LISTENER_NOT_READY
            .found(owner, cause)
            .at(path)
            .fact("reason", fault.reason)
            .fix(fix);
    };

    let finding = if let Some(origin) = &fault.origin {
        let cause = format!("listener {name} of {gateway}: {}", fault.message);
        invalid_certificate_finding(context, origin, cause)
    } else if fault.reason == "RefNotPermitted" {
        let grant = certificate_grant(&owner, &secret);
        catalogue::CERTIFICATE_NOT_PERMITTED
            .found(owner, cause)
            .at(path)
            .fix(grant)
    } else {
        let fixes = missing_certificate_fixes(context, listener, &path, &secret);
        catalogue::NO_SUCH_CERTIFICATE.found(owner, cause).at(path).fixes(fixes)
    };
    finding.fact(REFERS_TO, format!("Secret {secret}"))
}

/// The fix for the field at `path` of a listener. An entry of `allowedRoutes.kinds` is removed as a whole.
fn listener_field_fix(owner: &ReportedObject, path: &str) -> Fix {
    match path.strip_suffix(".kind").or_else(|| path.strip_suffix(".group")) {
        Some(entry) if entry.contains(".allowedRoutes.kinds[") => Fix::remove(owner, entry),
        _ => format!("correct `{path}`").into(),
    }
}

/// The finding on a listener's Secret that exists and can't be used.
fn invalid_certificate_finding(context: &ExplainContext<'_>, origin: &Origin, cause: String) -> Finding {
    let Origin { kind, key, path } = origin;
    let secret = context.subject(kind, key);
    if path.is_root() {
        let fix = format!("replace tls.crt and tls.key of Secret {key} with a matching pair that hasn't expired");
        return catalogue::CERTIFICATE_INVALID.found(secret, cause).fix(fix);
    }

    // The only field with a fault of its own is the Secret's type.
    let path = path.to_string();
    let fix = Fix::set(&secret, &path, TLS_SECRET_TYPE)
        .with("by recreating the Secret if it is in a cluster (its type is immutable)");
    catalogue::CERTIFICATE_INVALID.found(secret, cause).at(path).fix(fix)
}

/// The fix that permits a Gateway or ListenerSet to use a Secret in another namespace.
fn certificate_grant(owner: &ReportedObject, secret: &ObjectKey) -> Fix {
    let from = GrantSide {
        group: "gateway.networking.k8s.io",
        kind: &owner.kind,
    };
    let to = GrantSide {
        group: "",
        kind: "Secret",
    };
    create_grant(from, &owner.namespace, to, secret)
}

/// The fixes for the `missing` Secret at `path`: create it, or use a Secret with a similar name. One whose certificate
/// isn't valid for the listener's hostnames is no candidate, and one that can't be read comes after creating it.
fn missing_certificate_fixes(
    context: &ExplainContext<'_>,
    listener: &ListenerContext,
    path: &str,
    missing: &ObjectKey,
) -> Vec<Fix> {
    let hostnames = hostnames_of(context, listener);
    let is_valid = |name: &str| is_certificate_for(context, &ObjectKey::new(&missing.namespace, name), &hostnames);
    let existing = context.names_in("Secret", &missing.namespace);
    let mut names = candidates::similar_names(&missing.name, existing.iter().map(String::as_str));
    names.retain(|name| is_valid(name) != Some(false));
    let verified = names.iter().take_while(|name| is_valid(name) == Some(true)).count();

    let owner = listener_owner(context, listener);
    let use_secret =
        |name: &str| Fix::set(&owner, &format!("{path}.name"), name).did_you_mean(&format!("Secret {name}"));
    let mut fixes = match names.as_slice() {
        // Its certificate shows that it is meant.
        [only] if verified == 1 && hostnames.iter().any(|hostname| *hostname != "*") => vec![use_secret(only)],
        _ => candidates::for_misspelled(&missing.name, names.iter().copied(), use_secret),
    };

    let create = ShellCommand::new("kubectl create secret tls")
        .argument(&missing.name)
        .namespace(&missing.namespace)
        .words("--cert=FILE --key=FILE");
    fixes.insert(verified.min(fixes.len()), Fix::from(create.to_string()));
    fixes
}

/// Whether the certificate in `secret` is valid for all `hostnames`; `None` if it can't be read.
fn is_certificate_for(context: &ExplainContext<'_>, secret: &ObjectKey, hostnames: &BTreeSet<&str>) -> Option<bool> {
    let secret = context.outcome.resources.secrets().get(secret)?;
    let chain = in_pem(secret.value("tls.crt")?);
    let leaf = chain.first()?;
    let is_covered = |hostname: &&str| leaf.names.iter().any(|name| covers(name, hostname));
    Some(hostnames.iter().all(is_covered))
}

/// The hostnames that the Routes of `listener` serve there, and its own.
fn hostnames_of<'a>(context: &'a ExplainContext<'_>, listener: &'a ListenerContext) -> BTreeSet<&'a str> {
    let mut hostnames = BTreeSet::new();
    if let Some(hostname) = &listener.listener.hostname {
        hostnames.insert(hostname.as_str());
    }
    for route in context.outcome.translation.routes.values() {
        for (decision, names, _) in route.parents.iter().flat_map(ParentDecision::attachments) {
            if decision.ir_name == listener.ir_name {
                hostnames.extend(names.iter().map(String::as_str));
            }
        }
    }
    hostnames
}

/// The Secret that the certificate reference at `path` of a Gateway or ListenerSet names.
fn certificate_secret(context: &ExplainContext<'_>, parent: &ReportedObject, path: &str) -> Option<ObjectKey> {
    if !path.contains("tls") {
        return None;
    }
    let object = context.outcome.resources.get(&parent.kind, &parent.object_key())?;
    let manifest = object.manifest().ok()?;
    let (_, reference) = reference_at(&manifest, path)?;
    let name = reference.get("name")?.as_str()?;
    let namespace = reference.get("namespace").and_then(Value::as_str);
    Some(ObjectKey::new(namespace.unwrap_or(&parent.namespace), name))
}
