//! A Wasm module. Its code is fetched outside translation and served to proxies alongside the configuration; the module
//! can't run until it has been fetched. A module that the EnvoyProxy lists is a file in the proxy's container.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::config::{Config, MODULE_PORT};
use gateway_api::diagnostic::{Diagnostic, Remedy};
use gateway_api::envoy_extension_policy::wasm::{
    HttpWasmCodeSource, ImagePullPolicy, ImageWasmCodeSource, Wasm as Spec, WasmCodeSource, WasmCodeSourceTlsConfig,
    WasmCodeSourceType, WasmVmSharingScope,
};
use gateway_api::envoy_proxy::wasm::{LocalWasmModuleSource, WasmModuleSource};
use gateway_api::gateway_api::references::SecretObjectReference;
use gateway_api::names::hash;
use gateway_api::raw_object::RawObject;
use gateway_ir::extensions::wasm::{HttpWasmCode, Wasm};
use gateway_resources::externals::WasmModule;
use gateway_resources::fetch_requests::{ModuleSource, OCI_SCHEME, RegistryCredentials, image_url};
use xxhash_rust::xxh3::xxh3_64;

use super::{PolicyInput, invalid, name, reference_from};
use crate::secrets::policy_refs::{self, CA_KEY};

/// The module.
pub(super) fn wasm(input: &PolicyInput<'_, '_, '_>, index: usize, spec: &Spec) -> Result<Wasm, Diagnostic> {
    let Spec {
        name: wasm_name,
        root_id,
        code,
        config,
        fail_open,
        env,
        vm_sharing_scope,
    } = spec;
    let owner = input.source.owner("wasm");
    let name = name(owner, "wasm", index);
    let mut http_wasm_code = None;
    let mut path = None;
    if let Some(code) = code {
        http_wasm_code = Some(remote_code(input, owner, &name, code).map_err(|fault| fault.within("code"))?);
    } else if let Some(module) = wasm_name {
        path = Some(local_path(input, module).map_err(|fault| fault.within("name"))?);
    } else {
        let message = "is required, unless name selects a module in wasmModules of the EnvoyProxy";
        return Err(invalid(message).within("code"));
    }

    let host_keys = env.as_ref().map(|env| env.host_keys.clone()).unwrap_or_default();
    let is_shared = *vm_sharing_scope == Some(WasmVmSharingScope::Namespace);
    Ok(Wasm {
        root_id: root_id.clone(),
        wasm_name: wasm_name.clone().unwrap_or_else(|| name.clone()),
        config: config.clone(),
        fail_open: *fail_open == Some(true),
        http_wasm_code,
        shared_vm_id: is_shared.then(|| shared_vm_id(owner, path.as_deref(), &host_keys)),
        path,
        host_keys,
        name,
    })
}

/// The path of the module `name` of the EnvoyProxy.
fn local_path(input: &PolicyInput<'_, '_, '_>, name: &str) -> Result<String, Diagnostic> {
    let proxy = input.source.context.envoy_proxy;
    let module = proxy.and_then(|proxy| proxy.spec.wasm_modules.iter().find(|module| module.name == name));
    let Some(module) = module else {
        let message = format!("wasmModules of the EnvoyProxy has no module {name:?}: add it there, or set code");
        return Err(invalid(message));
    };

    let WasmModuleSource { r#type: _, local } = &module.source;
    match local {
        Some(LocalWasmModuleSource { path }) if path.starts_with('/') => Ok(path.clone()),
        _ => Err(invalid(format!(
            "wasmModules of the EnvoyProxy has no absolute path for module {name:?}"
        ))),
    }
}

/// The VM ID of the namespace's modules with this file and environment. xDS adds the checksum of fetched code.
fn shared_vm_id(owner: &RawObject, path: Option<&str>, host_keys: &[String]) -> String {
    let settings = serde_json::json!([path, host_keys.iter().collect::<BTreeSet<_>>()]).to_string();
    format!(
        "envoyextensionpolicy/{}/shared-{}",
        owner.id.key.namespace,
        hash(settings.as_bytes(), 8)
    )
}

/// Where proxies get the code.
fn remote_code(
    input: &PolicyInput<'_, '_, '_>,
    owner: &RawObject,
    extension: &str,
    code: &WasmCodeSource,
) -> Result<HttpWasmCode, Diagnostic> {
    let WasmCodeSource {
        r#type,
        http,
        image,
        pull_policy,
    } = code;
    let (field, source) = match r#type {
        WasmCodeSourceType::Http => ("http", http_source(input, owner, http.as_ref())),
        WasmCodeSourceType::Image => ("image", image_source(input, owner, image.as_ref())),
    };
    let source = source.map_err(|fault| fault.within(field))?;

    let is_refetched = match pull_policy {
        Some(policy) => *policy == ImagePullPolicy::Always,
        None => source.url.starts_with(OCI_SCHEME) && source.url.ends_with(":latest"),
    };
    // Code with a checksum can't change.
    let may_change = is_refetched && source.sha256.is_none();
    let request = ModuleSource {
        extension: extension.into(),
        url: source.url.as_str().into(),
        sha256: source.sha256.map(|digits| digits.to_ascii_lowercase().into()),
        authorities: source.ca_pem,
        login: source.login,
        revision: may_change.then(|| revision(owner).into()),
    };
    let module = downloaded_module(input, request, &source.url).map_err(|fault| fault.within(field))?;
    served_code(input.view.config(), module, source.url, source.sha256).map_err(|fault| fault.within(field))
}

/// Reads `code.http`.
fn http_source<'s>(
    input: &PolicyInput<'_, '_, '_>,
    owner: &RawObject,
    spec: Option<&'s HttpWasmCodeSource>,
) -> Result<CodeSource<'s>, Diagnostic> {
    let Some(HttpWasmCodeSource { url, sha256, tls }) = spec else {
        return Err(invalid("is required for type HTTP"));
    };
    Ok(CodeSource {
        url: url.clone(),
        sha256: sha256.as_deref(),
        ca_pem: trusted_cas(input, owner, tls.as_ref())?,
        login: None,
    })
}

/// Reads `code.image`.
fn image_source<'s>(
    input: &PolicyInput<'_, '_, '_>,
    owner: &RawObject,
    spec: Option<&'s ImageWasmCodeSource>,
) -> Result<CodeSource<'s>, Diagnostic> {
    let Some(spec) = spec else {
        return Err(invalid("is required for type Image"));
    };
    let ImageWasmCodeSource {
        url,
        sha256,
        pull_secret_ref,
        tls,
    } = spec;
    let ca_pem = trusted_cas(input, owner, tls.as_ref())?;
    let login = match pull_secret_ref {
        Some(reference) => {
            Some(pull_credentials(input, owner, reference).map_err(|fault| fault.within("pullSecretRef"))?)
        }
        None => None,
    };
    Ok(CodeSource {
        url: image_url(url),
        sha256: sha256.as_deref(),
        ca_pem,
        login,
    })
}

/// The result of the download that `request` asks for. Messages call the module `url`.
fn downloaded_module<'v>(
    input: &PolicyInput<'_, 'v, '_>,
    request: ModuleSource,
    url: &str,
) -> Result<&'v WasmModule, Diagnostic> {
    match input.view.wasm_module(request) {
        Some(Ok(module)) => Ok(module),
        Some(Err(error)) => Err(invalid(format!("the Wasm module {url} can't be downloaded: {error}"))),
        None => Err(invalid(format!("the Wasm module {url} has not been downloaded yet")).with_remedy(Remedy::Ask)),
    }
}

/// Where proxies get a downloaded module, if it has the checksum that the policy expects.
fn served_code(
    config: &Config,
    module: &WasmModule,
    original_url: String,
    expected_sha256: Option<&str>,
) -> Result<HttpWasmCode, Diagnostic> {
    let WasmModule {
        url,
        sha256,
        image_sha256,
        is_checked,
    } = module;

    // An already verified module may be the previous one, which stays in use until the new one is fetched.
    let actual = image_sha256.as_ref().unwrap_or(sha256);
    if !is_checked && expected_sha256.is_some_and(|expected| !expected.eq_ignore_ascii_case(actual)) {
        let message = format!("does not match the downloaded module, which has the checksum {actual}");
        return Err(invalid(message).within("sha256"));
    }

    Ok(HttpWasmCode {
        serving_url: url.clone().unwrap_or_else(|| agent_module_url(config, sha256)),
        sha256: sha256.clone(),
        original_downloading_url: original_url,
    })
}

/// The URL at which the agent serves the module with this checksum. In host mode, proxies are configured to reach that
/// name.
fn agent_module_url(config: &Config, sha256: &str) -> String {
    let Config {
        controller_namespace,
        dns_domain,
        module_server,
        running_on_host,
        ..
    } = config;
    let scheme = if *running_on_host || module_server.is_some() {
        "http"
    } else {
        "https"
    };
    format!("{scheme}://envoy-gateway.{controller_namespace}.svc.{dns_domain}:{MODULE_PORT}/{sha256}.wasm")
}

/// The code's source, as the policy specifies it.
struct CodeSource<'s> {
    url: String,
    sha256: Option<&'s str>,
    ca_pem: Arc<str>,
    login: Option<RegistryCredentials>,
}

/// A hash that changes with each change to the policy, including its annotations: users annotate it to force a refetch.
/// `resourceVersion` won't do, since it changes with the status.
fn revision(owner: &RawObject) -> String {
    let annotations = owner
        .metadata
        .annotations
        .iter()
        .map(|(name, value)| format!("{name}={value}\n"));
    let text: String = annotations
        .chain([owner.id.key.to_string(), owner.spec.to_string()])
        .collect();
    format!("{:016x}", xxh3_64(text.as_bytes()))
}

/// The CAs trusted in addition to the system's.
fn trusted_cas(
    input: &PolicyInput<'_, '_, '_>,
    owner: &RawObject,
    tls: Option<&WasmCodeSourceTlsConfig>,
) -> Result<Arc<str>, Diagnostic> {
    let Some(WasmCodeSourceTlsConfig { ca_certificate_ref }) = tls else {
        return Ok("".into());
    };
    let within = |fault: Diagnostic| fault.within("caCertificateRef").within("tls");
    let bundle =
        policy_refs::trust_value(input.view, reference_from(owner), ca_certificate_ref, CA_KEY).map_err(within)?;
    let mut usable = Vec::new();
    policy_refs::add_ca_certificates(input.view, &bundle, &mut usable).map_err(|error| within(invalid(error)))?;
    Ok(policy_refs::encode(&usable).into())
}

/// The credentials for an image's registry.
fn pull_credentials(
    input: &PolicyInput<'_, '_, '_>,
    owner: &RawObject,
    reference: &SecretObjectReference,
) -> Result<RegistryCredentials, Diagnostic> {
    policy_refs::entry(input.view, reference_from(owner), reference, ".dockerconfigjson")
        .map(|content| RegistryCredentials(content.into()))
}
