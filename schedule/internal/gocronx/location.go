package gocronx

import (
	"reflect"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// LocationOf returns the location of one of gocron's schedulers, also through a struct that embeds
// it. It returns nil for any other implementation, or if gocron has changed that field.
func LocationOf(s gocron.Scheduler) *time.Location {
	v := reflect.Indirect(reflect.ValueOf(s))
	if v.Kind() != reflect.Struct {
		return nil
	}
	api := reflect.TypeFor[gocron.Scheduler]()
	if v.Type().PkgPath() == api.PkgPath() {
		location, _ := field[*time.Location](v, "location")
		return location
	}
	for i := range v.NumField() {
		if f := v.Type().Field(i); f.Anonymous && f.IsExported() && f.Type == api {
			embedded, _ := v.Field(i).Interface().(gocron.Scheduler) // fails only for nil
			return LocationOf(embedded)
		}
	}
	return nil
}
