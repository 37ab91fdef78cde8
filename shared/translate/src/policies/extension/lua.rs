//! Lua scripts, validated before they are served: a script that fails to load makes Envoy reject the whole shared
//! listener or route configuration.

use gateway_api::diagnostic::{Diagnostic, Remedy};
use gateway_api::envoy_extension_policy::{Lua as Spec, LuaValueType};
use gateway_api::envoy_proxy::EnvoyProxy;
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_api::envoy_proxy::lua::{LuaValidation, LuaValidationConfig};
use gateway_api::gateway_api::references::{LocalObjectReference, SecretObjectReference};
use gateway_api::raw_object::RawObject;
use gateway_ir::extensions::lua::Lua;
use gateway_ir::values::lua_script::{self, LuaCheck};

use super::{PolicyInput, invalid, name, reference_from};
use crate::secrets::policy_refs;

/// The ConfigMap key that holds a script.
const ENTRY: &str = "lua";

/// Translates one `lua` entry.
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

    let (field, code) = match r#type {
        None | Some(LuaValueType::Inline) => {
            let code = inline.clone().ok_or_else(|| invalid("is required: set the script"));
            ("inline", code)
        }
        Some(LuaValueType::ValueRef) => ("valueRef", referenced_script(input, owner, value_ref.as_ref())),
    };
    let code = code.map_err(|fault| fault.within(field))?;

    let context = input.source.context;
    let conventions = input.view.conventions(context.gateway, context.envoy_proxy);
    let is_inline = field == "inline";
    check_script(&code, is_inline, context.envoy_proxy, conventions.envoy).map_err(|fault| fault.within(field))?;

    let name = name(owner, "lua", index);
    let shared_vm_id = conventions.lua_slots.then(|| name.clone());
    Ok(Lua {
        name,
        code: Some(code),
        filter_context: filter_context.clone(),
        shared_vm_id,
    })
}

/// The script in the object that `valueRef` of `owner` refers to.
fn referenced_script(
    input: &PolicyInput<'_, '_, '_>,
    owner: &RawObject,
    value_ref: Option<&LocalObjectReference>,
) -> Result<String, Diagnostic> {
    let Some(LocalObjectReference { group: _, kind, name }) = value_ref else {
        return Err(invalid("is required: refer to a ConfigMap"));
    };
    let reference = SecretObjectReference {
        kind: Some(kind.clone()),
        name: name.clone(),
        ..SecretObjectReference::default()
    };
    let code = policy_refs::value(input.view, reference_from(owner), &reference, ENTRY)?;
    String::from_utf8(code).map_err(|_| invalid("the script is not valid UTF-8"))
}

/// Validates a script as the EnvoyProxy configures it. The fault of an inline script may suggest a corrected one.
fn check_script(
    code: &str,
    is_inline: bool,
    proxy: Option<&EnvoyProxy>,
    envoy: EnvoyVersion,
) -> Result<(), Diagnostic> {
    let LuaValidationConfig {
        validation_type,
        strict_validation,
    } = proxy.and_then(|proxy| proxy.spec.lua.clone()).unwrap_or_default();
    let validation_type = validation_type.or(proxy.and_then(|proxy| proxy.spec.lua_validation));
    let check = match validation_type {
        None | Some(LuaValidation::Strict) => LuaCheck::Run(strict_validation.as_ref()),
        // Even with validation disabled, a script that fails to load would break the listener for other routes.
        Some(LuaValidation::InsecureSyntax | LuaValidation::Disabled) => LuaCheck::Syntax,
    };

    let Err(error) = lua_script::check(code, check) else {
        return check_methods(code, check, envoy);
    };
    if is_inline
        && let Some(corrected) = lua_script::with_entry_points_corrected(code)
        && lua_script::check(&corrected, check).is_ok()
    {
        return Err(invalid(error).with_suggestion(Some(corrected)));
    }
    Err(invalid(error))
}

/// Checks that a valid script calls no method that `envoy` lacks. Envoy would end the script there, and forward the request.
fn check_methods(code: &str, check: LuaCheck<'_>, envoy: EnvoyVersion) -> Result<(), Diagnostic> {
    const METHOD: &str = "requestHeaders";
    const SINCE: EnvoyVersion = EnvoyVersion { major: 1, minor: 40 };

    // The mock lacks the renamed method, so the script fails only if it makes the call.
    if envoy < SINCE
        && code.contains(METHOD)
        && lua_script::check(&code.replace(METHOD, "absentHeaders"), check).is_err()
    {
        return Err(invalid(format!(
            "{METHOD}() needs Envoy {SINCE} or newer, but the Gateway has proxies with Envoy {envoy}: upgrade them, or \
             remove the call"
        )));
    }
    Ok(())
}
