-- The API of Envoy's Lua filter, with the values of the test request. Returns the handles for the request and for the
-- response.
--
-- The values are unusual on purpose. A branch for one method, path or status stays untested, as in Envoy Gateway.

local trial, method, host, path, placeholder = ...
local globals = _G
local _ENV = trial.lua
local made_up = trial.made_up

local STATUS = "299"

globals.EnvoyTimestampResolution = { MILLISECOND = 0, MICROSECOND = 1 }

local function nothing() end

local function text(value)
  if type(value) ~= "string" and type(value) ~= "number" then
    error("text is expected here, not " .. type(value), 3)
  end
  return tostring(value)
end

local function takes_text(_, value) text(value) end

-- The objects that the script can use, by what they stand for. Envoy invalidates them whenever the script waits.
local issued = {}
local is_stale = {}

local function wait()
  for _, instance in pairs(issued) do
    is_stale[instance] = true
  end
  issued = {}
end

-- A method that returns another object of the API, with the methods of `prototype`.
local function returns(prototype)
  return function()
    issued[prototype] = issued[prototype] or setmetatable({}, getmetatable(prototype))
    return issued[prototype]
  end
end

-- The same for an object that stays valid while the script waits.
local function returns_lasting(value)
  return function() return value end
end

local function require_valid(instance)
  if is_stale[instance] then
    trial.refuse("an object is invalid after the script has waited for a body or a call: get it again")
  end
end

-- An object with these `methods`, and with a method for each of the made-up `values`.
local function object(methods, values)
  for name, value in pairs(values or {}) do
    methods[name] = function() return made_up(value) end
  end
  for _, level in ipairs({ "Trace", "Debug", "Info", "Warn", "Err", "Critical" }) do
    methods["log" .. level] = takes_text
  end
  local checked = {}
  for name, method in pairs(methods) do
    checked[name] = function(instance, ...)
      require_valid(instance)
      return method(instance, ...)
    end
  end
  checked.__index = checked
  return setmetatable({}, checked)
end

-- Iterates over a copy of `entries`, without the removed ones. The order of `next` differs between runs.
local function sorted_pairs(entries)
  local keys = {}
  for key, value in pairs(entries) do
    if value then keys[#keys + 1] = key end
  end
  table.sort(keys)
  local index = 0
  return made_up(function()
    index = index + 1
    return keys[index], entries[keys[index]]
  end)
end

-- A header map that has every header, until the script removes it.
local function header_map(entries)
  local is_iterating = false
  local function value_of(name)
    local value = entries[string.lower(name)]
    if value == nil then return made_up(placeholder) end
    return made_up(value or nil)
  end
  local function change(name, value)
    if is_iterating then trial.refuse("headers can't be changed before pairs() has ended: collect the names first") end
    entries[string.lower(name)] = value
  end
  local function set(_, name, value) change(text(name), text(value)) end
  local function iterate()
    if is_iterating then trial.refuse("pairs() can't begin before an earlier pairs() of the same headers has ended") end
    is_iterating = true
    local next_header = sorted_pairs(entries)
    return function()
      local name, value = next_header()
      is_iterating = name ~= nil
      return name, value
    end
  end
  return object({
    add = set,
    replace = set,
    remove = function(_, name) change(text(name), false) end,
    get = function(_, name) return value_of(text(name)) end,
    getAtIndex = function(_, name, index)
      local value = value_of(text(name))
      return index == 0 and value or nil
    end,
    getNumValues = function(_, name) return value_of(text(name)) and 1 or 0 end,
    setHttp1ReasonPhrase = takes_text,
    __pairs = iterate,
  })
end

-- A method that returns the valid header object for `entries`.
local function returns_headers(entries)
  entries["x-test"] = placeholder
  return function()
    issued[entries] = issued[entries] or header_map(entries)
    return issued[entries]
  end
end

local function get_placeholder(_, key)
  text(key)
  return made_up(placeholder)
end

local function get_table(_, key)
  text(key)
  return made_up({})
end

local function no_pairs() return sorted_pairs({}) end

local metadata = object({ get = get_placeholder, __pairs = no_pairs })

local namespaces = {}
local dynamic_metadata = object({
  get = function(_, namespace) return made_up(namespaces[text(namespace)] or {}) end,
  set = function(_, namespace, key, value)
    namespace = text(namespace)
    namespaces[namespace] = namespaces[namespace] or {}
    namespaces[namespace][text(key)] = value
  end,
  __pairs = function() return sorted_pairs(namespaces) end,
})

local buffer = object({ setBytes = function(_, bytes) return #text(bytes) end }, {
  length = #placeholder,
  getBytes = placeholder,
})

local certificate = object({
  parsedSubjectPeerCertificate = returns(object({}, { commonName = placeholder, organizationName = { placeholder } })),
}, {
  peerCertificatePresented = true,
  peerCertificateValidated = false,
  uriSanLocalCertificate = { placeholder },
  uriSanPeerCertificate = { placeholder },
  dnsSansLocalCertificate = { host },
  dnsSansPeerCertificate = { host },
  oidsLocalCertificate = { "1.2" },
  oidsPeerCertificate = { "1.2" },
  sha256PeerCertificateDigest = "00",
  sha256PeerCertificateIssuerDigest = "00",
  serialNumberPeerCertificate = "00",
  serialNumberPeerCertificateIssuer = "00",
  issuerPeerCertificate = "CN=" .. placeholder,
  subjectPeerCertificate = "CN=" .. placeholder,
  subjectLocalCertificate = "CN=" .. placeholder,
  urlEncodedPemEncodedPeerCertificate = placeholder,
  urlEncodedPemEncodedPeerCertificateChain = placeholder,
  validFromPeerCertificate = 0,
  expirationPeerCertificate = 4102444800,
  sessionId = "00",
  ciphersuiteId = "0x1301",
  ciphersuiteString = "TLS_AES_128_GCM_SHA256",
  tlsVersion = "TLSv1.3",
})

local stream_info = object({
  dynamicMetadata = returns(dynamic_metadata),
  dynamicTypedMetadata = get_table,
  filterState = returns(object({ get = get_placeholder, set = takes_text })),
  downstreamSslConnection = returns(certificate),
  drainConnectionUponCompletion = nothing,
}, {
  protocol = "HTTP/2",
  routeName = placeholder,
  virtualClusterName = placeholder,
  requestedServerName = host,
  downstreamLocalAddress = "192.0.2.1:443",
  downstreamDirectLocalAddress = "192.0.2.1:443",
  downstreamRemoteAddress = "192.0.2.2:1024",
  downstreamDirectRemoteAddress = "192.0.2.2:1024",
})

local connection_stream_info = object({
  dynamicMetadata = returns(object({ get = get_table, __pairs = no_pairs })),
  dynamicTypedMetadata = get_table,
})

local stats = object({
  counter = returns_lasting(object({ inc = nothing, add = nothing }, { value = 1 })),
  gauge = returns_lasting(
    object({ inc = nothing, dec = nothing, add = nothing, sub = nothing, set = nothing }, { value = 1 })
  ),
  histogram = returns_lasting(object({ recordValue = nothing })),
})

local CALL_OPTIONS = {
  asynchronous = true,
  timeout_ms = true,
  trace_sampled = true,
  return_duplicate_headers = true,
  send_xff = true,
}

local function require_call_headers(headers)
  local names = {}
  for name in next, headers do
    names[string.lower(tostring(name))] = true
  end
  names[":authority"] = names[":authority"] or names.host
  for _, name in ipairs({ ":method", ":path", ":authority" }) do
    if not names[name] then trial.lacks_key(name, "httpCall() needs the header " .. name) end
  end
end

local function require_call_options(options)
  if type(options) ~= "table" then
    if (tonumber(options) or -1) < 0 then error("httpCall() needs a timeout or a table of options", 3) end
    return
  end
  for name in next, options do
    if not CALL_OPTIONS[name] then trial.refuse("httpCall() has no option " .. tostring(name)) end
  end
end

local function http_call(_, cluster, headers, body, options, is_asynchronous)
  text(cluster)
  if type(headers) ~= "table" then error("httpCall() needs a table of headers", 2) end
  require_call_headers(headers)
  if body ~= nil then text(body) end
  require_call_options(options)
  if type(options) == "table" then is_asynchronous = options.asynchronous end
  if not is_asynchronous then wait() end
  return made_up({ [":status"] = STATUS }, placeholder)
end

local function respond(_, headers, body)
  if type(headers) ~= "table" or headers[":status"] == nil then
    error("respond() needs a table with :status", 2)
  end
  if body ~= nil then text(body) end
  trial.respond()
end

local function respond_too_late()
  trial.refuse("respond() is not available in envoy_on_response: change the response's headers and body")
end

local function recode(_, value) return made_up(text(value)) end

local request_headers = returns_headers({ [":method"] = method, [":authority"] = host, [":path"] = path })

local function handle(headers, responder)
  local has_body = false
  local function after_body(method)
    return function()
      if not has_body then wait() end
      has_body = true
      return method()
    end
  end
  local is_streamed = false
  local function body_chunks()
    local chunks = { buffer, buffer }
    return function()
      is_streamed = true
      return table.remove(chunks)
    end
  end
  -- Envoy has passed on the headers and each chunk.
  local function unless_streamed(name, method)
    return function(...)
      if is_streamed then trial.refuse(name .. "() can't follow bodyChunks(): read the body with body()") end
      return method(...)
    end
  end
  return object({
    headers = headers,
    requestHeaders = request_headers,
    trailers = after_body(returns_headers({})),
    body = unless_streamed("body", after_body(returns(buffer))),
    bodyChunks = after_body(body_chunks),
    metadata = returns(metadata),
    filterContext = returns(metadata),
    route = returns(object({ metadata = returns(metadata) })),
    virtualHost = returns(object({ metadata = returns(metadata) })),
    streamInfo = returns(stream_info),
    connection = returns(object({ ssl = returns(certificate) })),
    connectionStreamInfo = returns(connection_stream_info),
    stats = returns(stats),
    httpCall = http_call,
    respond = unless_streamed("respond", responder),
    base64Escape = recode,
    base64Decode = recode,
    importPublicKey = returns(object({}, { get = placeholder })),
    verifySignature = function() return made_up(true, "") end,
    setUpstreamOverrideHost = takes_text,
    clearRouteCache = nothing,
  }, {
    timestamp = 1767225600000,
    timestampString = "1767225600000",
  })
end

return handle(request_headers, respond), handle(returns_headers({ [":status"] = STATUS }), respond_too_late)
