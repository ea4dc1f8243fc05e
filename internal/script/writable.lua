-- writable: fails if this node takes no writes, as at maxmemory or after a failed save. It changes
-- nothing: Redis refuses a command before it looks at the key.
--
-- KEYS  1 a key that never exists
--
-- Reply: "+"
redis.call('SET', KEYS[1], '', 'XX')
return '+'
