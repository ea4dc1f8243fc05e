package gocronx

import (
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"reflect"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// maxDigestDepth ends the walk through a value that refers to itself.
const maxDigestDepth = 16

var (
	digestSeed    = maphash.MakeSeed()
	gocronPackage = reflect.TypeFor[gocron.AtTime]().PkgPath()
	timeType      = reflect.TypeFor[time.Time]()
	locationType  = reflect.TypeFor[*time.Location]()
)

// Digest returns a hash of all that value refers to, including unexported fields. The value may
// contain job definitions, and Digest is much faster than Probe. Times are compared as instants,
// and time zones by name and offset. Digests are valid only within one process.
//
// If the value cannot be compared, such as a map or a function that is not gocron's, the result is
// random.
func Digest(value any) (sum uint64) {
	probeMu.Lock() // gocron may be sorting a slice of the definition
	defer probeMu.Unlock()
	defer func() {
		if recover() != nil {
			sum = rand.Uint64()
		}
	}()
	var h maphash.Hash
	h.SetSeed(digestSeed)
	digest(&h, reflect.ValueOf(value), 0)
	return h.Sum64()
}

// CheckDigest returns an error unless Digest can compare gocron's job definitions. Otherwise each
// load of a Source would take an unchanged row for an edited one.
func CheckDigest() error {
	noon := gocron.NewAtTimes(gocron.NewAtTime(12, 0, 0))
	return checkDigestOf(gocron.CronJob("@daily", false), gocron.DurationJob(time.Hour),
		gocron.DailyJob(1, noon), gocron.WeeklyJob(1, gocron.NewWeekdays(time.Monday), noon),
		gocron.MonthlyJob(1, gocron.NewDaysOfTheMonth(1), noon),
		gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(Never)))
}

func checkDigestOf(definitions ...gocron.JobDefinition) error {
	for _, when := range definitions {
		if first, second := Digest(&when), Digest(&when); first != second {
			return versionError(fmt.Sprintf("its %T has a field that cannot be compared", when))
		}
	}
	return nil
}

// digest writes v to h, or panics if v cannot be compared.
func digest(h *maphash.Hash, v reflect.Value, depth int) {
	depth++
	if depth > maxDigestDepth {
		panic("too deep")
	}
	if v.IsZero() {
		_ = h.WriteByte(0)
		return
	}
	_ = h.WriteByte(1)
	switch kind := v.Kind(); {
	case kind == reflect.Bool:
	case v.CanInt():
		writeNumber(h, v.Int())
	case v.CanUint():
		writeNumber(h, int64(v.Uint()))
	case kind == reflect.String:
		writeText(h, v.String())
	case kind == reflect.Struct:
		digestStruct(h, v, depth)
	case kind == reflect.Slice:
		writeNumber(h, int64(v.Len()))
		for i := range v.Len() {
			digest(h, v.Index(i), depth)
		}
	case v.Type() == locationType:
		zone := (*time.Location)(v.UnsafePointer())
		_, offset := time.Unix(0, 0).In(zone).Zone()
		writeText(h, zone.String())
		writeNumber(h, int64(offset))
	case kind == reflect.Pointer:
		digest(h, v.Elem(), depth)
	case kind == reflect.Interface:
		writeText(h, v.Elem().Type().String())
		digest(h, exported(v).Elem(), depth)
	case kind == reflect.Func && v.Type().PkgPath() == gocronPackage:
		// gocron keeps times and days in functions. That of a one-time job takes a job.
		var args []reflect.Value
		if v.Type().NumIn() == 1 {
			args = append(args, reflect.New(v.Type().In(0).Elem()))
		}
		digest(h, exported(v).Call(args)[0], depth)
	default:
		panic("not comparable")
	}
}

func digestStruct(h *maphash.Hash, v reflect.Value, depth int) {
	if !v.CanAddr() { // exported needs the addresses of the fields
		copied := reflect.New(v.Type()).Elem()
		copied.Set(v)
		v = copied
	}
	if v.Type() == timeType {
		t := (*time.Time)(v.Addr().UnsafePointer())
		writeNumber(h, t.Unix())
		writeNumber(h, int64(t.Nanosecond()))
		return
	}
	for i := range v.NumField() {
		digest(h, v.Field(i), depth)
	}
}

func writeNumber(h *maphash.Hash, n int64) { maphash.WriteComparable(h, n) }

func writeText(h *maphash.Hash, text string) {
	writeNumber(h, int64(len(text)))
	_, _ = h.WriteString(text)
}
