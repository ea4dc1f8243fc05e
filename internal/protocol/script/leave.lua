-- leave: removes a client from the wait queue. If the lock is free, a release may just have
-- notified that client, so the notification is repeated for the remaining ones.
--
-- A late copy can take a waiting client out of the queue until its next try. It grants nothing.
--
-- notify.lua is prepended to this script.
-- KEYS  1 lock  2 wait queue (see await.lua)
-- ARGV  1 the client's channel
--       2 a text that identifies this wait; '' notifies no client, because this one has the lock
--
-- Reply: +
if try('ZREM', KEYS[2], ARGV[1]) == 1 and ARGV[2] ~= '' and try('PTTL', KEYS[1]) == -2 then
  notify(KEYS[2], ARGV[2])
end
return '+'
