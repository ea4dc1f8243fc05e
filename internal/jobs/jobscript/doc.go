// Package jobscript answers one question: what runs inside Redis for jobs? It holds the scheduler's
// Lua scripts and parses their replies. The rules of package script apply to them too.
//
// Start with claim.lua and commit.lua. The hash of a job has the fencing counter of its claim lock,
// and these fields:
//
//	t<time>, from, request  commit.lua      tick records
//	e<time>                 result.lua      run results
//	r<time>                 retry.lua       failed calls of a run in progress
//	plan, zones             plan.lua        the schedule
//	first, former           former.lua      earlier schedules
//	writer, conflict        conflict.lua    replicas with different schedules
//	started                 announce.lua    when the youngest replica started
//	offsets                 offsets.lua     the offsets from WithSpread
//	waiting                 waiting.lua     ticks that wait for a run
//	owed, givenup           owed.lua        reports of a checkpoint
//	low                     drop.lua        how far the history is pruned
//	pruned                  pruned.lua      counts of pruned ticks
//	unrecorded              unrecorded.lua  ticks that were counted without a record
//	hold                    hold.lua        ticks that must not be pruned
//	gone                    marks.lua       how far records were evicted
package jobscript
