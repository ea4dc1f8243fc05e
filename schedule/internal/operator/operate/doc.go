// Package operate answers one question: how does an operator's action reach a job?
//
// [Do] reads the job from a majority of the nodes, and the action then writes one control record.
// For a manual run or a rerun, [Action.Request] also waits until a replica has taken the request.
// Package control is the replica's side.
package operate
