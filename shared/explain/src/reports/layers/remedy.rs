//! Fixes for a field's fault: the diagnostic's own remedy, one inferred from the object, or else advice to correct the
//! named field.

use gateway_api::diagnostic::{Diagnostic, Origin, Remedy};
use gateway_api::http_route_filter::HttpRouteFilterResource;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use serde_json::{Value, json};

use crate::reports::facts::{ExplainContext, reference_at, value_at};
use crate::reports::findings::NOT_ASKED;
use crate::reports::fix::{self, Fix, candidates};
use crate::reports::report::ReportedObject;

/// The fixes for `fault` of `subject`; never empty.
pub(in crate::reports) fn fixes(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    fault: &Diagnostic,
) -> Vec<Fix> {
    let Diagnostic {
        path,
        reason,
        message: _,
        origin,
        remedy,
    } = fault;
    let elsewhere = origin
        .as_deref()
        .map(|Origin { kind, key, path }| (context.subject(kind, key), path));
    let (subject, path) = elsewhere.unwrap_or_else(|| (subject.clone(), path));
    let key = subject.object_key();
    let object = context.outcome.resources.get(&subject.kind, &key);
    let manifest = object.and_then(|object| object.manifest().ok()).unwrap_or(Value::Null);
    let place = FaultSite {
        context,
        subject,
        manifest,
        path: path.to_string(),
    };
    let providers = place.provider_fixes();
    let fixes = match remedy.as_deref() {
        _ if !providers.is_empty() => providers,
        // With merged policies, the field may be in another policy.
        Some(Remedy::Instead(value)) if value_at(&place.manifest, &place.path).is_some() => {
            vec![Fix::set(&place.subject, &place.path, value.clone())]
        }
        Some(Remedy::Grant) => place.grant_fix().into_iter().collect(),
        Some(Remedy::SwitchOn(field)) => {
            vec![format!("set `{field}: true` in the EnvoyGateway configuration").into()]
        }
        Some(Remedy::Ask) => vec![NOT_ASKED.fix.into()],
        Some(Remedy::Instead(_)) | None => place.inferred_fixes(reason),
    };
    if fixes.is_empty() {
        vec![place.generic_advice().into()]
    } else {
        fixes
    }
}

/// Fixes that point the reference at `path` of `subject` at an object with a name like that of the missing `key`.
pub(in crate::reports) fn similar_objects(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    path: &str,
    (kind, key): (&str, &ObjectKey),
) -> Vec<Fix> {
    let names = context.names_in(kind, &key.namespace);
    candidates::for_misspelled(&key.name, names.iter().map(String::as_str), |name| {
        Fix::set(subject, &format!("{path}.name"), name).did_you_mean(&format!("{kind} {name}"))
    })
}

/// A fix that creates the missing ReferenceGrant in `namespace`.
pub(super) fn create_grant(namespace: &str, from: (&str, &str, &str), to: (&str, &str, &str)) -> Fix {
    let (from_group, from_kind, from_namespace) = from;
    let (to_group, to_kind, to_name) = to;
    // The name is built from what is granted, so that it can't collide with another grant.
    let name = format!("{from_kind}-{from_namespace}-{to_kind}-{to_name}").to_lowercase();
    Fix::create(json!({
        "apiVersion": "gateway.networking.k8s.io/v1",
        "kind": "ReferenceGrant",
        "metadata": {"name": name, "namespace": namespace},
        "spec": {
            "from": [{"group": from_group, "kind": from_kind, "namespace": from_namespace}],
            "to": [{"group": to_group, "kind": to_kind, "name": to_name}],
        },
    }))
}

/// Where a fault is.
struct FaultSite<'a> {
    context: &'a ExplainContext<'a>,
    subject: ReportedObject,
    manifest: Value,
    path: String,
}

/// What a field refers to.
struct FieldReference<'m> {
    path: &'m str,
    group: &'m str,
    kind: &'m str,
    key: ObjectKey,
}

impl FaultSite<'_> {
    fn generic_advice(&self) -> String {
        match self.path.as_str() {
            "" => format!("correct {}", self.subject),
            path => format!("correct `{path}` of {}", self.subject),
        }
    }

    fn reference(&self) -> Option<FieldReference<'_>> {
        let (path, reference) = reference_at(&self.manifest, &self.path)?;
        let text = |field: &str| {
            reference
                .get(field)
                .and_then(Value::as_str)
                .filter(|text| !text.is_empty())
        };
        let usual = match path {
            path if path.contains("backendRef") => "Service",
            path if path.contains("localJWKS") => "ConfigMap",
            _ => "Secret",
        };
        let key = ObjectKey::new(text("namespace").unwrap_or(&self.subject.namespace), text("name")?);
        Some(FieldReference {
            path,
            group: text("group").unwrap_or_default(),
            kind: text("kind").unwrap_or(usual),
            key,
        })
    }

    /// The ReferenceGrant that permits the reference.
    fn grant_fix(&self) -> Option<Fix> {
        let FieldReference {
            path: _,
            group,
            kind,
            key,
        } = self.reference()?;
        let from = self
            .manifest
            .get("apiVersion")
            .and_then(Value::as_str)
            .unwrap_or_default();
        let from = from.split_once('/').map_or("", |(group, _)| group);
        let from = (from, self.subject.kind.as_str(), self.subject.namespace.as_str());
        Some(create_grant(&key.namespace, from, (group, kind, &key.name)))
    }

    fn inferred_fixes(&self, reason: &str) -> Vec<Fix> {
        if let Some(fix) = self.without_mirrors(reason).or_else(|| self.rewritten_host()) {
            return vec![fix];
        }
        let filters = self.similar_http_route_filters();
        if filters.is_empty() {
            self.missing_object_fixes()
        } else {
            filters
        }
    }

    /// Fixes for an authorization rule that names a JWT provider which its policy doesn't have.
    fn provider_fixes(&self) -> Vec<Fix> {
        let wanted = value_at(&self.manifest, &self.path).filter(|_| self.path.ends_with(".principal.jwt.provider"));
        let Some(wanted) = wanted.and_then(Value::as_str) else {
            return Vec::new();
        };
        let providers = value_at(&self.manifest, "spec.jwt.providers").and_then(Value::as_array);
        let names = providers
            .into_iter()
            .flatten()
            .filter_map(|provider| provider.get("name")?.as_str());
        candidates::for_misspelled(wanted, names, |name| Fix::set(&self.subject, &self.path, name))
    }

    /// A fix that removes mirror filters, since a request that is answered directly can't be mirrored.
    fn without_mirrors(&self, reason: &str) -> Option<Fix> {
        let filters = value_at(&self.manifest, &self.path)
            .filter(|_| reason == "IncompatibleFilters")?
            .as_array()?;
        let mirrors = filters
            .iter()
            .enumerate()
            .filter(|(_, filter)| filter.get("type").and_then(Value::as_str) == Some("RequestMirror"));
        // Remove from the end, since each removal shifts the later indexes.
        let changes: Vec<_> = mirrors
            .rev()
            .map(|(index, _)| fix::remove(&format!("{}[{index}]", self.path)))
            .collect();
        (!changes.is_empty()).then(|| Fix::patch(&self.subject, changes).with("or move the mirror to a separate rule"))
    }

    /// A fix that replaces a Host header modifier with a URLRewrite filter, the only way to change that header.
    fn rewritten_host(&self) -> Option<Fix> {
        let (filter, _) = self
            .path
            .split_once(".requestHeaderModifier.")
            .filter(|_| self.subject.kind == "HTTPRoute")?;
        let header = value_at(&self.manifest, self.path.strip_suffix(".name")?)?;
        let text = |field: &str| header.get(field).and_then(Value::as_str);
        let host = text("value").filter(|_| text("name").is_some_and(|name| name.eq_ignore_ascii_case("host")))?;
        let modifier = value_at(&self.manifest, &format!("{filter}.requestHeaderModifier"))?.as_object()?;
        let is_all = modifier
            .values()
            .filter_map(Value::as_array)
            .map(Vec::len)
            .sum::<usize>()
            == 1;
        let rewrite = json!({"type": "URLRewrite", "urlRewrite": {"hostname": host}});
        is_all.then(|| Fix::set(&self.subject, filter, rewrite))
    }

    /// Fixes for an extensionRef with another implementation's kind, if HTTPRouteFilters have a similar name.
    fn similar_http_route_filters(&self) -> Vec<Fix> {
        let reference = self.reference().filter(|_| self.path.ends_with(".extensionRef.kind"));
        let Some(FieldReference {
            path,
            group: _,
            kind: _,
            key,
        }) = reference
        else {
            return Vec::new();
        };
        let group = HttpRouteFilterResource::GROUP;
        let kind = HttpRouteFilterResource::KIND;
        let names = self.context.names_in(kind, &key.namespace);
        candidates::for_misspelled(&key.name, names.iter().map(String::as_str), |name| {
            let reference = json!({"group": group, "kind": kind, "name": name});
            Fix::set(&self.subject, path, reference).did_you_mean(&format!("{kind} {name}"))
        })
    }

    /// Fixes for a reference to a missing object.
    fn missing_object_fixes(&self) -> Vec<Fix> {
        let Some(FieldReference {
            path,
            group: _,
            kind,
            key,
        }) = self.reference()
        else {
            return Vec::new();
        };
        if self.context.outcome.resources.get(kind, &key).is_some() {
            return Vec::new();
        }
        let near = similar_objects(self.context, &self.subject, path, (kind, &key));
        near.into_iter()
            .chain([format!("create {kind} {key}, or refer to one that exists").into()])
            .collect()
    }
}
