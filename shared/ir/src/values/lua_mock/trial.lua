-- Calls a script's functions, and decides which of their errors reject the script.
--
-- The values of the test request are made up. Once a script has read one, an error proves nothing about real requests,
-- unless no value could have prevented it.

local spend, source = ...

-- The mock's own copy of Lua's library. A script may change the globals, and never gets this one.
local lua = {}
for name, value in pairs(_G) do
  lua[name] = value
end
for _, name in ipairs({ "bit32", "coroutine", "math", "string", "table" }) do
  lua[name] = {}
  for key, value in pairs(_G[name]) do
    lua[name][key] = value
  end
end
local _ENV = lua

local trial = { lua = lua, spend = spend }
local has_read_made_up_value = false
local has_responded = false
local refusal = nil

-- Returns its arguments, which stand for values that only a real request has.
function trial.made_up(...)
  has_read_made_up_value = true
  return ...
end

-- Raises an error that rejects the script, whatever it has read.
function trial.refuse(message)
  refusal = message
  error(message, 0)
end

-- Raises the error for a table without `key`. If the script has that key anywhere, a real request may give it a value.
function trial.lacks_key(key, message)
  local is_written = string.find(source, "%[%s*[\"']" .. key .. "[\"']%s*%]%s*=[^=]")
  if is_written then error(message, 0) end
  trial.refuse(message)
end

-- Ends the script's function, as Envoy does after `respond()`.
function trial.respond()
  has_responded = true
  error("the script has responded", 0)
end

-- Returns the results of a protected call. No such call catches the instruction limit or a response.
function trial.caught(...)
  spend(0)
  if has_responded then trial.respond() end
  return ...
end

-- Whether the script may assign `name` or define a function of that name, in any branch.
local function is_defined(name)
  local word = "%f[%w_]" .. name
  return string.find(source, word .. "%s*[=,]") or string.find(source, "function%s+[%w_.:]-" .. word .. "%s*%(")
end

-- Whether the interpreter's `message` is about a global or a function that exists for no request.
local function is_about_unknown_name(message)
  local action, kind, name = string.match(message, "attempt to (%a+) (%a+) '([%w_]+)' %(a nil value%)$")
  if name == nil or is_defined(name) then return false end
  if kind == "global" then return true end
  -- A made-up table may be a string in a real request.
  return action == "call" and (kind == "method" or kind == "field") and string[name] == nil
end

local function rejects(failure)
  if not has_read_made_up_value then return true end
  if type(failure) ~= "string" then return false end
  return failure == refusal or failure == "not enough memory" or is_about_unknown_name(failure)
end

-- Calls an entry point, and raises its error if that rejects the script.
function trial.call(entry_point, handle)
  local succeeded, failure = pcall(entry_point, handle)
  spend(0)
  if has_responded then
    has_responded = false
  elseif not succeeded and rejects(failure) then
    -- The text of a table or a function has an address, which differs between runs.
    local has_text = type(failure) == "string" or type(failure) == "userdata"
    error(has_text and failure or "the script raises a " .. type(failure), 0)
  end
end

return trial
