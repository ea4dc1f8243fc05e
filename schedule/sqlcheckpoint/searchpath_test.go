package sqlcheckpoint

import (
	"slices"
	"testing"
)

func TestSchemasBeforeReadsASearchPathAsPostgreSQLDoes(t *testing.T) {
	t.Parallel()
	for path, want := range map[string][]string{
		`public, later`:           nil,
		`other`:                   nil,
		`"$user", public`:         {"App"},
		`$user,Shop , PUBLIC`:     {"App", "shop"},
		`"A ""b"", c",Ü,"public"`: {`A "b", c`, "Ü"},
	} {
		if got := schemasBefore("public", path, "App"); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}
