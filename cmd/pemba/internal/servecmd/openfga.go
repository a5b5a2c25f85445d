package servecmd

import (
	"fmt"

	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/internal/openfga"
	"github.com/pemba-authz/pemba/server"
)

// openFGAFlags configure OpenFGA's API.
type openFGAFlags struct {
	on, localReads bool
	limits         openfga.Limits
}

type limitFlag struct {
	value       *int
	name, usage string
}

func (f *openFGAFlags) limitFlags() []limitFlag {
	return []limitFlag{
		{&f.limits.TuplesPerWrite, "openfga-max-tuples-per-write", "maximum tuples per OpenFGA Write"},
		{&f.limits.ChecksPerBatch, "openfga-max-checks-per-batch-check", "maximum checks per OpenFGA BatchCheck"},
		{&f.limits.TypesPerModel, "openfga-max-types-per-model", "maximum types in a new authorization model"},
		{&f.limits.ModelBytes, "openfga-max-model-bytes", "maximum size of a new authorization model, in protobuf bytes"},
		{&f.limits.ConditionCost, "openfga-max-condition-cost", "maximum CEL cost of a condition evaluation"},
		{&f.limits.ChangesPage, "openfga-max-changes-page-size", "maximum page size of OpenFGA ReadChanges"},
	}
}

func (f *openFGAFlags) declare(flags *pflag.FlagSet) {
	flags.BoolVar(&f.on, "openfga", true, "serve OpenFGA's API too, on the same addresses")
	flags.BoolVar(&f.localReads, "local-reads", false, "by default, answer OpenFGA and AuthZEN requests without contacting the leader; they may then miss recent writes")
	f.declareLimits(flags)
}

func (f *openFGAFlags) declareLimits(flags *pflag.FlagSet) {
	f.limits = f.limits.WithDefaults()
	for _, l := range f.limitFlags() {
		flags.IntVar(l.value, l.name, *l.value, l.usage)
	}
}

// config returns the configuration, and every fault in the flags.
func (f *openFGAFlags) config() (c server.OpenFGAConfig, faults []error) {
	for _, l := range f.limitFlags() {
		if *l.value <= 0 {
			faults = append(faults, fmt.Errorf("--%s: must be above 0", l.name))
		}
	}
	return server.OpenFGAConfig{Off: !f.on, Limits: f.limits}, faults
}
