// Package quiet disables the go-redis log in every program that imports it. go-redis logs every
// failed dial, and tests stop nodes all the time, so those lines would bury a test failure.
//
// The packages that start servers for tests import quiet. The library never does, because go-redis
// has one logger for the whole process, and that logger belongs to the application.
package quiet

import "github.com/redis/go-redis/v9/logging"

// Setting the logger later would race with clients that use it.
func init() { logging.Disable() }
