package mutants

import "slices"

// All lists every mutant. The tables are grouped by the code that their mutants change.
var All = slices.Concat(voteMutants, quorumMutants, memberMutants, guardMutants, ledgerMutants,
	nodeMutants, scriptMutants, redlockMutants, specMutants, scheduleMutants, recoveryMutants,
	electorMutants, evictionMutants, spareMutants, sqlMutants, retryMutants, waitMutants, slotMutants,
	requestMutants, controlMutants, protocolMutants, simMutants, clusterMutants, joiningMutants,
	precedenceMutants, bidMutants, takeoverMutants, overloadMutants, nightMutants, nightSimMutants,
	listsMutants, planMutants, sourceMutants, editMutants, rosterMutants, stallMutants, onceMutants,
	historyMutants, recountMutants, repeatMutants, traceMutants,
	failoverMutants, unfiredMutants, hotNameMutants,
	keyHookMutants, serverMutants, accessMutants, datasetMutants, driverMutants,
	countedMutants, handoverMutants, causeMutants, jumpMutants, forgetMutants,
	answerMutants)

// shortRun limits the lock simulation to 600 fixed schedules. It stops at the first that fails.
var shortRun = []string{"QUORUMLOCK_SEEDS=600", "QUORUMLOCK_SEED=1"}

// moreSeeds is for a fault that the default seeds of the tick simulation do not always reach.
var moreSeeds = []string{"QUORUMLOCK_SEEDS=50"}

// operatorSeeds is moreSeeds for TestOperator, whose seeds take much longer.
var operatorSeeds = []string{"QUORUMLOCK_SEEDS=8"}
