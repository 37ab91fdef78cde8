//! External authorization: a service that allows or denies each request.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use gateway_api::backend::cluster_settings::{ClusterSettings, EnvoyBackendRef};
use gateway_api::diagnostic::Diagnostic;
use gateway_api::gateway_api::references::{BackendObjectReference, SecretObjectReference};
use gateway_api::raw_object::RawObject;
use gateway_api::security_policy::ext_auth::{
    BodyToExtAuth as BodySpec, ContextExtension, ContextExtensionValueType, ExtAuth as Spec,
    GrpcExtAuthService as GrpcSpec, HttpExtAuthService as HttpSpec, LocalObjectKeyReference,
};
use gateway_ir::destination::AppProtocol;
use gateway_ir::security::ext_auth::{
    BodyToExtAuth, ContextExtention, ExtAuth, GrpcExtAuthService, HttpExtAuthService,
};
use gateway_ir::serialization::bytes::PrivateBytes;

use super::{PolicyInput, external_service, invalid, name};
use crate::policies::cluster_settings;

/// The fields common to HTTP and gRPC authorization services.
struct AuthService<'s> {
    field: &'static str,
    app_protocol: AppProtocol,
    backend_ref: Option<&'s BackendObjectReference>,
    backend_refs: &'s [EnvoyBackendRef],
    settings: Option<&'s ClusterSettings>,
}

/// Translates `extAuth`.
pub(super) fn ext_auth(input: &PolicyInput<'_, '_, '_>, spec: &Spec) -> Result<ExtAuth, Diagnostic> {
    let Spec {
        grpc,
        http,
        headers_to_ext_auth,
        body_to_ext_auth,
        timeout,
        fail_open,
        recompute_route,
        include_route_metadata,
        context_extensions,
        status_on_error,
    } = spec;
    let AuthService {
        field,
        app_protocol,
        backend_ref,
        backend_refs,
        settings,
    } = match (http, grpc) {
        (
            Some(HttpSpec {
                backend_ref,
                backend_refs,
                backend_settings,
                ..
            }),
            None,
        ) => AuthService {
            field: "http",
            app_protocol: AppProtocol::Http,
            backend_ref: backend_ref.as_ref(),
            backend_refs,
            settings: backend_settings.as_ref(),
        },
        (
            None,
            Some(GrpcSpec {
                backend_ref,
                backend_refs,
                backend_settings,
            }),
        ) => AuthService {
            field: "grpc",
            app_protocol: AppProtocol::Grpc,
            backend_ref: backend_ref.as_ref(),
            backend_refs,
            settings: backend_settings.as_ref(),
        },
        _ => return Err(invalid("set grpc or http".to_owned())),
    };
    let single: Vec<EnvoyBackendRef> = backend_ref
        .map(external_service::to_envoy_backend_ref)
        .into_iter()
        .collect();
    let references = if backend_refs.is_empty() { &single } else { backend_refs };
    let owner = input.source.owner_of_any(&[
        "extAuth/http/backendRefs",
        "extAuth/http/backendRef",
        "extAuth/grpc/backendRefs",
        "extAuth/grpc/backendRef",
    ]);
    let within = |fault: Diagnostic| fault.within(field);
    let destination = input
        .service(owner, app_protocol, references, "extauth/0")
        .map_err(within)?;
    let destination = destination
        .ok_or_else(|| within(invalid("at least one backend is required".to_owned()).within("backendRefs")))?;
    cluster_settings::check_service_health_check(settings, Some(&destination)).map_err(within)?;
    let authority = references
        .first()
        .map(|first| authority(input, owner, first))
        .unwrap_or_default();
    let context = context_extensions.iter().enumerate().map(|(index, extension)| {
        context_extension(input, owner, extension).map_err(|fault| fault.within_item("contextExtensions", index))
    });
    Ok(ExtAuth {
        name: filter_name(input),
        grpc: grpc.as_ref().map(|_| GrpcExtAuthService {
            destination: destination.clone(),
            authority: authority.clone(),
        }),
        http: http.as_ref().map(|http| HttpExtAuthService {
            destination,
            authority,
            path: http.path.clone().unwrap_or_default(),
            path_override: http.path_override.clone().unwrap_or_default(),
            headers_to_backend: http.headers_to_backend.clone(),
        }),
        traffic: cluster_settings::backend_settings_features(settings).map_err(within)?,
        headers_to_ext_auth: headers_to_ext_auth.clone(),
        body_to_ext_auth: body_to_ext_auth.as_ref().map(
            |BodySpec {
                 max_request_bytes,
                 pack_as_bytes,
             }| {
                BodyToExtAuth {
                    max_request_bytes: max_request_bytes.unwrap_or(BodySpec::DEFAULT_MAX_REQUEST_BYTES),
                    pack_as_bytes: pack_as_bytes.unwrap_or_default(),
                }
            },
        ),
        timeout: *timeout,
        fail_open: *fail_open,
        recompute_route: *recompute_route,
        include_route_metadata: *include_route_metadata,
        context_extensions: context.collect::<Result<_, _>>()?,
        status_on_error: *status_on_error,
    })
}

/// Routes on a port share a filter by name, but a policy's settings differ with each parent policy it is merged with.
fn filter_name(input: &PolicyInput<'_, '_, '_>) -> String {
    let owner = input.source.owner("extAuth");
    match input.source.parent_policy {
        Some(above) if above.id != owner.id && above.spec.get("extAuth").is_some() => {
            format!("{}/with/{}", name(owner), above.id.key)
        }
        _ => name(owner),
    }
}

/// The `:authority` of requests to the service: the host of the first backend.
fn authority(input: &PolicyInput<'_, '_, '_>, owner: &RawObject, reference: &EnvoyBackendRef) -> String {
    let namespace = reference.namespace.as_deref().unwrap_or(&owner.id.key.namespace);
    let with_port = |host: &str, port: &dyn std::fmt::Display| {
        if host.contains(':') {
            format!("[{host}]:{port}")
        } else {
            format!("{host}:{port}")
        }
    };
    let host = format!("{}.{namespace}", reference.name);
    if reference.kind.as_deref() == Some("Backend") {
        let backend = input.view.backend(&gateway_api::kubernetes::metadata::ObjectKey::new(
            namespace,
            &reference.name,
        ));
        let name = backend.and_then(|backend| backend.spec.endpoints.iter().find_map(|it| it.fqdn.as_ref()));
        return name.map_or(host, |name| with_port(&name.hostname, &name.port));
    }
    reference
        .port
        .map_or_else(|| host.clone(), |port| with_port(&host, &port))
}

/// A context extension, sent with each request to the service that the policy `receiver` names.
fn context_extension(
    input: &PolicyInput<'_, '_, '_>,
    receiver: &RawObject,
    spec: &ContextExtension,
) -> Result<ContextExtention, Diagnostic> {
    let ContextExtension {
        name,
        r#type,
        value,
        value_ref,
    } = spec;
    if *r#type != Some(ContextExtensionValueType::ValueRef) {
        let value = PrivateBytes::from(value.as_deref().unwrap_or_default());
        return Ok(ContextExtention {
            name: name.clone(),
            value,
        });
    }
    let fault = |fault: Diagnostic| fault.within("valueRef");
    let LocalObjectKeyReference {
        group: _,
        kind,
        name: object,
        key,
    } = value_ref
        .as_ref()
        .ok_or_else(|| fault(invalid("is required: refer to a ConfigMap or Secret".to_owned())))?;
    let defines_extension = |policy: &RawObject| {
        let known = policy
            .spec
            .pointer("/extAuth/contextExtensions")
            .and_then(serde_json::Value::as_array);
        known
            .into_iter()
            .flatten()
            .any(|it| it.get("name").is_some_and(|it| it == name))
    };
    let source = input.source;
    let owner = if defines_extension(source.policy) {
        source.policy
    } else {
        source.parent_policy.unwrap_or(source.policy)
    };
    if kind == "Secret" && receiver.id == source.policy.id && owner.id.key.namespace != receiver.id.key.namespace {
        let message = format!(
            "{} reads this value from a Secret in its own namespace, so it is not sent to a service that this policy \
             selects; set the context extension {name:?} in this policy",
            owner.id
        );
        return Err(fault(invalid(message)));
    }
    let reference = SecretObjectReference {
        kind: Some(kind.clone()),
        name: object.clone(),
        ..SecretObjectReference::default()
    };
    let mut value = input.secret(owner, &reference, key).map_err(fault)?;
    if kind == "Secret" {
        // Envoy Gateway base64-decodes the Secret's value a second time, and users' Secrets rely on that.
        value.retain(|byte| !matches!(byte, b'\r' | b'\n'));
        let error = "the value must be base64-encoded, in addition to the base64 encoding of Secret data";
        value = STANDARD.decode(value).map_err(|_| fault(invalid(error.to_owned())))?;
    }
    Ok(ContextExtention {
        name: name.clone(),
        value: PrivateBytes::from(value),
    })
}
