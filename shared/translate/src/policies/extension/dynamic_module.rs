//! Dynamic module filters: shared libraries that the EnvoyProxy must allow.

use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_proxy::EnvoyProxy;
use gateway_api::envoy_proxy::dynamic_module::{
    DynamicModule as Spec, DynamicModuleEntry, DynamicModuleSource, DynamicModuleSourceType, LocalDynamicModuleSource,
};
use gateway_ir::extensions::dynamic_module::{DynamicModule, RemoteDynamicModuleSource};

use super::{PolicyInput, invalid, name};
use crate::policies::security::external_service::protocol;

/// Translates one `dynamicModule` entry.
pub(super) fn dynamic_module(
    input: &PolicyInput<'_, '_, '_>,
    index: usize,
    spec: &Spec,
) -> Result<DynamicModule, Diagnostic> {
    let Spec {
        name: module,
        filter_name,
        config,
        terminal_filter,
    } = spec;
    let DynamicModuleEntry {
        name: _,
        source,
        do_not_close,
        load_globally,
    } = allowed_module(input.source.context.envoy_proxy, module)?;
    let (path, remote) = location(module, source)?;

    Ok(DynamicModule {
        name: name(input.source.owner("dynamicModule"), "dynamic-module", index),
        path,
        remote,
        filter_name: filter_name.clone().unwrap_or_default(),
        config: config.clone(),
        do_not_close: *do_not_close == Some(true),
        load_globally: *load_globally == Some(true),
        terminal_filter: *terminal_filter == Some(true),
    })
}

/// The EnvoyProxy's entry for `module`.
fn allowed_module<'p>(proxy: Option<&'p EnvoyProxy>, module: &str) -> Result<&'p DynamicModuleEntry, Diagnostic> {
    let entry = proxy.and_then(|proxy| proxy.spec.dynamic_modules.iter().find(|entry| entry.name == module));
    entry.ok_or_else(|| entry_fault("has no module", module))
}

/// Where proxies load a module from: the path of a local one, or an empty path and the source of a remote one.
fn location(
    module: &str,
    source: &DynamicModuleSource,
) -> Result<(String, Option<RemoteDynamicModuleSource>), Diagnostic> {
    let DynamicModuleSource { r#type, local, remote } = source;
    match (r#type, local, remote) {
        (None | Some(DynamicModuleSourceType::Local), Some(LocalDynamicModuleSource { path }), _) => {
            Ok((path.clone(), None))
        }
        (Some(DynamicModuleSourceType::Remote), _, Some(remote)) => {
            if protocol(&remote.url).is_err() || remote.sha256.is_empty() {
                return Err(entry_fault("has no URL or no checksum for module", module));
            }
            let remote = RemoteDynamicModuleSource {
                url: remote.url.clone(),
                sha256: remote.sha256.clone(),
            };
            Ok((String::new(), Some(remote)))
        }
        _ => Err(entry_fault("has no source for module", module)),
    }
}

/// The fault for a module that the EnvoyProxy doesn't provide.
fn entry_fault(problem: &str, module: &str) -> Diagnostic {
    invalid(format!("dynamicModules of the EnvoyProxy {problem} {module:?}")).within("name")
}
