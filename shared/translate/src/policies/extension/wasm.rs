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
    let (code, path) = match (code, wasm_name) {
        (Some(code), _) => (
            Some(remote_code(input, owner, &name, code).map_err(|fault| fault.within("code"))?),
            None,
        ),
        (None, Some(module)) => (None, Some(local(input, module).map_err(|fault| fault.within("name"))?)),
        (None, None) => {
            return Err(
                invalid("is required, unless name selects a module in wasmModules of the EnvoyProxy").within("code"),
            );
        }
    };
    let host_keys = env.as_ref().map(|env| env.host_keys.clone()).unwrap_or_default();
    let is_shared = *vm_sharing_scope == Some(WasmVmSharingScope::Namespace);
    Ok(Wasm {
        root_id: root_id.clone(),
        wasm_name: wasm_name.clone().unwrap_or_else(|| name.clone()),
        config: config.clone(),
        fail_open: *fail_open == Some(true),
        http_wasm_code: code,
        shared_vm_id: is_shared.then(|| shared_vm_id(owner, path.as_deref(), &host_keys)),
        path,
        host_keys,
        name,
    })
}

/// The path of the module `name` of the EnvoyProxy.
fn local(input: &PolicyInput<'_, '_, '_>, name: &str) -> Result<String, Diagnostic> {
    let modules = input
        .source
        .context
        .envoy_proxy
        .map(|proxy| proxy.spec.wasm_modules.as_slice())
        .unwrap_or_default();
    match modules
        .iter()
        .find(|module| module.name == name)
        .map(|module| &module.source)
    {
        Some(WasmModuleSource {
            r#type: _,
            local: Some(LocalWasmModuleSource { path }),
        }) if path.starts_with('/') => Ok(path.clone()),
        Some(_) => Err(invalid(format!(
            "wasmModules of the EnvoyProxy has no absolute path for module {name:?}"
        ))),
        None => Err(invalid(format!(
            "wasmModules of the EnvoyProxy has no module {name:?}: add it there, or set code"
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
    let (field, source) = match (r#type, http, image) {
        (WasmCodeSourceType::Http, Some(HttpWasmCodeSource { url, sha256, tls }), _) => {
            let ca_pem = trusted_cas(input, owner, tls.as_ref()).map_err(|fault| fault.within("http"))?;
            (
                "http",
                CodeSource {
                    url: url.clone(),
                    sha256,
                    ca_pem,
                    login: None,
                },
            )
        }
        (
            WasmCodeSourceType::Image,
            _,
            Some(ImageWasmCodeSource {
                url,
                sha256,
                pull_secret_ref,
                tls,
            }),
        ) => {
            let ca_pem = trusted_cas(input, owner, tls.as_ref()).map_err(|fault| fault.within("image"))?;
            let login = pull_secret_ref
                .as_ref()
                .map(|reference| pull_credentials(input, owner, reference))
                .transpose();
            let login = login.map_err(|fault| fault.within("pullSecretRef").within("image"))?;
            (
                "image",
                CodeSource {
                    url: image_url(url),
                    sha256,
                    ca_pem,
                    login,
                },
            )
        }
        (WasmCodeSourceType::Http, None, _) => return Err(invalid("is required for type HTTP").within("http")),
        (WasmCodeSourceType::Image, _, None) => return Err(invalid("is required for type Image").within("image")),
    };
    let CodeSource {
        url,
        sha256,
        ca_pem,
        login,
    } = source;
    let is_latest = url.starts_with(OCI_SCHEME) && url.ends_with(":latest");
    let is_refetched = match pull_policy {
        Some(policy) => *policy == ImagePullPolicy::Always,
        None => is_latest,
    };
    let request = ModuleSource {
        extension: extension.into(),
        url: url.as_str().into(),
        sha256: sha256.as_ref().map(|digits| digits.to_ascii_lowercase().into()),
        authorities: ca_pem,
        login,
        revision: (is_refetched && sha256.is_none()).then(|| revision(owner).into()),
    };
    let fault = |message: String| invalid(message).within(field);
    match input.view.wasm_module(request) {
        None => Err(fault(format!("the Wasm module {url} has not been downloaded yet")).with_remedy(Remedy::Ask)),
        Some(Err(error)) => Err(fault(format!("the Wasm module {url} can't be downloaded: {error}"))),
        Some(Ok(module)) => {
            let WasmModule {
                url: elsewhere,
                sha256: of_module,
                image_sha256,
                is_checked,
            } = &**module;
            let found = image_sha256.as_ref().unwrap_or(of_module);
            // An already verified module may be the previous one, which stays in use until the new one is fetched.
            if !is_checked
                && sha256
                    .as_ref()
                    .is_some_and(|wanted| !wanted.eq_ignore_ascii_case(found))
            {
                return Err(invalid(format!(
                    "does not match the downloaded module, which has the checksum {found}"
                ))
                .within("sha256")
                .within(field));
            }
            Ok(HttpWasmCode {
                serving_url: elsewhere
                    .clone()
                    .unwrap_or_else(|| agent_module_url(input.view.config(), of_module)),
                sha256: of_module.clone(),
                original_downloading_url: url,
            })
        }
    }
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
    sha256: &'s Option<String>,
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
