package report

import (
	"encoding/xml"
	"errors"
	"io"
	"math"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

func TestChartIsWellFormedForAnyValues(t *testing.T) {
	t.Parallel()
	svg := chart("a & b", []Bar{
		{Label: "64 callers <redsync>", Ratio: 12.345, Target: 10},
		{Label: "slower", Ratio: 0.02, Target: 1},
		{Label: "nothing", Ratio: 0},
		{Label: "no number", Ratio: math.NaN(), Target: 3},
		{Label: "far", Ratio: 4321, Target: 50},
	})
	checkXML(t, svg)
	for _, want := range []string{"12.3x", "0.02x", "4321x", "not measured", "a &amp; b"} {
		if !strings.Contains(svg, want) {
			t.Errorf("%q is not in the chart", want)
		}
	}
	checkXML(t, chart("nothing at all", nil))
}

// checkXML fails the test unless svg is well-formed XML.
func checkXML(t *testing.T, svg string) {
	t.Helper()
	for d := xml.NewDecoder(strings.NewReader(svg)); ; {
		switch _, err := d.Token(); {
		case errors.Is(err, io.EOF):
			return
		case err != nil:
			t.Fatalf("%v in:\n%s", err, svg)
		}
	}
}

func TestLabelsFitInTheChart(t *testing.T) {
	t.Parallel()
	label := strings.Repeat("a long label ", 8)
	svg := chart("", []Bar{{Label: label, Ratio: 2}, {Label: "short", Ratio: 0.1}})
	place := regexp.MustCompile(`<text x="([0-9.]+)" y="[0-9]+" text-anchor="end">` + label)
	var ends float64
	if found := place.FindStringSubmatch(svg); found != nil {
		ends, _ = strconv.ParseFloat(found[1], 64)
	}
	if want := float64(letterWidth * len(label)); ends < want {
		t.Errorf("the label ends at %v, want at least %v so that it starts inside the chart", ends,
			want)
	}
}

func TestScaleCoversAllBars(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		bars      []Bar
		low, high float64
	}{
		{nil, 0, 1},
		{[]Bar{{Ratio: 12}}, 0, 1.5},
		{[]Bar{{Ratio: 2, Target: 50}}, 0, 2},
		{[]Bar{{Ratio: 0.5}}, -0.5, 1},
	} {
		if low, high := chartRange(tc.bars); low != tc.low || high != tc.high {
			t.Errorf("%+v: from %v to %v, want from %v to %v", tc.bars, low, high, tc.low, tc.high)
		}
	}
}
