// Package timing answers one question: how long does a request wait, and for what? It derives the
// waits from the two [Limits] of a client. It reads no clock, and imports only package time.
//
// # Terms
//
// A request is one command to one node, and a round sends it to several nodes. A bid is the rounds
// that ask for a lock with one owner token. A try is a few bids: TryLock makes one try, and Lock as
// many as it needs. A node is silent while it neither answers nor returns an error.
// In package claim, a try is a single bid together with its commit. In the code, only a start of a
// tick is called an attempt, as in schedule.WithAttempts. Error texts use the word in its everyday
// sense.
//
// # The waits
//
// R is Limits.RequestTimeout, which users know as NodeTimeout, and M is Limits.MinorityWait. With
// several nodes and the default TTL of 10 s, R is 2.5 s and M is 250 ms. If the user sets
// NodeTimeout, M equals R. The last column names the code that has the exact rule and its reason.
//
//	Wait           Length                       When it ends                    See
//
//	request        R, at most TTL/4             the node counts as failed       ForRequest
//	minority       M, or twice the time that    the call goes on without the    ForMinority
//	               the majority took            silent nodes
//	split vote     2 minority waits, if a node  the leading contender stops     ForSplit
//	               has failed; the rest of the  asking
//	               try otherwise, or if M = R
//	stale refusal  one more minority wait       the refusal stands, and the     bid.Reconsider
//	                                            lock counts as held
//	retry pause    4 rounds for each bid        the next bid starts             RetryPause
//	               so far; often only M/4
//	               beside a silent node, and
//	               for Lock beside a failed one
//	try            2 requests                   TryLock returns ErrNoQuorum     ForTry
//	first check    2 R from the call, for the   the same                        redlock.try
//	               lists of a new client
//	queue          half of the try              the same, with nothing sent     ForQueue
//	between tries  20 ms to 500 ms; up to 15 s  Lock tries again                redlock.waiter
//	               while the lock is held
//	unlock         2 R, and at most R after     Unlock returns ErrNoQuorum      ForUnlock
//	               the release is sent
//
//	breaker        R for a batch of requests    the breaker opens, and further  member.breaker
//	                                            requests fail at once
//	probe          10 ms, doubling to 500 ms    a probe is sent; an answer      FirstProbeDelay
//	                                            closes the breaker
//	connection     the rest of the request      the request fails, but the      goredis.pool
//	                                            dial goes on
//	dial           ConnectTimeout, default 5 s  the dial fails                  goredis.pool
//
//	claim          2 R, within the tick's time  the bid fails                   claim.Claimer
//	claim's TTL    Grace/4 (20 ms to 1 s), or   a commit no longer counts       claim.Claimer
//	               8 slow rounds; at most 4 R
//	commit         the claim's validity; R if   this claim does not start the   jobstore.Store.
//	               all voters are silent        tick                            CommitTick
//	claim's pause  2 ms, doubling to 50 ms;     the tick is claimed again       claim.Claimer
//	               longer after a split vote
//
// The packages are internal/nodes/member, internal/redis/goredis and
// schedule/internal/tick/claim. The waits of a claim also depend on its tick, so timing.go in that
// last package derives them.
//
// # How they meet
//
//   - Answers end a wait. A round returns as soon as further answers cannot change its outcome.
//   - R is long, so that a slow majority still grants locks. M is short, so that a silent minority
//     costs little. M therefore applies only once a majority has answered, although it counts from
//     the start of the bid. The wait of a split vote counts from the majority's answer, so it
//     overlaps the minority wait.
//   - The end of the minority wait opens no breaker. A lock request stays in flight until its own
//     deadline, and a key that it sets late is released or becomes part of the lock.
//   - A batch opens the breaker only if one of its requests is still waiting. If all have expired
//     earlier, as with a short TTL, that is left to a later batch or to the health check. It
//     can happen with any TTL, because a request's time starts before its batch is sent.
//   - Between M and R, a silent node's breaker is still closed. Bids and reads that begin then
//     skip the minority wait, so the node delays only the first calls. The wait of a split vote is
//     never skipped, even if the breaker is open.
//   - Bids also skip the minority wait for a node whose last answer took longer than that wait.
//     A slow answer at 12:00:00 counts until 12:00:15, and then only if health checks are slow too.
//   - A try outlasts a request, so TryLock can ask again after a dead connection was replaced.
//   - A dial outlasts the request that started it, or a distant node could never be connected.
//   - A claim's TTL can be far below R. Its requests still get R, because even a late answer shows
//     how slow the nodes are, and the next claim then gets a longer TTL.
//
// # TryLock beside a silent node
//
// If a majority grants the lock, or names one holder, TryLock returns at once. If a majority has
// voted but disagrees, the silent node gets the minority wait and then counts as failed. The votes
// are now split: the leading contender asks again, and the others release their keys, pause and
// start another bid. If the votes stay split for three bids, the error is ErrNoQuorum and
// not ErrHeld, because no holder is known to have a majority. A held lock gives the same result if
// its holder needs the silent node for a majority. Each bid that leads then takes about 2 M.
//
// If the node answers after all, and completes another client's majority, that client may already
// have yielded. A bid that has a node therefore asks the fast nodes once more, if their
// answers are by then older than their round trip.
//
// If too few nodes answer, there is no minority wait, and the requests time out. During the rest of
// its try, TryLock asks again as soon as a majority of the breakers is closed. A TryLock that finds
// too many breakers open from the start fails at once.
//
// # A commit without an answer
//
// A tick runs only if a majority confirms its commit while the claim is valid. Otherwise the record
// may be on the nodes or not, and only this replica knows that no run has started. It remembers the
// claim's owner token, releases the claim, and claims again while the tick has time left. It may
// overwrite a record with that token. Other replicas must take a record that may be on a majority
// for a run, so the tick can be lost with this replica, but does not run twice.
package timing
