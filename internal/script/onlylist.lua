-- onlylist: reports whether the client's list of nodes is still the only one. It writes nothing.
--
-- KEYS  1 ql:lists (see lists.lua)
-- ARGV  1 the client's list
--
-- Reply: "+" if the hash has the node's name, that list and nothing else; otherwise "m"
local fields = redis.call('HKEYS', KEYS[1])
local has = {}
for _, field in ipairs(fields) do has[field] = true end
return #fields == 2 and has.node and has[ARGV[1]] and '+' or 'm'
