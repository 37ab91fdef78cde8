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
    } = &spec;
    let mut found = ExtensionFaults {
        closes: !faults.is_empty(),
        faults,
    };
    if source.context.is_layer4 {
        let are_set = [
            ("wasm", !wasm.is_empty()),
            ("extProc", !ext_proc.is_empty()),
            ("lua", !lua.is_empty()),
            ("dynamicModule", !dynamic_module.is_empty()),
            ("backends", !backends.is_empty()),
        ];
        for (field, _) in are_set.iter().filter(|(_, is_set)| *is_set) {
            let fault = invalid("applies only to HTTP requests, but the route forwards connections");
            found.add(fault.within(*field), false);
        }
        let ExtensionFaults { faults, closes } = found;
        return Extensions {
            features: EnvoyExtensionFeatures::default(),
            faults,
            closes,
        };
    }
    let input = PolicyInput { view, source };
    let (owner, backends) = extension_backend::effective_backends(source, backends);
    let features = EnvoyExtensionFeatures {
        ext_procs: found.translate_each("extProc", ext_proc, |index, spec| {
            ext_proc::ext_proc(&input, index, spec).map_err(|fault| (fault, spec.fail_open))
        }),
        wasms: found.translate_each("wasm", wasm, |index, spec| {
            wasm::wasm(&input, index, spec).map_err(|fault| (fault, spec.fail_open))
        }),
        luas: found.translate_each("lua", lua, |index, spec| {
            lua::lua(&input, index, spec).map_err(|fault| (fault, None))
        }),
        dynamic_modules: found.translate_each("dynamicModule", dynamic_module, |index, spec| {
            dynamic_module::dynamic_module(&input, index, spec).map_err(|fault| (fault, None))
        }),
        backends: found.translate_each("backends", &backends, |_, spec| {
            extension_backend::backend(&input, owner, spec).map_err(|fault| (fault, None))
        }),
    };
    let ExtensionFaults { faults, closes } = found;
    Extensions {
        features,
        faults,
        closes,
    }
}

/// The faults collected so far.
struct ExtensionFaults {
    faults: Vec<Diagnostic>,
    closes: bool,
}

impl ExtensionFaults {
    /// The extensions in the list `field` that can run; a broken one doesn't affect the others.
    fn translate_each<S, T>(
        &mut self,
        field: &'static str,
        specs: &[S],
        translate_one: impl Fn(usize, &S) -> Result<T, (Diagnostic, Option<bool>)>,
    ) -> Vec<T> {
        let mut extensions = Vec::with_capacity(specs.len());
        for (index, spec) in specs.iter().enumerate() {
            match translate_one(index, spec) {
                Ok(extension) => extensions.push(extension),
                Err((fault, fail_open)) => self.add(fault.within_item(field, index), fail_open == Some(true)),
            }
        }
        extensions
    }

    fn add(&mut self, fault: Diagnostic, fails_open: bool) {
        // The fault that closes the targets is reported first.
        let place = if fails_open || self.closes {
            self.faults.len()
        } else {
            0
        };
        self.faults.insert(place, fault.within("spec"));
        self.closes |= !fails_open;
    }
}

fn invalid(message: impl Into<String>) -> Diagnostic {
    Diagnostic::new(FieldPath::root(), INVALID, message)
}

/// An extension's IR name: `envoyextensionpolicy/shop/p/lua/0`.
fn name(policy: &RawObject, kind: &str, index: usize) -> String {
    format!("envoyextensionpolicy/{}/{kind}/{index}", policy.id.key)
}
