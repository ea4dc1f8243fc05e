package fault

import (
	"os"
	"regexp"
	"testing"
)

func TestEachCauseHasAHeadlineAndARemedy(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("cause.go")
	if err != nil {
		t.Fatal(err)
	}
	constants := regexp.MustCompile(`Cause = "(.*)"`).FindAllSubmatch(source, -1)
	if len(constants) != len(diagnoses) {
		t.Errorf("got %d causes and %d diagnoses, want one for each", len(constants), len(diagnoses))
	}
	for _, match := range constants {
		if cause := Cause(match[1]); cause.Headline() == "" || cause.Remedy() == "" {
			t.Errorf("%q lacks a headline or a remedy", cause)
		}
	}
}
