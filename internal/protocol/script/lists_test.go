package script

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestParseLists(t *testing.T) {
	t.Parallel()
	got, err := ParseLists("+ 1 2 2 ab 1 7 3 +ab 1 8 1 9 4 me\nx")
	want := ListsReply{Time: time.Second + 2*time.Microsecond, Name: "ab",
		NameAge: 7 * time.Millisecond, Lists: []StoredList{{Field: "+ab", Details: "me\nx",
			Age: 8 * time.Millisecond, DateAge: 9 * time.Millisecond}}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	for _, text := range []string{
		"", "+", "+ 1 2", "+ 1 2 2 ab", "+ 1 2 2 ab 2 -7", "+ 1 2 2 a\n 1 7",
		"+ 1 2 2 ab 14 99999999999999",
		"+ 1 2 33 " + strings.Repeat("a", 33) + " 1 7",
		"+ 1 2 2 ab 1 7 3 +ab 1 8 1 9",
		"+ 1 2 2 ab 1 7 3 +ab 1 x 1 9 2 me",
		"+ 1 2 2 ab 1 7 3 +ab 1 8 1 9 12000 " + strings.Repeat("x", 12000),
		"+ 1 2 2 ab 1 7" + strings.Repeat(" 3 +ab 1 8 1 9 2 me", MaxLists+1),
	} {
		if got, err := ParseLists(text); err == nil {
			t.Errorf("%.60q: got %d lists, want an error", text, len(got.Lists))
		}
	}
}

func TestParseFindKeysRejectsDamagedReplies(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "+", "1001", "+100", "+10010", "+10x1"} {
		if got, err := ParseFindKeys(text); err == nil {
			t.Errorf("%q: got %v, want an error", text, got)
		}
	}
}
