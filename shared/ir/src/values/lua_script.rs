//! Validates Lua scripts for Envoy by running them once in a sandbox: without files, programs or network, and for a
//! limited time.
//!
//! Envoy rejects a listener with a script that doesn't load. A script that loads but fails only shows up on requests,
//! so the strict check runs it on a mock request (`lua_script.lua`).

use std::cell::Cell;
use std::rc::Rc;

use gateway_api::envoy_proxy::lua::StrictValidation;
use mlua::chunk::ChunkMode;
use mlua::{Function, HookTriggers, Lua, LuaOptions, LuaString, StdLib, Table, Value, VmState};

/// The mock environment that scripts run in, written in Lua.
const MOCK_ENVIRONMENT: &str = include_str!("lua_script.lua");
/// The functions that Envoy calls.
const ENTRY_POINTS: [&str; 2] = ["envoy_on_request", "envoy_on_response"];

/// The memory limit of a script during the check, in bytes.
const MAX_MEMORY: usize = 16 << 20;
/// The instruction limit, and the interval at which it is checked.
const MAX_INSTRUCTIONS: u32 = 200_000;
const INSTRUCTIONS_PER_CHECK: u32 = 1_000;
/// The limit on the total steps of a script's pattern matching.
const MAX_PATTERN_STEPS: f64 = 50_000_000.0;
/// The limit on a script's accesses to files and environment variables.
const MAX_ACCESSES: u32 = 256;
/// The length at which a script's error message is truncated.
const MAX_MESSAGE_LENGTH: usize = 200;

/// Directories that no allow-list opens.
const DENIED_PATHS: [&str; 6] = ["/etc", "/proc", "/sys", "/certs", "/var/run/secrets", "/run/secrets"];

/// How thoroughly a script is checked.
#[derive(Clone, Copy, Debug)]
pub enum LuaCheck<'a> {
    /// By running it. With allow-lists, it has mocks of `io` and `os.getenv`.
    Run(Option<&'a StrictValidation>),
    /// By its syntax alone.
    Syntax,
}

/// Checks a script.
///
/// # Errors
/// A message on what is wrong with it.
pub fn check(code: &str, check: LuaCheck<'_>) -> Result<(), String> {
    if !ENTRY_POINTS.iter().any(|name| code.contains(name)) {
        return Err("the script defines neither envoy_on_request nor envoy_on_response".to_owned());
    }
    let describe = |error: &mlua::Error| {
        let error = error.to_string();
        let line = error.lines().next().unwrap_or_default();
        line.chars().take(MAX_MESSAGE_LENGTH).collect::<String>()
    };
    let LuaCheck::Run(allowed) = check else {
        let lua = Lua::new_with(StdLib::NONE, LuaOptions::default()).map_err(|error| describe(&error))?;
        return script(&lua, code).map(drop).map_err(|error| describe(&error));
    };
    for name in ENTRY_POINTS.iter().filter(|name| code.contains(**name)) {
        run(code, name, allowed).map_err(|error| format!("{name} fails: {}", describe(&error)))?;
    }
    Ok(())
}

/// The script with misspelt names of Envoy's entry points corrected; `None` if there are none.
pub fn with_entry_points_corrected(code: &str) -> Option<String> {
    let plain = |name: &str| name.replace('_', "").to_lowercase().trim_end_matches('s').to_owned();
    let mut corrected = code.to_owned();
    for word in code.split(|c: char| !c.is_ascii_alphanumeric() && c != '_') {
        if let Some(name) = ENTRY_POINTS
            .into_iter()
            .find(|name| *name != word && plain(name) == plain(word))
        {
            corrected = corrected.replace(word, name);
        }
    }
    (corrected != code).then_some(corrected)
}

fn script(lua: &Lua, code: &str) -> mlua::Result<Function> {
    lua.load(code)
        .set_name("=script")
        .set_mode(ChunkMode::Text)
        .into_function()
}

/// Runs a script and one of its functions.
fn run(code: &str, function: &str, allowed: Option<&StrictValidation>) -> mlua::Result<()> {
    let lua = Lua::new_with(StdLib::TABLE | StdLib::STRING | StdLib::MATH, LuaOptions::default())?;
    lua.set_memory_limit(MAX_MEMORY)?;
    let handle = set_up_mock_environment(&lua, allowed)?;
    script(&lua, code)?.call::<()>(())?;
    match lua.globals().get(function)? {
        Value::Function(called) => called.call(handle),
        _ => Err(mlua::Error::runtime(format!("{function} is not a function"))),
    }
}

/// Sets up the mock environment and returns the request handle.
fn set_up_mock_environment(lua: &Lua, allowed: Option<&StrictValidation>) -> mlua::Result<Table> {
    let left = Rc::new(Cell::new(MAX_INSTRUCTIONS));
    let too_long = || mlua::Error::runtime("the script runs too long");
    let counted = Rc::clone(&left);
    let still_running = lua.create_function(move |_, ()| if left.get() == 0 { Err(too_long()) } else { Ok(()) })?;
    let steps = Cell::new(0.0);
    let can_search = lua.create_function(move |_, (subject, pattern): (LuaString, LuaString)| {
        steps.set(steps.get() + steps_of(subject.as_bytes().len(), &pattern.as_bytes()));
        if steps.get() > MAX_PATTERN_STEPS {
            Err(mlua::Error::runtime("the pattern match can take too long"))
        } else {
            Ok(())
        }
    })?;
    let allows = allowed.cloned().map(
        |StrictValidation {
             allowed_paths,
             allowed_env_vars,
         }| {
            let accesses = Cell::new(0_u32);
            lua.create_function(move |_, (list, name): (LuaString, LuaString)| {
                accesses.set(accesses.get().saturating_add(1));
                if accesses.get() > MAX_ACCESSES {
                    return Err(too_long());
                }
                let name = name.to_str()?;
                Ok(if list == "allowedPaths" {
                    is_allowed_path(&name, &allowed_paths)
                } else {
                    allowed_env_vars.iter().any(|allowed| **allowed == *name)
                })
            })
        },
    );
    let handle =
        lua.load(MOCK_ENVIRONMENT)
            .set_name("=envoy")
            .call((still_running, can_search, allows.transpose()?))?;
    lua.set_global_hook(
        HookTriggers::new().every_nth_instruction(INSTRUCTIONS_PER_CHECK),
        move |_, _| {
            counted.set(counted.get().saturating_sub(INSTRUCTIONS_PER_CHECK));
            if counted.get() == 0 {
                Err(too_long())
            } else {
                Ok(VmState::Continue)
            }
        },
    )?;
    Ok(handle)
}

/// Whether `path` is in one of the `allowed` files or directories. A relative path starts at the root.
fn is_allowed_path(path: &str, allowed: &[String]) -> bool {
    /// The longest path that Linux opens.
    const LONGEST: usize = 4096;
    fn segments(path: &str) -> impl Iterator<Item = &str> {
        path.split(['/', '\\']).filter(|segment| !segment.is_empty())
    }
    if path.len() > LONGEST {
        return false;
    }
    let own: Vec<&str> = segments(path).collect();
    let is_in = |directory: &str| {
        let mut own = own.iter();
        segments(directory).next().is_some() && segments(directory).all(|segment| own.next() == Some(&segment))
    };
    !own.iter().any(|segment| matches!(*segment, "." | ".."))
        && !DENIED_PATHS.into_iter().any(is_in)
        && allowed.iter().any(|directory| is_in(directory))
}

/// An upper bound on the steps of a pattern match: each repetition can end anywhere in the text that the earlier ones
/// leave.
fn steps_of(length: usize, pattern: &[u8]) -> f64 {
    let length = f64::from(u32::try_from(length).unwrap_or(u32::MAX)) + 1.0;
    let repetitions = pattern
        .iter()
        .filter(|byte| matches!(byte, b'*' | b'+' | b'-' | b'?'))
        .count();
    let repetitions = u32::try_from(repetitions).unwrap_or(u32::MAX).min(64);
    // Each attempt compares up to the whole pattern. Short patterns count as one step.
    let each = f64::from(u32::try_from(pattern.len() / 64 + 1).unwrap_or(u32::MAX));
    (1..=repetitions)
        .map(f64::from)
        .fold(length * each, |ways, nth| ways * (length + nth) / nth)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn on_request(body: &str) -> Result<(), String> {
        check(
            &format!("function envoy_on_request(handle)\n{body}\nend"),
            LuaCheck::Run(None),
        )
    }

    #[test]
    fn script_that_uses_envoys_stream_handle_api_is_accepted() {
        let used = r#"
            for key, value in pairs(handle:headers()) do handle:headers():replace("x-" .. key, value) end
            local size = 0
            for chunk in handle:bodyChunks() do size = size + chunk:length() end
            local headers, body = handle:httpCall("cluster", { [":method"] = "GET" }, "", 1000)
            if handle:streamInfo():dynamicMetadata():get("filter") and string.find(body, "^%w+") then
                handle:respond({ [":status"] = "403" }, "no " .. size .. os.date("!%Y"))
            end
            handle:logInfo("at " .. handle:timestampString())"#;
        assert_eq!(on_request(used), Ok(()));
    }

    #[test]
    fn misspelled_entry_point_is_corrected() {
        let defining = |name: &str| format!("function {name}(handle) end");
        for name in ["envoy_on_requests", "envoy_onRequest", "Envoy_On_Request"] {
            assert_eq!(
                with_entry_points_corrected(&defining(name)),
                Some(defining("envoy_on_request")),
                "{name}"
            );
        }
        assert_eq!(with_entry_points_corrected(&defining("envoy_on_request")), None);
        assert_eq!(with_entry_points_corrected(&defining("on_request")), None);
    }

    #[test]
    fn script_that_fails_runs_too_long_or_leaves_the_sandbox_is_rejected() {
        for (body, expected) in [
            ("handle:unknown()", "unknown"),
            ("return nothing.there", "nothing"),
            ("if x", "expected near"),
            ("io.open('/etc/passwd')", "io"),
            ("require('ffi')", "require"),
            ("os.execute('ls')", "execute"),
            ("while true do end", "too long"),
            ("while true do pcall(function() while true do end end) end", "too long"),
            (
                "local function spin() while true do end end xpcall(spin, spin)",
                "too long",
            ),
            ("while true do string.rep('', 2^31 - 1) end", "too long"),
            ("string.find(('a'):rep(4e6), ('a'):rep(2e6) .. 'b')", "too long"),
            ("getfenv(0).io.open('/etc/passwd')", "getfenv"),
            ("setfenv(1, {})", "setfenv"),
            ("newproxy(true)", "newproxy"),
            ("module('a')", "module"),
            ("local t = 'x' while true do t = t .. t end", "memory"),
            (
                "string.find(string.rep('a', 2000), string.rep('.-', 12) .. 'b')",
                "too long",
            ),
        ] {
            let error = on_request(body).unwrap_err();
            assert!(error.contains(expected), "{body}: {error}");
        }
        assert!(check("return 1", LuaCheck::Run(None)).unwrap_err().contains("neither"));
    }

    #[test]
    fn syntax_check_rejects_syntax_errors_but_not_runtime_errors() {
        assert_eq!(
            check(
                "function envoy_on_request(handle) handle:unknown() end",
                LuaCheck::Syntax
            ),
            Ok(())
        );
        assert!(check("function envoy_on_request(handle", LuaCheck::Syntax).is_err());
    }

    #[test]
    fn only_listed_files_and_variables_can_be_used() {
        let allowed = StrictValidation {
            allowed_paths: ["/data/", "/etc", "/"].map(str::to_owned).into(),
            allowed_env_vars: vec!["REGION".to_owned()],
        };
        let run = |body: &str| {
            check(
                &format!("function envoy_on_request(h) {body} end"),
                LuaCheck::Run(Some(&allowed)),
            )
        };
        for body in [
            "local file = io.open('/data/a/b') h:logInfo(file:read('*a')) file:close()",
            "for line in io.lines('//data') do h:logInfo(line) end",
            "local file = io.open('/data/a') while file:read() do end",
            "h:logInfo(os.getenv('REGION') + 1)",
        ] {
            assert_eq!(run(body), Ok(()), "{body}");
        }
        for (body, list) in [
            ("io.open('/database')", "allowedPaths"),
            ("io.open('/data/../home')", "allowedPaths"),
            ("io.open('/etc/hosts')", "allowedPaths"),
            ("os.rename('/data/a', '/tmp/a')", "allowedPaths"),
            ("os.getenv('region')", "allowedEnvVars"),
        ] {
            let error = run(body).unwrap_err();
            assert!(error.contains(list), "{body}: {error}");
        }
    }
}
