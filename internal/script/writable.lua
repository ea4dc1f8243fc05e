-- writable: fails if this node refuses every lock: at maxmemory, after a failed save, without a
-- permission, or because the keys of a lock are on several shards. It has the keys of acquire.lua,
-- and the commands with which that script takes a free lock. It changes nothing, because Redis
-- refuses a command before it checks whether the key exists.
--
-- KEYS  1 a lock that never exists  2 its hash, which never exists either  3 ql:node
--
-- Reply: "+"
redis.call('SET', KEYS[1], '', 'XX')
redis.call('TIME')
redis.call('HGET', KEYS[2], 'token')
redis.call('PTTL', KEYS[2])
redis.call('PEXPIRE', KEYS[2], 1)
-- HSET has no form that changes nothing. Redis 7.0 and later can say whether it would be denied.
if redis.acl_check_cmd and not redis.acl_check_cmd('HSET', KEYS[2], 'token', '0') then
  return redis.error_reply("NOPERM this user has no permissions to run the 'hset' command")
end
return '+'
