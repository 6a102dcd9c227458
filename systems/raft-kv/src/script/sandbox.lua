-- Builds the environment of scripts, and returns the function that runs one.
-- The interpreter is reused, so nothing that a script can reach may be writable.
local host = ...
local error, next, pcall, rawget, rawset, type = error, next, pcall, rawget, rawset, type

-- Executes a command for the current script. Returns its reply, and whether that is an error.
local execute

local redis = {
  pcall = function(...) return (execute(...)) end,
  sha1hex = host.sha1hex,
  log = function() end,
  LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3,
  replicate_commands = function() return true end,
  -- Every write is replicated, whatever a script asks for.
  set_repl = function() end,
  REPL_NONE = 0, REPL_AOF = 1, REPL_REPLICA = 2, REPL_SLAVE = 2, REPL_ALL = 3,
  breakpoint = function() return false end,
  debug = function() end,
  REDIS_VERSION = '7.0.15', REDIS_VERSION_NUM = 0x07000f,
}

function redis.call(...)
  local reply, is_error = execute(...)
  if is_error then error(reply) end
  return reply
end

local WRONG_ARGUMENTS = 'ERR wrong number or type of arguments'

function redis.status_reply(text)
  return type(text) == 'string' and { ok = text } or { err = WRONG_ARGUMENTS }
end

function redis.error_reply(text)
  if type(text) ~= 'string' then return { err = WRONG_ARGUMENTS } end
  text = text:gsub('^%-', '')
  return { err = text:find(' ', 1, true) and text or 'ERR ' .. text }
end

function redis.setresp(version)
  if version ~= 2 then error('scripts support only RESP2', 2) end
end

-- A script must not survive its limits by catching their errors.
local function checked(ok, ...)
  if ok then return true, ... end
  local problem = ...
  if host.is_exhausted(problem) then error(problem, 0) end
  if type(problem) == 'table' and rawget(problem, 'err') then return false, problem.err end
  return false, type(problem) == 'userdata' and host.describe(problem) or problem
end

local function guarded_pcall(...)
  return checked(pcall(...))
end

-- The contents of each read-only table, by its empty proxy.
local proxies = {}

local function deny()
  error('Attempt to modify a readonly table', 2)
end

local function readonly(contents)
  local proxy = setmetatable({}, { __index = contents, __newindex = deny, __metatable = false })
  proxies[proxy] = contents
  return proxy
end

-- Guards a function that bypasses `__newindex`.
local function writing(write)
  return function(target, ...)
    if proxies[target] then deny() end
    return write(target, ...)
  end
end

-- Returns the table that a function which bypasses `__index` should read.
local function contents_of(target, function_name)
  if type(target) ~= 'table' then
    local problem = "bad argument #1 to '%s' (table expected, got %s)"
    error(problem:format(function_name, type(target)), 3)
  end
  return proxies[target] or target
end

local function proxy_next(target, key)
  return next(contents_of(target, 'next'), key)
end

getmetatable('').__metatable = false
string.dump = nil
table.insert = writing(table.insert)

local globals = {
  next = proxy_next,
  -- The script receives the iterator's state, which must therefore be the proxy.
  pairs = function(target)
    return contents_of(target, 'pairs') == target and next or proxy_next, target, nil
  end,
  rawget = function(target, key) return rawget(contents_of(target, 'rawget'), key) end,
  pcall = guarded_pcall,
  rawset = writing(rawset),
  -- The handler runs after the stack has unwound, where the time limit applies to it.
  xpcall = function(body, handler)
    return (function(ok, ...)
      if ok then return true, ... end
      return false, handler((...))
    end)(guarded_pcall(body))
  end,
}
for name in ([[assert error getmetatable ipairs rawequal select setmetatable
               tonumber tostring type unpack _VERSION]]):gmatch('%S+') do
  globals[name] = _G[name]
end
for name, library in pairs({
  redis = redis, string = string, table = table, math = math, cjson = host.cjson, bit = host.bit,
  cmsgpack = host.cmsgpack, struct = host.struct,
}) do
  globals[name] = readonly(library)
end
setmetatable(globals, {
  __index = function(_, name)
    error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
  end,
})
globals._G = readonly(globals)

return function(script, keys, args, commands)
  execute, globals.KEYS, globals.ARGV = commands, keys, args
  return xpcall(setfenv(script, globals._G), host.locate)
end
