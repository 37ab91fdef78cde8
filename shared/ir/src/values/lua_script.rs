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

    let LuaCheck::Run(allowed) = check else {
        return check_syntax(code).map_err(|error| short_message(&error));
    };
    for name in ENTRY_POINTS {
        if code.contains(name) {
            run(code, name, allowed).map_err(|error| format!("{name} fails: {}", short_message(&error)))?;
        }
    }
    Ok(())
}

/// The beginning of the first line of an error.
fn short_message(error: &mlua::Error) -> String {
    let message = error.to_string();
    let line = message.lines().next().unwrap_or_default();
    line.chars().take(MAX_MESSAGE_LENGTH).collect()
}

/// The script with misspelt names of Envoy's entry points corrected; `None` if there are none.
pub fn with_entry_points_corrected(code: &str) -> Option<String> {
    let mut corrected = code.to_owned();
    for word in code.split(|character: char| !character.is_ascii_alphanumeric() && character != '_') {
        if let Some(name) = ENTRY_POINTS.into_iter().find(|name| is_misspelling(word, name)) {
            corrected = corrected.replace(word, name);
        }
    }
    (corrected != code).then_some(corrected)
}

/// Whether `word` differs from `name`, but only in underscores, case or a plural.
fn is_misspelling(word: &str, name: &str) -> bool {
    let normalized = |text: &str| text.replace('_', "").to_lowercase().trim_end_matches('s').to_owned();
    word != name && normalized(word) == normalized(name)
}

fn check_syntax(code: &str) -> mlua::Result<()> {
    let lua = Lua::new_with(StdLib::NONE, LuaOptions::default())?;
    compile(&lua, code)?;
    Ok(())
}

fn compile(lua: &Lua, code: &str) -> mlua::Result<Function> {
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
    compile(&lua, code)?.call::<()>(())?;
    match lua.globals().get(function)? {
        Value::Function(called) => called.call(handle),
        _ => Err(mlua::Error::runtime(format!("{function} is not a function"))),
    }
}

/// Sets up the mock environment and returns the request handle.
fn set_up_mock_environment(lua: &Lua, allowed: Option<&StrictValidation>) -> mlua::Result<Table> {
    let instructions_left = Rc::new(Cell::new(MAX_INSTRUCTIONS));
    let still_running = still_running_function(lua, Rc::clone(&instructions_left))?;
    let can_search = can_search_function(lua)?;
    let allows = match allowed {
        Some(allowed) => Some(allows_function(lua, allowed.clone())?),
        None => None,
    };

    let environment = lua.load(MOCK_ENVIRONMENT).set_name("=envoy");
    let handle = environment.call((still_running, can_search, allows))?;

    // The limit starts here, so that setting up the environment doesn't count.
    limit_instructions(lua, instructions_left)?;
    Ok(handle)
}

fn runs_too_long() -> mlua::Error {
    mlua::Error::runtime("the script runs too long")
}

/// Counts `instructions_left` down while Lua runs, and raises an error at zero.
fn limit_instructions(lua: &Lua, instructions_left: Rc<Cell<u32>>) -> mlua::Result<()> {
    let triggers = HookTriggers::new().every_nth_instruction(INSTRUCTIONS_PER_CHECK);
    lua.set_global_hook(triggers, move |_, _| {
        instructions_left.set(instructions_left.get().saturating_sub(INSTRUCTIONS_PER_CHECK));
        if instructions_left.get() == 0 {
            return Err(runs_too_long());
        }
        Ok(VmState::Continue)
    })
}

/// A Lua function that raises an error if no instructions are left.
fn still_running_function(lua: &Lua, instructions_left: Rc<Cell<u32>>) -> mlua::Result<Function> {
    lua.create_function(move |_, ()| {
        if instructions_left.get() == 0 {
            return Err(runs_too_long());
        }
        Ok(())
    })
}

/// A Lua function that adds up the steps of pattern matches, and raises an error once they are too many.
fn can_search_function(lua: &Lua) -> mlua::Result<Function> {
    let steps = Cell::new(0.0);
    lua.create_function(move |_, (subject, pattern): (LuaString, LuaString)| {
        steps.set(steps.get() + steps_of(subject.as_bytes().len(), &pattern.as_bytes()));
        if steps.get() > MAX_PATTERN_STEPS {
            return Err(mlua::Error::runtime("the pattern match can take too long"));
        }
        Ok(())
    })
}

/// A Lua function that says whether an allow-list has a path or an environment variable.
fn allows_function(lua: &Lua, allowed: StrictValidation) -> mlua::Result<Function> {
    let StrictValidation {
        allowed_paths,
        allowed_env_vars,
    } = allowed;
    let accesses = Cell::new(0_u32);
    lua.create_function(move |_, (list, name): (LuaString, LuaString)| {
        accesses.set(accesses.get().saturating_add(1));
        if accesses.get() > MAX_ACCESSES {
            return Err(runs_too_long());
        }

        let name = name.to_str()?;
        if list == "allowedPaths" {
            Ok(is_allowed_path(&name, &allowed_paths))
        } else {
            Ok(allowed_env_vars.iter().any(|allowed| **allowed == *name))
        }
    })
}

/// Whether `path` is in one of the `allowed` files or directories. A relative path starts at the root.
fn is_allowed_path(path: &str, allowed: &[String]) -> bool {
    /// The longest path that Linux opens.
    const LONGEST: usize = 4096;
    if path.len() > LONGEST {
        return false;
    }
    let path: Vec<&str> = segments(path).collect();
    if path.iter().any(|segment| matches!(*segment, "." | "..")) {
        return false;
    }
    if DENIED_PATHS.iter().any(|directory| is_in_directory(&path, directory)) {
        return false;
    }
    allowed.iter().any(|directory| is_in_directory(&path, directory))
}

/// Whether the segments of `path` begin with those of `directory`. The root directory contains nothing.
fn is_in_directory(path: &[&str], directory: &str) -> bool {
    let is_root = segments(directory).next().is_none();
    let mut path = path.iter();
    !is_root && segments(directory).all(|segment| path.next() == Some(&segment))
}

fn segments(path: &str) -> impl Iterator<Item = &str> {
    path.split(['/', '\\']).filter(|segment| !segment.is_empty())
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
    let steps_per_attempt = f64::from(u32::try_from(pattern.len() / 64 + 1).unwrap_or(u32::MAX));

    let mut steps = length * steps_per_attempt;
    for nth in (1..=repetitions).map(f64::from) {
        steps = steps * (length + nth) / nth;
    }
    steps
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
