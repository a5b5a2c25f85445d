package cli

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// RefuseRepeated makes flags refuse a second, different value. Otherwise the last value wins,
// although the user may expect each of them to narrow the command.
func RefuseRepeated(c *cobra.Command, names ...string) {
	for _, name := range names {
		flag := c.Flags().Lookup(name)
		flag.Value = &singleValue{Value: flag.Value, flag: flag}
	}
}

type singleValue struct {
	pflag.Value
	flag *pflag.Flag
}

func (v *singleValue) Set(text string) error {
	if v.flag.Changed && text != v.String() {
		return fmt.Errorf("it is already set to %q, and takes only one value", v.String())
	}
	return v.Value.Set(text)
}
