// Package txresult answers one question: how does a wrapper of a job's function learn whether the
// job's transaction has committed? The commit follows the function's return, and can still fail.
//
// otelquorumlock is a separate module, and a user can upgrade the root module alone. So this
// package must keep its path, and the function Notify.
package txresult
