//! WebAssembly modules: one filter for each, off until a route turns it on. Proxies fetch the code from the control
//! plane, or read it from a file.

use gateway_api::duration::Duration;
use gateway_ir::extensions::wasm::{HttpWasmCode, Wasm};
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;

use crate::http_filters::kind::{self, HttpFilterKind};
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::encode::pack;
use crate::message::pb::core::{
    AsyncDataSource, BackoffStrategy, DataSource, HttpUri, RemoteDataSource, RetryPolicy, async_data_source,
    data_source, http_uri,
};
use crate::message::pb::extensions::filters::http::wasm::v3::Wasm as Filter;
use crate::message::pb::extensions::wasm::v3::{EnvironmentVariables, PluginConfig, VmConfig, plugin_config};
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::route::Route;
use crate::message::values::{duration, json_text, uint32};
use crate::problem::BuildError;

/// The cluster of the control plane's Wasm module server.
pub(crate) const CLUSTER: &str = "wasm_cluster";
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);
const FETCH_RETRIES: u32 = 10;
const BASE_BACKOFF: Duration = Duration::from_secs(1);
const MAX_BACKOFF: Duration = Duration::from_secs(30);

pub(crate) const KIND: HttpFilterKind = HttpFilterKind {
    route,
    validate,
    numbered: true,
    effect: "runs a Wasm module, which may modify the request or respond",
    ..HttpFilterKind::new("envoy.filters.http.wasm", chain)
};

fn chain(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let used = chained.routes.iter().flat_map(|route| modules(route));
    let distinct = kind::first_by_name(used, |module| &module.name);
    // Routes whose module has no code are closed.
    Ok(distinct.into_iter().filter_map(|module| filter(module).ok()).collect())
}

fn route(route: &mut Route, source: &HttpRoute, _: &HttpListener) {
    for module in modules(source) {
        kind::enable(route, filter_name(module));
    }
}

/// Checks that every module has a code source.
fn validate(source: &HttpRoute, _: &HttpListener) -> Result<(), BuildError> {
    for module in modules(source) {
        filter(module)?;
    }
    Ok(())
}

/// The modules that requests of a route go through.
pub(crate) fn modules(source: &HttpRoute) -> &[Wasm] {
    source
        .envoy_extensions
        .as_ref()
        .map_or(&[], |extensions| &extensions.wasms)
}

fn filter_name(source: &Wasm) -> String {
    format!("{}/{}", KIND.name, source.name)
}

/// Builds the filter. Envoy 1.39 keeps using the VM of a `vm_id` even when the fetched code changes, so
/// the ID includes the code's hash.
fn filter(source: &Wasm) -> Result<HttpFilter, BuildError> {
    let Wasm {
        name,
        root_id,
        wasm_name,
        config,
        fail_open,
        http_wasm_code,
        path,
        shared_vm_id,
        host_keys,
    } = source;

    let id = shared_vm_id.as_ref().unwrap_or(name);
    let (vm_id, code) = match (http_wasm_code, path) {
        (Some(code), _) => (format!("{id}~{}", code.sha256), fetched(code)),
        (None, Some(path)) => (id.clone(), file(path)),
        (None, None) => {
            return Err(BuildError::new(
                "envoyExtensions.wasms",
                "the Wasm module has no code source",
            ));
        }
    };

    let mut machine = VmConfig {
        vm_id,
        runtime: "envoy.wasm.runtime.v8".to_owned(),
        code: Some(code),
        ..VmConfig::default()
    };
    if !host_keys.is_empty() {
        machine.environment_variables = Some(EnvironmentVariables {
            host_env_keys: host_keys.clone(),
            ..EnvironmentVariables::default()
        });
    }

    #[expect(deprecated, reason = "the contents are Envoy Gateway's, which people patch")]
    let plugin = PluginConfig {
        name: wasm_name.clone(),
        root_id: root_id.clone().unwrap_or_default(),
        vm: Some(plugin_config::Vm::VmConfig(machine)),
        configuration: Some(pack(&json_text(config.as_ref()))),
        fail_open: *fail_open,
        ..PluginConfig::default()
    };
    let config = Filter { config: Some(plugin) };
    Ok(kind::disabled(&filter_name(source), &config))
}

fn file(path: &str) -> AsyncDataSource {
    let file = DataSource {
        specifier: Some(data_source::Specifier::Filename(path.to_owned())),
        ..DataSource::default()
    };
    AsyncDataSource {
        specifier: Some(async_data_source::Specifier::Local(file)),
    }
}

fn fetched(source: &HttpWasmCode) -> AsyncDataSource {
    let HttpWasmCode {
        serving_url,
        sha256,
        original_downloading_url: _,
    } = source;
    AsyncDataSource {
        specifier: Some(async_data_source::Specifier::Remote(RemoteDataSource {
            http_uri: Some(HttpUri {
                uri: serving_url.clone(),
                timeout: Some(duration(FETCH_TIMEOUT)),
                http_upstream_type: Some(http_uri::HttpUpstreamType::Cluster(CLUSTER.to_owned())),
            }),
            sha256: sha256.clone(),
            retry_policy: Some(RetryPolicy {
                num_retries: Some(uint32(FETCH_RETRIES)),
                retry_back_off: Some(BackoffStrategy {
                    base_interval: Some(duration(BASE_BACKOFF)),
                    max_interval: Some(duration(MAX_BACKOFF)),
                }),
                ..RetryPolicy::default()
            }),
        })),
    }
}
