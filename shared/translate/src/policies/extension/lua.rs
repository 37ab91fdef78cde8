//! Lua scripts, validated before they are served: a script that fails to load makes Envoy reject the whole shared
//! listener or route configuration.

use gateway_api::diagnostic::{Diagnostic, Remedy};
use gateway_api::envoy_extension_policy::{Lua as Spec, LuaValueType};
use gateway_api::envoy_proxy::lua::{LuaValidation, LuaValidationConfig, StrictValidation};
use gateway_api::gateway_api::references::{LocalObjectReference, SecretObjectReference};
use gateway_ir::extensions::lua::Lua;
use gateway_ir::values::lua_script::{self, LuaCheck};

use super::{PolicyInput, invalid, name, reference_from};
use crate::secrets::policy_refs;

/// The ConfigMap key that holds a script.
const ENTRY: &str = "lua";

/// The script.
pub(super) fn lua(input: &PolicyInput<'_, '_, '_>, index: usize, spec: &Spec) -> Result<Lua, Diagnostic> {
    if !input.view.config().lua_enabled {
        let fault = invalid("Lua is disabled: set extensionApis.enableLua in the EnvoyGateway configuration");
        return Err(fault.with_remedy(Remedy::SwitchOn("extensionApis.enableLua")));
    }
    let Spec {
        r#type,
        inline,
        value_ref,
        filter_context,
    } = spec;
    let owner = input.source.owner("lua");
    let (field, code) = match (r#type, inline, value_ref) {
        (Some(LuaValueType::ValueRef), _, Some(LocalObjectReference { group: _, kind, name })) => {
            let reference = SecretObjectReference {
                kind: Some(kind.clone()),
                name: name.clone(),
                ..SecretObjectReference::default()
            };
            let fault = |fault: Diagnostic| fault.within("valueRef");
            let code = policy_refs::value(input.view, reference_from(owner), &reference, ENTRY).map_err(fault)?;
            (
                "valueRef",
                String::from_utf8(code).map_err(|_| fault(invalid("the script is not valid UTF-8")))?,
            )
        }
        (None | Some(LuaValueType::Inline), Some(code), _) => ("inline", code.clone()),
        (Some(LuaValueType::ValueRef), _, None) => {
            return Err(invalid("is required: refer to a ConfigMap").within("valueRef"));
        }
        (None | Some(LuaValueType::Inline), None, _) => {
            return Err(invalid("is required: set the script").within("inline"));
        }
    };
    let place = input.source.context;
    let conventions = input.view.conventions(place.gateway, place.envoy_proxy);
    let proxy = place.envoy_proxy.map(|proxy| &proxy.spec);
    let LuaValidationConfig {
        validation_type,
        strict_validation,
    } = proxy.and_then(|proxy| proxy.lua.clone()).unwrap_or_default();
    let allowed = strict_validation.or_else(|| conventions.lua_allowlist.then(StrictValidation::default));
    let check = match validation_type.or_else(|| proxy?.lua_validation) {
        None | Some(LuaValidation::Strict) => LuaCheck::Run(allowed.as_ref()),
        // Even with validation disabled, a script that fails to load would break the listener for other routes.
        Some(LuaValidation::InsecureSyntax | LuaValidation::Disabled) => LuaCheck::Syntax,
    };
    lua_script::check(&code, check).map_err(|error| {
        let suggestion = lua_script::with_entry_points_corrected(&code).filter(|_| field == "inline");
        invalid(error)
            .with_suggestion(suggestion.filter(|code| lua_script::check(code, check).is_ok()))
            .within(field)
    })?;
    let name = name(owner, "lua", index);
    let shared_vm_id = conventions.lua_slots.then(|| name.clone());
    Ok(Lua {
        name,
        code: Some(code),
        filter_context: filter_context.clone(),
        shared_vm_id,
    })
}
