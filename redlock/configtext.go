package redlock

import (
	"fmt"
	"log/slog"
	"reflect"
	"strconv"
	"strings"

	"github.com/quorumlock/quorumlock/internal/redis/redisaddr"
)

// String shows the fields that are set, without passwords. A struct that embeds a Config inherits
// this method, GoString and LogValue.
func (cfg Config) String() string {
	var fields []string
	for field, value := range reflect.ValueOf(cfg).Fields() {
		if field.IsExported() && !value.IsZero() {
			fields = append(fields, field.Name+":"+fieldText(value))
		}
	}
	return "{" + strings.Join(fields, " ") + "}"
}

// GoString is like String, for the verb %#v.
func (cfg Config) GoString() string { return "redlock.Config" + cfg.String() }

// LogValue is like String, for package slog.
func (cfg Config) LogValue() slog.Value { return slog.StringValue(cfg.String()) }

// fieldText returns a field of a Config without its secrets. What a pointer leads to may have some,
// so it shows only as its type.
func fieldText(field reflect.Value) string {
	switch field.Kind() {
	case reflect.Pointer, reflect.Interface:
		return fmt.Sprintf("%T", field.Interface())
	case reflect.String:
		return strconv.Quote(field.String())
	case reflect.Slice:
		var texts []string
		for _, element := range field.Seq2() {
			if element.Kind() == reflect.String { // an address
				texts = append(texts, redisaddr.Name(element.String()))
			} else {
				texts = append(texts, fieldText(element))
			}
		}
		return fmt.Sprint(texts)
	}
	return fmt.Sprint(field.Interface())
}
