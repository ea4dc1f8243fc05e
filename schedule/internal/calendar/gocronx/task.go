package gocronx

import (
	"context"
	"reflect"

	"github.com/go-co-op/gocron/v2"
)

// A Task is the function and the arguments of a gocron.Task.
type Task struct {
	GetsContext  bool            // gocron would pass the job's context before the arguments
	OwnContext   context.Context // the program passes this context in its place; may be nil
	ReturnsError bool

	function  reflect.Value
	arguments []reflect.Value
}

// readTask reads a task that gocron has accepted.
func readTask(task gocron.Task) (t Task, err error) {
	fields := task()
	r := &fieldReader{target: reflect.ValueOf(&fields).Elem()}
	r.requireKnown(map[string]string{"function": allowed, "parameters": allowed})
	function, arguments := reflect.ValueOf(read[any](r, "function")), read[[]any](r, "parameters")
	if r.err != nil {
		return t, r.err
	}
	for function.Kind() == reflect.Pointer {
		function = function.Elem()
	}
	t.function = reflect.ValueOf(function.Interface()) // a copy, because the variable may change
	for _, argument := range arguments {
		t.arguments = append(t.arguments, reflect.ValueOf(argument))
	}
	signature := function.Type()
	if signature.NumIn() > 0 && signature.In(0) == reflect.TypeFor[context.Context]() {
		if len(arguments) > 0 {
			t.OwnContext, _ = arguments[0].(context.Context)
		}
		t.GetsContext = t.OwnContext == nil
	}
	for result := range signature.Outs() {
		t.ReturnsError = t.ReturnsError || result.Implements(reflect.TypeFor[error]())
	}
	return t, nil
}

// Call calls the function as gocron would, and returns the first result that is an error.
func (t Task) Call(ctx context.Context) error {
	in := t.arguments
	if t.GetsContext {
		in = append([]reflect.Value{reflect.ValueOf(ctx)}, in...)
	}
	for _, result := range t.function.Call(in) {
		if err, ok := result.Interface().(error); ok {
			return err
		}
	}
	return nil
}

// HasData reports whether the task has an argument other than OwnContext.
func (t Task) HasData() bool {
	if t.OwnContext != nil {
		return len(t.arguments) > 1
	}
	return len(t.arguments) > 0
}

// ReplaceContext passes ctx in place of OwnContext.
func (t *Task) ReplaceContext(ctx context.Context) { t.arguments[0] = reflect.ValueOf(ctx) }

// ForGocron returns the task as gocron takes it.
func (t Task) ForGocron() gocron.Task {
	var arguments []any
	for _, argument := range t.arguments {
		arguments = append(arguments, argument.Interface())
	}
	return gocron.NewTask(t.function.Interface(), arguments...)
}
