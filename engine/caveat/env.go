package caveat

import (
	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/cost"
	"cel.dev/cel-go/common/types"
)

// CostLimit is the most that one evaluation may cost, in CEL's units: about one for
// each operation, and a tenth for each character that is read. Guards before cluster
// version 6 have this limit, so it must not change; engine.Limits.CaveatCost sets another.
const CostLimit = 1_000_000

// ValueLimit is the largest size of a value during an evaluation: the number of
// values and characters in it, at all levels.
const ValueLimit = 1_000_000

// newBase returns the environment that all caveats share.
func newBase() (*cel.Env, error) {
	return cel.NewEnv(append(commonOptions(),
		cel.OptionalTypes(cel.OptionalTypesVersion(optionalVersion)),
		cel.CostSizingStrategy(cost.AggregateSizingStrategy(sizing()...)),
		cel.CostModel(functionCosts()...),
		cel.ASTValidators(
			cel.ValidateDurationLiterals(),
			cel.ValidateTimestampLiterals(),
			cel.ValidateRegexLiterals(),
		),
		inCIDRFunction(true),
		isSubtreeOfFunction(),
	)...)
}

// commonOptions are what caveats and OpenFGA's conditions have in common.
func commonOptions() []cel.EnvOption {
	return append(zoneFunctions(),
		cel.EagerlyValidateDeclarations(true),
		cel.EnableMacroCallTracking(), // so that bodies can be printed
		cel.DefaultUTCTimeZone(true),
		cel.CostModelVersion(costVersion),
		cel.ParserExpressionSizeLimit(MaxBody),
		cel.ParserRecursionLimit(maxNesting),
		cel.RegexProgramSizeLimit(maxRegexProgram),
	)
}

// Pinned, so that a newer CEL library does not change what a caveat means.
const (
	optionalVersion = 3
	costVersion     = 1
	maxRegexProgram = 10_000
	maxNesting      = 250
)

// newProgram prepares the evaluation of a body. builds is whether the body makes
// lists or maps of values. Only then can a value become much larger than the
// context, by containing another one many times.
func newProgram(env *cel.Env, checked *cel.Ast, builds bool, costLimit uint64) (cel.Program, error) {
	opts := []cel.ProgramOption{
		cel.CustomDecoratorV2(sortMapLiterals),
		cel.EvalOptions(cel.OptOptimize),
		cel.CostLimit(costLimit),
	}
	if builds {
		// CEL counts the cost of an operation after it is done, so the size of
		// values is limited as well. Values that a loop makes are measured at
		// intervals only, because measuring costs more than making them.
		const interval = 64
		opts = append(opts, cel.MemoryLimit(ValueLimit), cel.MemoryTracking(
			types.MemoryTrackerSizeCalculator(types.NewSizeCalculator(sizing()...)),
			types.MemoryTrackerSampleInterval(interval)))
	}
	return env.Program(checked, opts...)
}

// sizing makes the size of a value the number of values and characters in it, at
// all levels.
func sizing() []types.SizeCalculatorOption {
	return []types.SizeCalculatorOption{
		types.SizeCalculatorStringUnitLength(1),
		types.SizeCalculatorMaxDepth(ValueLimit),
		types.SizeCalculatorMaxTraversal(ValueLimit),
	}
}
