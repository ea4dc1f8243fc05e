package model

import (
	"reflect"
	"testing"

	"github.com/quorumlock/quorumlock/integration/model/search"
)

// maxQuickStates is the size of the largest row that the tests check. The command checks all rows.
const maxQuickStates = 10_000

func TestSmallRows(t *testing.T) {
	t.Parallel()
	for _, row := range Table() {
		if row.Want.States > maxQuickStates {
			continue
		}
		t.Run(row.Name, func(t *testing.T) {
			t.Parallel()
			report := row.Run()
			if differs := row.Want.Differs(report); differs != "" {
				t.Errorf("%s: %s", Outcome(report), differs)
			}
		})
	}
}

// If disabling a rule breaks no row, the rule is either unnecessary or not modeled.
func TestEveryRuleIsNeeded(t *testing.T) {
	t.Parallel()
	needed := map[string]bool{} // by rule: a row fails when only this rule is disabled
	for _, row := range Table() {
		sound, rules := reflect.ValueOf(row.sound), reflect.ValueOf(row.rules)
		var changed []string
		for i := range sound.NumField() {
			rule := sound.Type().String() + "." + sound.Type().Field(i).Name
			if _, known := needed[rule]; !known {
				needed[rule] = false
			}
			if !sound.Field(i).Equal(rules.Field(i)) {
				changed = append(changed, rule)
			}
		}
		if len(changed) == 1 && !row.Want.Sound() {
			needed[changed[0]] = true
		}
	}
	if len(needed) < 30 {
		t.Errorf("found only %d rules", len(needed))
	}
	for rule, found := range needed {
		if !found {
			t.Errorf("%s: no row fails when only this rule is disabled", rule)
		}
	}
}

func TestRowNamesAreUnique(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, row := range Table() {
		if seen[row.Name] {
			t.Errorf("two rows named %q", row.Name)
		}
		seen[row.Name] = true
		if row.Want.States == 0 {
			t.Errorf("%q has no expected number of states", row.Name)
		}
	}
}

func TestWantDiffers(t *testing.T) {
	t.Parallel()
	all := search.Report{States: 100, Exhausted: true}
	with := func(change func(*search.Report)) search.Report {
		r := all
		change(&r)
		return r
	}
	broken := with(func(r *search.Report) { r.Exhausted, r.Violation = false, "two" })
	tests := []struct {
		name   string
		want   Want
		report search.Report
		same   bool
	}{
		{"holds", holds(100), all, true},
		{"holds with another state count", holds(99), all, false},
		{"cut short", holds(100), with(func(r *search.Report) { r.Exhausted = false }), false},
		{"breaks unexpectedly", holds(100), broken, false},
		{"breaks as expected after another state count", breaks("two", 50), broken, true},
		{"breaks in another way", breaks("three", 100), broken, false},
		{"does not break", breaks("two", 100), all, false},
		{"stuck unexpectedly", holds(100), with(func(r *search.Report) { r.Stuck = 1 }), false},
		{"stuck as expected", stuck(100, 1, 0), with(func(r *search.Report) { r.Stuck = 1 }), true},
		{"not stuck", stuck(100, 1, 0), all, false},
		{"stuck with unexpected dead ends", stuck(100, 1, 0),
			with(func(r *search.Report) { r.Stuck, r.DeadEnds = 1, 1 }), false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if got := tt.want.Differs(tt.report); (got == "") != tt.same {
				t.Errorf("difference: %q, want none: %t", got, tt.same)
			}
		})
	}
}
