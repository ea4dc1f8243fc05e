package report

import "testing"

func TestLookup(t *testing.T) {
	t.Parallel()
	text := "redis_version:7.0.15\r\nmodel name\t: A CPU: fast\nPRETTY_NAME=\"An OS\"\n"
	for _, tc := range [][3]string{
		{"redis_version", ":", "7.0.15"}, {"model name", ":", "A CPU: fast"},
		{"PRETTY_NAME", "=", "An OS"}, {"missing", ":", ""},
	} {
		if got := lookup(text, tc[0], tc[1]); got != tc[2] {
			t.Errorf("%s: got %q, want %q", tc[0], got, tc[2])
		}
	}
}
