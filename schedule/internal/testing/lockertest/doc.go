// Package lockertest answers one question: what do the tests of packages locker and wrapper share?
//
// They use a Locker through package schedule, as a program does, in the time of testing/synctest.
package lockertest
