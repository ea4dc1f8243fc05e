package redlock

import (
	"encoding/base64"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// FuzzParseHandle checks that any text is either a valid handle or rejected with ErrInvalid.
func FuzzParseHandle(f *testing.F) {
	f.Add("", false)
	f.Add(handlePrefix+"e30.00000000", false)
	f.Add(`{"p":"","n":"aw==","o":"ql1:a/b","f":1,"t":10000000000,"u":"2025-01-01T00:00:00Z"}`, true)
	f.Add(`{"n":"aw==","o":1}`, true)
	f.Add(`{"f":-1}`, true)
	f.Add(`[[[[[[`, true)
	f.Add(`{"o":"ql1:a/b","t":1,"u":"`+strings.Repeat("2", 2000)+`"}`, true) // must not be quoted
	f.Fuzz(func(t *testing.T, text string, payload bool) {
		if payload { // add a correct checksum
			text = fmt.Sprintf("%s%s.%08x", handlePrefix, base64.RawURLEncoding.EncodeToString([]byte(text)),
				crc32.ChecksumIEEE([]byte(text)))
		}
		if _, err := parseHandle(text); err != nil && !errors.Is(err, ErrInvalid) {
			t.Errorf("%q: got %v, want ErrInvalid", text, err)
		} else if err != nil && (len(err.Error()) > 1000 || !safetext.IsPlain(err.Error())) {
			t.Errorf("an error of %d bytes: %.1000q", len(err.Error()), err)
		}
	})
}
