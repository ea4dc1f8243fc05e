// Package quiet turns off go-redis' log in each program that imports it. go-redis logs every failed
// dial, and tests stop nodes all the time, so its lines would bury a failure.
//
// The packages that start servers for tests import it. The library never does: go-redis has one
// logger for the whole process, which belongs to the application.
package quiet

import "github.com/redis/go-redis/v9/logging"

// Setting the logger later would race with clients that use it.
func init() { logging.Disable() }
