package redisproc

import (
	"bufio"
	"fmt"
	"strings"
	"testing"
)

func TestReadReply(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		"+OK\r\n":                       "OK, <nil>",
		"-ERR no\r\n":                   "<nil>, ERR no",
		":-7\r\n":                       "-7, <nil>",
		"$5\r\na\r\nbc\r\n":             "a\r\nbc, <nil>",
		"$-1\r\n":                       "<nil>, <nil>",
		"*-1\r\n":                       "<nil>, <nil>",
		"*2\r\n:1\r\n*1\r\n+x\r\n":      "[1 [x]], <nil>",
		"*3\r\n:1\r\n-E x\r\n$-1\r\n":   "[1 E x <nil>], <nil>",
		"":                              "<nil>, EOF",
		"\r\n":                          "<nil>, empty reply",
		"$5\r\nab":                      "<nil>, unexpected EOF",
		"*2\r\n:1\r\n":                  "<nil>, EOF",
		":x\r\n":                        `<nil>, reply ":x": strconv.ParseInt: parsing "x": invalid syntax`,
		"?5\r\n":                        `<nil>, reply "?5" has an unknown type`,
		"*1\r\n*1\r\n-WRONGTYPE no\r\n": "[[WRONGTYPE no]], <nil>",
	} {
		reply, err := readReply(bufio.NewReader(strings.NewReader(in)))
		if got := fmt.Sprintf("%v, %v", reply, err); got != want {
			t.Errorf("%q: got %q, want %q", in, got, want)
		}
	}
}
