package ticksim

import "time"

// A restartScene is a series of faults around one tick; see TestEmptyRestarts.
type restartScene struct {
	name        string
	play        func(*restartSim) // begins just before the tick
	want        tickOutcome       // with RepeatUnfinished
	reportsLoss bool              // the tick of the job without that option finishes or is reported

	// losesCount means that the nodes and a replica can lose the count of the starts together, again
	// and again. The guarantees then limit only the starts of each process.
	losesCount bool
}

// A tickOutcome is what must have happened to a tick by the end of a scene.
type tickOutcome struct {
	what  string
	holds func(*tickLog) bool
}

var (
	finishes = tickOutcome{"finishes without a report",
		func(h *tickLog) bool { return h.succeeded() && len(h.reports) == 0 }}
	finishesAtOnce = tickOutcome{"finishes in its only start",
		func(h *tickLog) bool { return finishes.holds(h) && len(h.runs) == 1 }}
	finishesInARepeat = tickOutcome{"is canceled with its lock, and finishes in a repeat",
		func(h *tickLog) bool { return finishes.holds(h) && !h.runs[0].complete }}
	finishesAfterRepeats = tickOutcome{"starts again, and finishes without a report",
		func(h *tickLog) bool { return finishes.holds(h) && len(h.runs) > 1 }}
	finishesAtAll = tickOutcome{"finishes", (*tickLog).completed}
	startsOnce    = tickOutcome{"starts once",
		func(h *tickLog) bool { return len(h.runs) == 1 }}
	neverStarts = tickOutcome{"neither starts nor is reported",
		func(h *tickLog) bool { return len(h.runs) == 0 && len(h.reports) == 0 }}
	isOnlyReported = tickOutcome{"does not start, and is reported once",
		func(h *tickLog) bool { return len(h.runs) == 0 && len(h.reports) == 1 }}
	usesUpItsStarts = tickOutcome{"uses up its starts, and is reported once",
		func(h *tickLog) bool { return len(h.runs) == repeatStarts && len(h.reports) == 1 }}
	// Nothing may know of a tick whose replica is lost together with its records.
	endsUnlessForgotten = tickOutcome{"finishes or is reported, unless its last replica is gone",
		func(h *tickLog) bool {
			if len(h.runs) == 0 {
				return false
			}
			last := h.runs[len(h.runs)-1]
			return h.completed() || len(h.reports) > 0 || last.by.goneBy(last.ended.Add(time.Minute))
		}}
)

// everyRun is more runs than any tick may have.
const everyRun = 30

var restartScenes = []restartScene{
	{name: "restart at the tick", want: finishesAtOnce, reportsLoss: true,
		play: func(s *restartSim) { s.restartAtTick(pick(s.rand, 0, 0, 3*time.Minute)) }},
	{name: "down until about the end of Grace", want: finishesAtOnce, reportsLoss: true,
		play: func(s *restartSim) { s.restartAtTick(grace - between(s.rand, 0, 2*maxSkew)) }},
	{name: "down for over an hour", want: isOnlyReported, reportsLoss: true,
		play: func(s *restartSim) { s.restartAtTick(repeatWithin) }},
	{name: "restart during the run", want: finishesInARepeat, reportsLoss: true,
		play: func(s *restartSim) { s.duringRuns(1, func(*process) { s.restartBriefly() }) }},
	{name: "restart a minute after the run", want: finishesAtOnce, reportsLoss: true,
		play: func(s *restartSim) {
			time.Sleep(restartRunTime + time.Minute)
			s.restartBriefly()
		}},
	{name: "restart during every run", want: finishes, reportsLoss: true,
		play: func(s *restartSim) { s.duringRuns(everyRun, func(*process) { s.restartBriefly() }) }},
	{name: "restart from an old snapshot during every run", want: finishes, reportsLoss: true,
		play: func(s *restartSim) {
			restore := s.takeSnapshots()
			s.duringRuns(everyRun, func(*process) { restore() })
		}},
	{name: "restart, empty or from an old snapshot, just after every run", want: finishesAtAll,
		play: func(s *restartSim) {
			restart := pick(s.rand, s.takeSnapshots(), s.restartBriefly)
			for i := 0; i < everyRun && s.awaitRun() != nil; i++ {
				time.Sleep(restartRunTime + between(s.rand, 0, time.Second))
				restart()
			}
		}},
	{name: "every runner is replaced", want: usesUpItsStarts, reportsLoss: true,
		play: func(s *restartSim) { s.duringRuns(everyRun, s.replace) }},
	{name: "restart at the tick, and every runner is replaced", want: usesUpItsStarts,
		play: func(s *restartSim) {
			s.restartAtTick(0)
			s.duringRuns(everyRun, s.replace)
		}},
	{name: "restart during the run, and the next runner is replaced", want: finishesAfterRepeats,
		play: func(s *restartSim) {
			s.duringRuns(1, func(*process) { s.restartBriefly() })
			s.duringRuns(1, s.replace)
		}},
	{name: "all replicas are replaced, and a restart during the next run",
		want: finishesAfterRepeats,
		play: func(s *restartSim) {
			s.duringRuns(1, func(*process) {
				for _, r := range s.members {
					s.replace(r.current)
				}
			})
			s.duringRuns(1, func(*process) { s.restartBriefly() })
		}},
	{name: "restarts, kills and deploys during every run", want: endsUnlessForgotten,
		losesCount: true, play: func(s *restartSim) { s.duringRuns(everyRun, s.mixFaults) }},
	{name: "Pause, and a restart at the tick", want: neverStarts, reportsLoss: true,
		play: func(s *restartSim) {
			s.act(opPause)
			s.restartAtTick(0)
			time.Sleep(time.Minute)
			s.act(opResume)
		}},
	{name: "a kill, Cancel and a restart", want: startsOnce,
		play: func(s *restartSim) {
			s.duringRuns(1, func(runner *process) {
				runner.crash("crashed")
				runner.replica.start()
				time.Sleep(2 * time.Second)
				s.act(opCancel)
				s.restartBriefly()
			})
		}},
}

// mixFaults restarts the nodes, replaces a process, or does both in either order.
func (s *restartSim) mixFaults(runner *process) {
	other := pick(s.rand, s.members...).current
	switch s.rand.IntN(5) {
	case 0:
		s.replace(runner)
	case 1:
		s.replace(runner)
		time.Sleep(between(s.rand, 0, 4*time.Second))
		s.restartBriefly()
	case 2:
		s.restartBriefly()
		s.replace(other)
	default:
		s.restartBriefly()
	}
}

// act calls an operation on repeatingJob, and gives the replicas time to learn of it.
func (s *restartSim) act(op operation) {
	(&operator{s.cluster, s.rand}).call(op, repeatingJob, time.Time{})
	time.Sleep(time.Second)
}
