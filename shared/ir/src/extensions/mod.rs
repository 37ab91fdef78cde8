//! Extension policy settings of a route.

pub mod dynamic_module;
pub mod ext_proc;
pub mod extension_backend;
pub mod forward_auth;
pub mod lua;
pub mod wasm;

use dynamic_module::DynamicModule;
use ext_proc::ExtProc;
use extension_backend::ExtensionBackend;
use lua::Lua;
use wasm::Wasm;

/// All extension policy settings.
#[apply(ir_struct!)]
pub struct EnvoyExtensionFeatures {
    /// External processors.
    pub ext_procs: Vec<ExtProc>,
    /// WebAssembly modules.
    pub wasms: Vec<Wasm>,
    /// Lua scripts.
    pub luas: Vec<Lua>,
    /// Dynamic modules.
    pub dynamic_modules: Vec<DynamicModule>,
    /// Backends that the scripts and modules call.
    pub backends: Vec<ExtensionBackend>,
}
