package fakenode

import (
	"hash/crc32"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// hscan implements HSCAN key cursor MATCH <prefix>* COUNT n. As in Redis, the cursor is a hash of
// the field, so a scan returns each field that exists throughout, whatever else is deleted.
func (v *view) hscan(key string, args []string) (next string, pairs []string) {
	cursor, _ := v.integer(args[0])
	count, _ := v.integer(args[4])
	prefix, fields := strings.TrimSuffix(args[2], "*"), v.fields(key)
	byPosition := make(map[int64][]string)
	for field := range fields {
		if position := int64(crc32.ChecksumIEEE([]byte(field))); position >= cursor {
			byPosition[position] = append(byPosition[position], field)
		}
	}
	for i, position := range slices.Sorted(maps.Keys(byPosition)) {
		if int64(i) == count {
			return strconv.FormatInt(position, 10), pairs
		}
		for _, field := range byPosition[position] {
			if strings.HasPrefix(field, prefix) {
				pairs = append(pairs, field, fields[field])
			}
		}
	}
	return "0", pairs
}
