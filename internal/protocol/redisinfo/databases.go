package redisinfo

import (
	"regexp"
)

// keyspaceLine matches the line of INFO for a database that has keys.
var keyspaceLine = regexp.MustCompile(`(?m)^db(\d+):keys=[1-9]`)

// DatabasesWithKeys returns the numbers of the databases that have keys, by a reply to INFO.
func DatabasesWithKeys(info string) (numbers []string) {
	for _, match := range keyspaceLine.FindAllStringSubmatch(info, -1) {
		numbers = append(numbers, match[1])
	}
	return numbers
}
