-- writable: fails if this node refuses writes, as it does at maxmemory or after a failed save. It
-- changes nothing, because Redis refuses the command before it checks whether the key exists.
--
-- KEYS  1 a key that never exists
--
-- Reply: "+"
redis.call('SET', KEYS[1], '', 'XX')
return '+'
