//! EnvoyExtensionPolicy: third-party code in the request path. An extension may control access, so one that can't run
//! closes the policy's rules, unless it may fail open; then it is skipped and the others run.

mod dynamic_module;
mod ext_proc;
mod extension_backend;
mod lua;
mod wasm;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_extension_policy::EnvoyExtensionPolicySpec;
use gateway_api::raw_object::RawObject;
use gateway_ir::extensions::EnvoyExtensionFeatures;

use crate::engine::view::TrackedResources;
use crate::policies::attachment::source::{PolicyInput, PolicySource, destination_metadata, reference_from};
use crate::policies::attachment::spec::{INVALID, ParsedSpec};

/// A translated policy.
#[derive(Debug)]
pub(super) struct Extensions {
    /// The extensions that can run.
    pub(super) features: EnvoyExtensionFeatures,
    /// Its faults.
    pub(super) faults: Vec<Diagnostic>,
    /// Whether the faults close the policy's targets.
    pub(super) closes: bool,
}

/// Translates a policy.
pub(super) fn translate(view: &TrackedResources<'_>, source: &PolicySource<'_>) -> Extensions {
    let ParsedSpec { value: spec, faults } = source.read::<EnvoyExtensionPolicySpec>();
    let mut found = ExtensionFaults {
        closes: !faults.is_empty(),
        faults,
    };

    let features = if source.context.is_layer4 {
        reject_on_layer4(&spec, &mut found);
        EnvoyExtensionFeatures::default()
    } else {
        features(&PolicyInput { view, source }, &spec, &mut found)
    };

    let ExtensionFaults { faults, closes } = found;
    Extensions {
        features,
        faults,
        closes,
    }
}

/// Adds a fault for each list that isn't empty: no extension can run on a TLS, TCP or UDP route.
fn reject_on_layer4(spec: &EnvoyExtensionPolicySpec, found: &mut ExtensionFaults) {
    let lengths = [
        ("wasm", spec.wasm.len()),
        ("extProc", spec.ext_proc.len()),
        ("lua", spec.lua.len()),
        ("dynamicModule", spec.dynamic_module.len()),
        ("backends", spec.backends.len()),
    ];
    for (field, length) in lengths {
        if length > 0 {
            let fault = invalid("applies only to HTTP requests, but the route forwards connections");
            found.add_closing(fault.within(field));
        }
    }
}

/// The extensions that can run on an HTTP route.
fn features(
    input: &PolicyInput<'_, '_, '_>,
    spec: &EnvoyExtensionPolicySpec,
    found: &mut ExtensionFaults,
) -> EnvoyExtensionFeatures {
    let EnvoyExtensionPolicySpec {
        target_ref: _,
        target_refs: _,
        target_selectors: _,
        merge_type: _,
        wasm,
        ext_proc,
        lua,
        dynamic_module,
        backends,
    } = spec;
    let (owner, backends) = extension_backend::effective_backends(input.source, backends);
    let mut features = EnvoyExtensionFeatures {
        ext_procs: Vec::with_capacity(ext_proc.len()),
        wasms: Vec::with_capacity(wasm.len()),
        luas: Vec::with_capacity(lua.len()),
        dynamic_modules: Vec::with_capacity(dynamic_module.len()),
        backends: Vec::with_capacity(backends.len()),
    };

    for (index, spec) in ext_proc.iter().enumerate() {
        match ext_proc::ext_proc(input, index, spec) {
            Ok(extension) => features.ext_procs.push(extension),
            Err(fault) => found.add(fault.within_item("extProc", index), spec.fail_open),
        }
    }
    for (index, spec) in wasm.iter().enumerate() {
        match wasm::wasm(input, index, spec) {
            Ok(extension) => features.wasms.push(extension),
            Err(fault) => found.add(fault.within_item("wasm", index), spec.fail_open),
        }
    }
    for (index, spec) in lua.iter().enumerate() {
        match lua::lua(input, index, spec) {
            Ok(extension) => features.luas.push(extension),
            Err(fault) => found.add_closing(fault.within_item("lua", index)),
        }
    }
    for (index, spec) in dynamic_module.iter().enumerate() {
        match dynamic_module::dynamic_module(input, index, spec) {
            Ok(extension) => features.dynamic_modules.push(extension),
            Err(fault) => found.add_closing(fault.within_item("dynamicModule", index)),
        }
    }
    for (index, spec) in backends.iter().enumerate() {
        match extension_backend::backend(input, owner, spec) {
            Ok(backend) => features.backends.push(backend),
            Err(fault) => found.add_closing(fault.within_item("backends", index)),
        }
    }
    features
}

/// The faults collected so far.
struct ExtensionFaults {
    faults: Vec<Diagnostic>,
    closes: bool,
}

impl ExtensionFaults {
    /// Adds the fault of an extension. It closes the policy's targets, unless the extension sets `failOpen`.
    fn add(&mut self, fault: Diagnostic, fail_open: Option<bool>) {
        if fail_open == Some(true) {
            self.faults.push(fault.within("spec"));
        } else {
            self.add_closing(fault);
        }
    }

    /// Adds a fault that closes the policy's targets. The first such fault is reported before all others.
    fn add_closing(&mut self, fault: Diagnostic) {
        let position = if self.closes { self.faults.len() } else { 0 };
        self.faults.insert(position, fault.within("spec"));
        self.closes = true;
    }
}

fn invalid(message: impl Into<String>) -> Diagnostic {
    Diagnostic::new(FieldPath::root(), INVALID, message)
}

/// An extension's IR name: `envoyextensionpolicy/shop/p/lua/0`.
fn name(policy: &RawObject, kind: &str, index: usize) -> String {
    format!("envoyextensionpolicy/{}/{kind}/{index}", policy.id.key)
}
