package servecmd

import (
	"fmt"

	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/server"
	"github.com/pemba-authz/pemba/server/openfga"
)

// openFGAFlags configure OpenFGA's API.
type openFGAFlags struct {
	on     bool
	limits openfga.Limits
}

type limitFlag struct {
	value       *int
	name, usage string
}

func (f *openFGAFlags) limitFlags() []limitFlag {
	return []limitFlag{
		{&f.limits.TuplesPerWrite, "openfga-max-tuples-per-write", "tuples in one Write of OpenFGA's API"},
		{&f.limits.ChecksPerBatch, "openfga-max-checks-per-batch-check", "checks in one BatchCheck of OpenFGA's API"},
		{&f.limits.TypesPerModel, "openfga-max-types-per-model", "types of a new authorization model"},
		{&f.limits.ModelBytes, "openfga-max-model-bytes", "bytes of a new authorization model, as protobuf"},
		{&f.limits.ConditionCost, "openfga-max-condition-cost", "cost of one evaluation of a model's condition, in CEL's units"},
		{&f.limits.ChangesPage, "openfga-max-changes-page-size", "changes in one page of ReadChanges of OpenFGA's API"},
	}
}

func (f *openFGAFlags) declare(flags *pflag.FlagSet) {
	flags.BoolVar(&f.on, "openfga", true, "serve OpenFGA's API too, on the same addresses")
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
			faults = append(faults, fmt.Errorf("--%s: it must be above 0", l.name))
		}
	}
	return server.OpenFGAConfig{Off: !f.on, Limits: f.limits}, faults
}
