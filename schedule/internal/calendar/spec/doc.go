// Package spec answers one question: when does a job fire?
//
// A tick is identified by its job and its scheduled time, so all replicas must compute the same
// times. gocron's own times depend on when a process started. [New] therefore converts a gocron
// job definition into a [Spec], whose times depend only on the schedule, or rejects the definition
// if that is impossible, as with a random interval.
//
// Each Spec has a calendar that computes its times:
//
//   - An interval fires at its multiples since the Unix epoch.
//   - A crontab, and a daily, weekly or monthly job, follow fixed rules for daylight saving time.
//   - A one-time job has a list of times.
//
// A Scheduler's gocron follows the calendar through [Spec.GocronJob], and a user's gocron through
// [Spec.AdaptJob]. The scan for missed ticks reads the same calendar through [Spec.PastTimes].
// [Spec.Description] is the text by which the nodes recognize a schedule. The package reads no
// clock and sends nothing to the nodes.
package spec
