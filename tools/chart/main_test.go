package main

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestChartIsCurrent(t *testing.T) {
	output, outputErr := os.ReadFile("../../docs/internals/peers.txt")
	chart, chartErr := os.ReadFile("../../docs/internals/peers.svg")
	all, err := parse(string(output))
	if err := errors.Join(outputErr, chartErr, err); err != nil || draw(all) != string(chart) {
		t.Errorf("the chart differs from the benchmark's output: run make gen (error: %v)", err)
	}
}

func TestParse(t *testing.T) {
	const line = "BenchmarkPeers/SpiceDB/check/flat/cached-2 \t3\t8.000 peer-callers\t250.5 peer/s\t64.00 pemba-callers\t1002 pemba/s\n"
	if all, err := parse(line); !slices.Equal(all, []comparison{{"SpiceDB", "check, flat, cached", 1002, 250.5}}) {
		t.Errorf("%v, %v", all, err)
	}
	for _, output := range []string{"", line + "FAIL\n", line[:60], strings.Replace(line, "250.5", "0", 1)} {
		if _, err := parse(output); err == nil {
			t.Errorf("%q was accepted", output)
		}
	}
}
