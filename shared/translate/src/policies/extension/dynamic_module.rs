//! Dynamic module filters: shared libraries that the EnvoyProxy must allow.

use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_proxy::dynamic_module::{
    DynamicModule as Spec, DynamicModuleEntry, DynamicModuleSource, DynamicModuleSourceType, LocalDynamicModuleSource,
};
use gateway_ir::extensions::dynamic_module::{DynamicModule, RemoteDynamicModuleSource};

use super::{PolicyInput, invalid, name};
use crate::policies::security::external_service::protocol;

/// The filter.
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
    let allowed = input
        .source
        .context
        .envoy_proxy
        .map(|proxy| proxy.spec.dynamic_modules.as_slice())
        .unwrap_or_default();
    let fault =
        |message: &str| invalid(format!("dynamicModules of the EnvoyProxy {message} {module:?}")).within("name");
    let entry = allowed
        .iter()
        .find(|entry| entry.name == *module)
        .ok_or_else(|| fault("has no module"))?;
    let DynamicModuleEntry {
        name: _,
        source,
        do_not_close,
        load_globally,
    } = entry;
    let DynamicModuleSource { r#type, local, remote } = source;
    let (path, remote) = match (r#type, local, remote) {
        (None | Some(DynamicModuleSourceType::Local), Some(LocalDynamicModuleSource { path }), _) => {
            (path.clone(), None)
        }
        (Some(DynamicModuleSourceType::Remote), _, Some(remote)) => {
            if protocol(&remote.url).is_err() || remote.sha256.is_empty() {
                return Err(fault("has no URL or no checksum for module"));
            }
            (
                String::new(),
                Some(RemoteDynamicModuleSource {
                    url: remote.url.clone(),
                    sha256: remote.sha256.clone(),
                }),
            )
        }
        _ => return Err(fault("has no source for module")),
    };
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
