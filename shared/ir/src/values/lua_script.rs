//! Validates Lua scripts for Envoy by running them once in a sandbox: without files, programs or network, and for a
//! limited time.
//!
//! Envoy rejects a listener with a script that doesn't load. A script that loads but fails only shows up on requests,
//! so the strict check runs it on a test request. `lua_mock/trial.lua` decides which errors reject it.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::LazyLock;

use gateway_api::envoy_proxy::lua::StrictValidation;
use mlua::chunk::ChunkMode;
use mlua::{Either, Function, HookTriggers, Lua, LuaOptions, LuaString, StdLib, Table, Value, VmState};
use regex::{Captures, Regex};

/// The mock environment that scripts run in, written in Lua.
const TRIAL: &str = include_str!("lua_mock/trial.lua");
const LUAJIT_LIBRARY: &str = include_str!("lua_mock/library.lua");
const ENVOY_API: &str = include_str!("lua_mock/envoy.lua");

const SCRIPT_NAME: &str = "=script";

/// The test request. Every other header has [`TEST_VALUE`], and so has the body.
const TEST_METHOD: &str = "TEST";
const TEST_HOST: &str = "lua-validation.example";
const TEST_PATH: &str = "/lua-validation";
const TEST_VALUE: &str = "test-value";

/// The functions that Envoy calls, in their order.
const ENTRY_POINTS: [&str; 2] = ["envoy_on_request", "envoy_on_response"];

const NO_ENTRY_POINT: &str = "the script defines neither envoy_on_request nor envoy_on_response";

/// The memory limit of a script during the check, in bytes.
const MAX_MEMORY: usize = 16 << 20;
/// The instruction limit of each entry point, and the interval at which it is checked.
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
    /// By running it. It may use mocks of the files and environment variables in the allow-lists.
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
        return Err(NO_ENTRY_POINT.to_owned());
    }
    check_syntax(code).map_err(|error| short_message(&error))?;
    match check {
        LuaCheck::Run(allowed) => run(code, allowed.cloned().unwrap_or_default()),
        LuaCheck::Syntax => Ok(()),
    }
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
    for word in words(code) {
        if let Some(name) = ENTRY_POINTS.into_iter().find(|name| is_misspelling(word, name)) {
            corrected = corrected.replace(word, name);
        }
    }
    (corrected != code).then_some(corrected)
}

fn words(code: &str) -> impl Iterator<Item = &str> {
    code.split(|character: char| !character.is_ascii_alphanumeric() && character != '_')
}

/// Whether the script defines the entry point `name` in a way that Envoy doesn't find: as a local, or as a plural.
fn is_misdefined(code: &str, name: &str) -> bool {
    code.contains(&format!("local function {name}("))
        || words(code).any(|word| word.starts_with(name) && is_misspelling(word, name))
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
    let compile_text = |text: &str| {
        lua.load(text)
            .set_name(SCRIPT_NAME)
            .set_mode(ChunkMode::Text)
            .into_function()
    };
    compile_text(code).or_else(|_| compile_text(&without_luajit_literals(code)))
}

/// The script with Lua 5.2 literals in place of those that only Envoy's Lua has: `1LL`, `0b1` and `\u{41}`.
fn without_luajit_literals(code: &str) -> String {
    static LITERAL: LazyLock<Option<Regex>> = LazyLock::new(|| {
        let integer = "(0[xX][0-9a-fA-F]+|[0-9]+)[uU]?[lL][lL]";
        let binary = "0[bB]([01]{1,64})";
        let escape = r"\\u\{[0-9a-fA-F]{1,6}\}";
        Regex::new(&format!(r"(?-u:\b)(?:{integer}|{binary})(?-u:\b)|{escape}")).ok()
    });
    let Some(literal) = LITERAL.as_ref() else {
        return code.to_owned();
    };
    let replaced = literal.replace_all(code, |found: &Captures<'_>| {
        if let Some(integer) = found.get(1) {
            return integer.as_str().to_owned();
        }
        match found.get(2).map(|binary| u64::from_str_radix(binary.as_str(), 2)) {
            Some(Ok(number)) => number.to_string(),
            // Any character can stand for the escaped one.
            _ => r"\x3f".to_owned(),
        }
    });
    replaced.into_owned()
}

/// Loads a script, and calls its entry points as Envoy does for one request.
fn run(code: &str, allowed: StrictValidation) -> Result<(), String> {
    // Envoy rejects a script that fails while it loads, so every error counts here.
    let sandbox = Sandbox::load(code, allowed).map_err(|error| refusal("the script fails while it loads", &error))?;

    let mut has_entry_point = false;
    for (name, handle) in ENTRY_POINTS.into_iter().zip(&sandbox.handles) {
        let is_defined = sandbox.call(name, handle).map_err(|error| {
            let request = format!("{TEST_HOST}{TEST_PATH} (method {TEST_METHOD}, other headers set to {TEST_VALUE})");
            refusal(&format!("{name} fails on a test request for {request}"), &error)
        })?;
        if !is_defined && is_misdefined(code, name) {
            return Err(format!("{name} is not a global function, so Envoy never calls it"));
        }
        has_entry_point |= is_defined;
    }
    if !has_entry_point {
        return Err(NO_ENTRY_POINT.to_owned());
    }
    Ok(())
}

/// The message for a script that failed in the sandbox.
fn refusal(what_failed: &str, error: &mlua::Error) -> String {
    format!(
        "{what_failed}: {}. To check only the syntax, set lua.validationType: InsecureSyntax in the EnvoyProxy",
        short_message(error)
    )
}

/// An interpreter with the mock environment and a loaded script.
struct Sandbox {
    /// The handle for each of the [`ENTRY_POINTS`].
    handles: [Table; 2],
    /// Calls an entry point, and raises only the errors that reject the script.
    call_entry_point: Function,
    instructions_left: Rc<Cell<u32>>,
    lua: Lua,
}

impl Sandbox {
    fn load(code: &str, allowed: StrictValidation) -> mlua::Result<Self> {
        let libraries = StdLib::TABLE | StdLib::STRING | StdLib::MATH | StdLib::COROUTINE | StdLib::BIT;
        let lua = Lua::new_with(libraries, LuaOptions::default())?;
        lua.set_memory_limit(MAX_MEMORY)?;
        let instructions_left = Rc::new(Cell::new(MAX_INSTRUCTIONS));

        let spend = spend_function(&lua, Rc::clone(&instructions_left))?;
        let trial: Table = lua.load(TRIAL).set_name("=envoy").call((spend, code))?;
        let can_search = can_search_function(&lua)?;
        let allows = allows_function(&lua, allowed)?;
        let library = lua.load(LUAJIT_LIBRARY).set_name("=envoy");
        library.call::<()>((&trial, can_search, allows, INSTRUCTIONS_PER_CHECK))?;
        lua.globals().raw_set("setfenv", setfenv_function(&lua)?)?;
        let api = lua.load(ENVOY_API).set_name("=envoy");
        let (request, response): (Table, Table) = api.call((&trial, TEST_METHOD, TEST_HOST, TEST_PATH, TEST_VALUE))?;
        let call_entry_point: Function = trial.get("call")?;

        // The limit starts here, so that setting up the environment doesn't count.
        limit_instructions(&lua, Rc::clone(&instructions_left))?;
        compile(&lua, code)?.call::<()>(())?;
        Ok(Self {
            handles: [request, response],
            call_entry_point,
            instructions_left,
            lua,
        })
    }

    /// Calls the entry point `name`, and returns whether the script defines it.
    fn call(&self, name: &str, handle: &Table) -> mlua::Result<bool> {
        let Value::Function(entry_point) = self.lua.globals().raw_get::<Value>(name)? else {
            return Ok(false);
        };
        self.call_entry_point.call::<()>((entry_point, handle))?;
        self.instructions_left.set(MAX_INSTRUCTIONS);
        Ok(true)
    }
}

fn runs_too_long() -> mlua::Error {
    mlua::Error::runtime("the script runs too long")
}

/// Takes `count` from `instructions_left`, and fails at zero.
fn spend_instructions(instructions_left: &Cell<u32>, count: u32) -> mlua::Result<()> {
    instructions_left.set(instructions_left.get().saturating_sub(count));
    if instructions_left.get() == 0 {
        return Err(runs_too_long());
    }
    Ok(())
}

/// Counts `instructions_left` down while Lua runs. Coroutines inherit the hook.
fn limit_instructions(lua: &Lua, instructions_left: Rc<Cell<u32>>) -> mlua::Result<()> {
    let triggers = HookTriggers::new().every_nth_instruction(INSTRUCTIONS_PER_CHECK);
    lua.set_global_hook(triggers, move |_, _| {
        spend_instructions(&instructions_left, INSTRUCTIONS_PER_CHECK)?;
        Ok(VmState::Continue)
    })
}

/// [`spend_instructions`] as a Lua function.
fn spend_function(lua: &Lua, instructions_left: Rc<Cell<u32>>) -> mlua::Result<Function> {
    lua.create_function(move |_, count: u32| spend_instructions(&instructions_left, count))
}

/// `setfenv` of Lua 5.1, for a function or a level of the stack. It changes no function of the mock.
fn setfenv_function(lua: &Lua) -> mlua::Result<Function> {
    lua.create_function(|lua, (target, environment): (Either<Function, usize>, Table)| {
        let function = match target {
            Either::Left(function) => Some(function),
            // Level 0 applies only to code that is loaded later, and a script can load none.
            Either::Right(0) => return Ok(None),
            Either::Right(level) => lua.inspect_stack(level, |frame| frame.function()),
        };
        match function {
            Some(function) if function.info().source.as_deref() == Some(SCRIPT_NAME) => {
                function.set_environment(environment)?;
                Ok(Some(function))
            }
            _ => Err(mlua::Error::runtime(
                "setfenv can change only the script's own functions",
            )),
        }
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
            for key, value in pairs(handle:headers()) do handle:logInfo(key .. value) end
            handle:headers():replace("x-seen", "yes")
            local call = { [":method"] = "GET", [":path"] = "/", [":authority"] = "a" }
            local headers, body = handle:httpCall("cluster", call, "", 1000)
            if handle:streamInfo():dynamicMetadata():get("filter") and string.find(body, "^%w+") then
                handle:respond({ [":status"] = "403" }, "no " .. os.date("!%Y"))
            end
            for chunk in handle:bodyChunks() do handle:logInfo("got " .. chunk:length()) end
            handle:logInfo("at " .. handle:timestampString())"#;
        assert_eq!(on_request(used), Ok(()));
    }

    #[test]
    fn response_after_a_streamed_body_is_refused() {
        let refusal = on_request("for _ in handle:bodyChunks() do end handle:respond({[':status'] = '403'})");
        assert!(refusal.unwrap_err().contains("can't follow bodyChunks()"));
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
            ("io.open('/etc/passwd')", "allowedPaths"),
            ("os.getenv('HOME')", "allowedEnvVars"),
            ("io.popen('ls')", "popen"),
            ("loadstring('return 1')", "loadstring"),
            ("debug.sethook()", "sethook"),
            ("handle:headers():add('x-id', nil)", "text is expected"),
            ("error({})", "raises a table"),
            ("coroutine.wrap(function() while true do end end)()", "too long"),
            (
                "coroutine.resume(coroutine.create(function() while true do end end))",
                "too long",
            ),
            (
                "local function fork() for _ = 1, 9 do pcall(coroutine.wrap(fork)) end end fork()",
                "too long",
            ),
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
            ("setfenv(io.open, {})", "setfenv"),
            (
                "table.insert(setmetatable({}, {__len = function() return 2^30 end}), 1, 1)",
                "too long",
            ),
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
    fn error_that_a_value_of_the_request_may_cause_does_not_reject() {
        for body in [
            "handle:logInfo(handle:headers():get(':authority'):match('^(%w+)%.shop$') .. '!')",
            "assert(tonumber(handle:headers():get('content-length')) > 0)",
            "handle:logInfo(handle:streamInfo():dynamicMetadata():get('jwt').claims.sub)",
            "handle:logInfo(handle:streamInfo():dynamicMetadata():get('jwt'):lower())",
            "for _, name in ipairs(handle:filterContext():get('names')) do handle:logInfo(name) end",
            "local call = {[':method'] = 'GET', [':path'] = '/', host = 'a'} \
             local headers = handle:httpCall('a', call, '', 1) handle:headers():add('x-user', headers['x-user'])",
            "local path = handle:headers():get(':path'):match('^/api(.*)') \
             handle:httpCall('a', {[':method'] = 'GET', [':path'] = path, host = 'a'}, '', 1)",
            "if handle:body():getBytes(0, 1) == '{' then parsed = {} end handle:logInfo(parsed.name)",
            "if handle:headers():get(':method') == 'GET' then handle:unknown() end",
            "pcall(handle.respond, handle, {[':status'] = '403'}) handle:unknown()",
        ] {
            assert_eq!(on_request(body), Ok(()), "{body}");
        }
    }

    #[test]
    fn error_that_no_value_of_the_request_can_prevent_rejects_after_a_value_was_read() {
        for (body, expected) in [
            ("handle:unknown()", "method 'unknown'"),
            ("path:split('/')", "method 'split'"),
            (
                "handle:httpCall('a', {[':method'] = 'GET', host = 'a'}, '', 1)",
                "needs the header :path",
            ),
            (
                "local info = handle:streamInfo() handle:body() info:protocol()",
                "get it again",
            ),
            ("json.decode(path)", "global 'json'"),
            ("return envoy.lua.ResponseStatus.Continue", "global 'envoy'"),
            ("os.execute(path)", "field 'execute'"),
            ("io.open(path)", "allowedPaths"),
            ("require('cjson')", "module cjson"),
            ("while path do end", "too long"),
            ("while true do path = path .. path end", "memory"),
        ] {
            let error = on_request(&format!("local path = handle:headers():get(':path') {body}")).unwrap_err();
            assert!(error.contains(expected), "{body}: {error}");
        }
    }

    #[test]
    fn refusal_names_the_test_request_and_the_setting_unless_the_syntax_is_wrong() {
        let setting = "lua.validationType: InsecureSyntax";
        let error = on_request("handle:unknown()").unwrap_err();
        let request = "envoy_on_request fails on a test request for lua-validation.example/lua-validation (method TEST";
        assert!(error.starts_with(request) && error.contains(setting), "{error}");

        let loading = "local started = os.time() .. nil function envoy_on_request() end";
        let error = check(loading, LuaCheck::Run(None)).unwrap_err();
        assert!(error.contains("while it loads") && error.contains(setting), "{error}");

        assert!(!on_request("if x").unwrap_err().contains(setting));
    }

    #[test]
    fn entry_point_in_a_comment_is_ignored_but_a_local_or_plural_one_is_rejected() {
        let beside_response = |code: &str| {
            check(
                &format!("{code}\nfunction envoy_on_response(handle) end"),
                LuaCheck::Run(None),
            )
        };
        assert_eq!(beside_response("-- function envoy_on_request(handle) end"), Ok(()));
        for code in [
            "local function envoy_on_request(handle) end",
            "function envoy_on_requests(handle) end",
        ] {
            assert!(beside_response(code).unwrap_err().contains("not a global"), "{code}");
        }
        assert_eq!(
            check("-- envoy_on_request", LuaCheck::Run(None)),
            Err(NO_ENTRY_POINT.to_owned())
        );
    }

    #[test]
    fn finalizer_of_a_script_never_runs() {
        let body = "setmetatable({}, {__gc = function() finalized = true end})
            for _ = 1, 200 do local garbage = ('x'):rep(1e5) end
            assert(not finalized)";
        assert_eq!(on_request(body), Ok(()));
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
