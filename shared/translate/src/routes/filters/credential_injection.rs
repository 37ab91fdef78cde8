//! `credentialInjection` of an HTTPRouteFilter: a credential from a Secret, added to requests.

use gateway_api::diagnostic::FieldPath;
use gateway_api::gateway_api::control_headers;
use gateway_api::gateway_api::references::SecretObjectReference;
use gateway_api::http_route_filter::{HttpCredentialInjectionFilter, HttpRouteFilterResource};
use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_api::kubernetes::secret::Secret;
use gateway_ir::route::credential_injection::CredentialInjection;
use gateway_ir::serialization::bytes::PrivateBytes;

use crate::decision::RouteFault;
use crate::reference_grants::{ReferenceFrom, ReferenceTo, permitted};
use crate::routes::filters::Filters;
use crate::routes::reason;
use crate::routes::scope::RouteScope;

/// The key of a Secret that holds a credential.
const CREDENTIAL_KEY: &str = "credential";

/// Sets the credential.
///
/// # Errors
/// The Secret isn't there, holds no credential, or may not be referred to. Paths begin at the HTTPRouteFilter's `spec`.
pub fn apply(
    scope: &RouteScope<'_, '_>,
    filter: &ObjectKey,
    injection: &HttpCredentialInjectionFilter,
    filters: &mut Filters,
) -> Result<(), RouteFault> {
    let HttpCredentialInjectionFilter {
        header,
        overwrite,
        credential: _,
    } = injection;
    if let Some(message) = header.as_deref().and_then(name_fault) {
        let path = FieldPath::field("header").within("credentialInjection");
        return Err(filters.fail_closed(RouteFault::accepted(path, reason::UNSUPPORTED_VALUE, message)));
    }

    let credential = match read_credential(scope, filter, &injection.credential.value_ref) {
        Ok(credential) => credential,
        Err(fault) => {
            let fault = fault
                .within("valueRef")
                .within("credential")
                .within("credentialInjection");
            return Err(filters.fail_closed(fault));
        }
    };
    filters.credential_injection = Some(CredentialInjection {
        name: format!("httproutefilter/{filter}"),
        header: header.clone(),
        overwrite: *overwrite,
        credential,
    });
    Ok(())
}

/// Why the header `name` can't carry a credential, if so.
fn name_fault(name: &str) -> Option<String> {
    if name.contains(['\0', '\n', '\r']) {
        return Some(format!(
            "{name:?} is not a header name: remove the line break or NUL character"
        ));
    }
    control_headers::write_fault(name)
}

/// The credential in the Secret that the HTTPRouteFilter `filter` refers to. Fault paths are relative to the reference.
fn read_credential(
    scope: &RouteScope<'_, '_>,
    filter: &ObjectKey,
    reference: &SecretObjectReference,
) -> Result<PrivateBytes, RouteFault> {
    let key = secret_key(scope, filter, reference)?;
    let Some(secret) = scope.view.secret(&key) else {
        return Err(fault_at("name", format!("there is no Secret {key}")));
    };
    let fault_in_secret = |message: String| {
        let path = FieldPath::field(CREDENTIAL_KEY).within("data");
        fault_at("name", message).with_origin(Secret::KIND, &key, path)
    };

    // A Secret made from a file or with `echo` ends with a line break, which a header can't hold.
    let credential = secret.value(CREDENTIAL_KEY).unwrap_or_default().trim_ascii();
    if credential.is_empty() {
        return Err(fault_in_secret(format!(
            "Secret {key} has no credential: put it under the key {CREDENTIAL_KEY}"
        )));
    }
    if credential.iter().any(|byte| byte.is_ascii_control() && *byte != b'\t') {
        return Err(fault_in_secret(format!(
            "the credential in Secret {key} contains a line break or another control character, which a header can't \
             hold: store it as one line"
        )));
    }
    Ok(PrivateBytes::from(credential.to_vec()))
}

/// Checks that `reference` names a Secret that the HTTPRouteFilter `filter` may refer to, and returns its key.
fn secret_key(
    scope: &RouteScope<'_, '_>,
    filter: &ObjectKey,
    reference: &SecretObjectReference,
) -> Result<ObjectKey, RouteFault> {
    if reference.group.as_deref().is_some_and(|group| !group.is_empty()) {
        return Err(fault_at(
            "group",
            "the credential must be in a Secret of the core group: remove the group",
        ));
    }
    if let Some(kind) = &reference.kind
        && kind != Secret::KIND
    {
        return Err(fault_at(
            "kind",
            format!("the credential must be in a Secret, not in a {kind}"),
        ));
    }

    let namespace: &str = match reference.namespace.as_deref() {
        None | Some("") => &filter.namespace,
        Some(namespace) => namespace,
    };
    let from = ReferenceFrom {
        group: HttpRouteFilterResource::GROUP,
        kind: HttpRouteFilterResource::KIND,
        namespace: &filter.namespace,
    };
    let to = ReferenceTo {
        group: "",
        kind: Secret::KIND,
        namespace,
        name: &reference.name,
    };
    if !permitted(scope.view, from, to) {
        let message = format!(
            "no ReferenceGrant in namespace {namespace} allows HTTPRouteFilters in {} to refer to Secret {}",
            filter.namespace, reference.name
        );
        return Err(fault_at("namespace", message));
    }
    Ok(ObjectKey::new(namespace, &reference.name))
}

fn fault_at(field: &str, message: impl Into<String>) -> RouteFault {
    RouteFault::unsupported(FieldPath::field(field), message)
}
