package gocronx

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"

	"github.com/quorumlock/quorumlock/schedule/internal/validate"
)

// versionError returns the error for a part of gocron that is not as this package knows it.
func versionError(difference string) error {
	return validate.Errorf("this version of gocron is not supported: %s; upgrade quorumlock, or"+
		" use the version of gocron that its go.mod requires", difference)
}

// field returns the private field at a path such as "a.b" in an addressable struct. It fails if
// the field is missing or has another type.
func field[T any](v reflect.Value, path string) (value T, err error) {
	v, err = fieldAt(v, path)
	if err != nil {
		return value, err
	}
	if want := reflect.TypeFor[T](); v.Type() != want {
		return value, versionError(
			fmt.Sprintf("its field %s has the type %v, not %v", path, v.Type(), want))
	}
	value, _ = exported(v).Interface().(T) // fails only for a nil interface
	return value, nil
}

// fieldAt returns the field at a path, or an error if it is missing.
func fieldAt(v reflect.Value, path string) (reflect.Value, error) {
	for name := range strings.SplitSeq(path, ".") {
		v = reflect.Indirect(v)
		if v.Kind() != reflect.Struct || !v.FieldByName(name).IsValid() {
			return v, versionError("it has no field " + path)
		}
		v = v.FieldByName(name)
	}
	return v, nil
}

// A fieldReader reads several fields of one struct, and keeps the first error.
type fieldReader struct {
	target reflect.Value
	err    error
}

// read returns the field at path.
func read[T any](r *fieldReader, path string) T {
	value, err := field[T](r.target, path)
	r.err = cmp.Or(r.err, err)
	return value
}

// isSet reports whether the field at path is not zero.
func (r *fieldReader) isSet(path string) bool {
	v, err := fieldAt(r.target, path)
	r.err = cmp.Or(r.err, err)
	return err == nil && !v.IsZero()
}

// requireKnown fails if a field is set whose path is not a key of known.
func (r *fieldReader) requireKnown(known map[string]string) {
	for _, path := range setFields(r.target) {
		if _, ok := known[path]; !ok {
			r.err = cmp.Or(r.err, versionError("an option sets the unknown field "+path))
		}
	}
}

// isSet reports whether a struct has a field at path that is not zero.
func isSet(v reflect.Value, path string) bool { return (&fieldReader{target: v}).isSet(path) }

// setFields returns the paths, such as "exec.clock", of all fields that are not zero.
func setFields(v reflect.Value) (paths []string) {
	for i := range v.NumField() {
		f, name := v.Field(i), v.Type().Field(i).Name
		switch {
		case f.IsZero(): // not set
		case f.Kind() == reflect.Struct && f.Type().PkgPath() == v.Type().PkgPath():
			for _, path := range setFields(f) {
				paths = append(paths, name+"."+path)
			}
		default:
			paths = append(paths, name)
		}
	}
	return paths
}

// exported returns v without the restrictions that package reflect puts on unexported fields.
func exported(v reflect.Value) reflect.Value {
	if v.CanInterface() {
		return v
	}
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
}
