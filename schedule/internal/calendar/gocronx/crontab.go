package gocronx

import (
	"reflect"

	"github.com/go-co-op/gocron/v2"
)

var cronJobType = reflect.TypeOf(gocron.CronJob("", false))

// IsCronJob reports whether a definition comes from gocron.CronJob.
func IsCronJob(when gocron.JobDefinition) bool { return reflect.TypeOf(when) == cronJobType }

// CrontabOf returns the arguments that were passed to gocron.CronJob, even if gocron cannot parse
// the text.
//
// It tries which of the definition's strings, and which value of withSeconds, give an equal
// definition. Probe would show the text too, but starts a scheduler for each row of a Source.
func CrontabOf(when gocron.JobDefinition) (text string, withSeconds bool, err error) {
	for _, text := range stringFields(when) {
		for _, withSeconds := range []bool{false, true} {
			if reflect.DeepEqual(when, gocron.CronJob(text, withSeconds)) {
				return text, withSeconds, nil
			}
		}
	}
	return "", false, versionError("it does not show the arguments of CronJob")
}

// stringFields returns the values of a definition's fields of type string.
func stringFields(when gocron.JobDefinition) (values []string) {
	v := reflect.Indirect(reflect.ValueOf(when))
	if v.Kind() != reflect.Struct {
		return nil
	}
	for _, f := range v.Fields() {
		if f.Kind() == reflect.String {
			values = append(values, f.String())
		}
	}
	return values
}
