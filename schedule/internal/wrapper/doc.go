// Package wrapper answers one question: how does a gocron program run on several replicas?
//
// It implements the result of Locker.NewScheduler, and asks the nodes through [Claims].
package wrapper
