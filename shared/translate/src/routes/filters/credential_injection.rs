//! `credentialInjection` of an HTTPRouteFilter: a credential from a Secret, added to requests.

use gateway_api::diagnostic::FieldPath;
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
    if let Some(name) = header.as_ref().filter(|name| name.contains(['\0', '\n', '\r'])) {
        let message = format!("{name:?} is not a header name: remove the line break or NUL character");
        let path = FieldPath::field("header").within("credentialInjection");
        return Err(filters.fail_closed(RouteFault::accepted(path, reason::UNSUPPORTED_VALUE, message)));
    }
    let credential = credential(scope, filter, injection).map_err(|fault| filters.fail_closed(fault))?;
    filters.credential_injection = Some(CredentialInjection {
        name: format!("httproutefilter/{filter}"),
        header: header.clone(),
        overwrite: *overwrite,
        credential,
    });
    Ok(())
}

fn credential(
    scope: &RouteScope<'_, '_>,
    filter: &ObjectKey,
    injection: &HttpCredentialInjectionFilter,
) -> Result<PrivateBytes, RouteFault> {
    let fault = |field: &str, message: String| {
        let path = FieldPath::field(field)
            .within("valueRef")
            .within("credential")
            .within("credentialInjection");
        RouteFault::accepted(path, reason::UNSUPPORTED_VALUE, message)
    };
    let reference = &injection.credential.value_ref;
    if reference.group.as_deref().is_some_and(|group| !group.is_empty()) {
        return Err(fault(
            "group",
            "the credential must be in a Secret of the core group: remove the group".to_owned(),
        ));
    }
    if let Some(kind) = reference.kind.as_deref().filter(|kind| *kind != Secret::KIND) {
        return Err(fault(
            "kind",
            format!("the credential must be in a Secret, not in a {kind}"),
        ));
    }
    let namespace = reference
        .namespace
        .as_deref()
        .filter(|name| !name.is_empty())
        .unwrap_or(&filter.namespace);
    let key = ObjectKey::new(namespace, &reference.name);
    let from = ReferenceFrom {
        group: HttpRouteFilterResource::GROUP,
        kind: HttpRouteFilterResource::KIND,
        namespace: &filter.namespace,
    };
    if !permitted(
        scope.view,
        from,
        ReferenceTo {
            group: "",
            kind: Secret::KIND,
            namespace,
            name: &reference.name,
        },
    ) {
        let message = format!(
            "no ReferenceGrant in namespace {namespace} allows HTTPRouteFilters in {} to refer to Secret {}",
            filter.namespace, reference.name
        );
        return Err(fault("namespace", message));
    }
    let secret = scope
        .view
        .secret(&key)
        .ok_or_else(|| fault("name", format!("there is no Secret {key}")))?;
    // A Secret made from a file or with `echo` ends with a line break, which a header can't hold.
    match secret.value(CREDENTIAL_KEY).map(<[u8]>::trim_ascii) {
        Some(bytes) if bytes.iter().any(|byte| byte.is_ascii_control() && *byte != b'\t') => {
            let message = format!(
                "the credential in Secret {key} contains a line break or another control character, which a header \
                 can't hold: store it as one line"
            );
            Err(fault("name", message).with_origin(Secret::KIND, &key, FieldPath::root()))
        }
        Some(bytes) if !bytes.is_empty() => Ok(PrivateBytes::from(bytes.to_vec())),
        _ => {
            let message = format!("Secret {key} has no credential: put it under the key {CREDENTIAL_KEY}");
            Err(fault("name", message).with_origin(Secret::KIND, &key, FieldPath::root()))
        }
    }
}
