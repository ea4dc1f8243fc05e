package txresult

import (
	"slices"
	"testing"
)

func TestEachListenerGetsTheResultOfItsOwnTransaction(t *testing.T) {
	t.Parallel()
	var l Listeners
	var got []error
	listen := func(err error) { got = append(got, err) }
	if Notify(t.Context(), listen) {
		t.Error("Notify has accepted a listener without a transaction")
	}
	Notify(l.Begin(t.Context()), listen)
	last := l.Begin(t.Context())
	Notify(last, listen)
	l.End(nil)
	if want := []error{errRepeated, nil}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if Notify(last, listen) {
		t.Error("Notify has accepted a listener after the end")
	}
}
