package servecmd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/schema/syntax"
	"github.com/pemba-authz/pemba/server"
)

// configFlag names the file of settings.
const configFlag = "config"

// settable are the flags of a server's command: its own, and those of the
// store that all commands have.
func settable(c *cobra.Command) *pflag.FlagSet {
	flags := pflag.NewFlagSet(c.Name(), pflag.ContinueOnError)
	flags.AddFlagSet(c.LocalNonPersistentFlags())
	for _, name := range []string{"data-dir", "cache-size", "retention", "retention-revisions"} {
		if f := c.InheritedFlags().Lookup(name); f != nil {
			flags.AddFlag(f)
		}
	}
	return flags
}

// settleCommand applies settle to the environment of this process, and refuses misspelled variables.
func settleCommand(c *cobra.Command) (map[string]origin, error) {
	origins, err := settle(settable(c), os.LookupEnv)
	return origins, errors.Join(err, misspelledVariables(c.Root(), os.Environ()))
}

// settle gives every flag that the command line leaves out its value: from the
// environment (--grpc-addr is PEMBA_GRPC_ADDR), else from the YAML file that
// --config names, whose keys are the names of the flags, else its default. It
// says where each comes from, and names every fault.
func settle(flags *pflag.FlagSet, lookup func(string) (string, bool)) (map[string]origin, error) {
	var faults []error
	given := map[string]origin{}
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Changed {
			given[f.Name] = origin{source: server.FromCommandLine}
		}
		value, ok := lookup(variable(f.Name))
		if f.Changed || !ok || value == "" {
			return
		}
		given[f.Name] = origin{server.FromEnvironment, variable(f.Name)}
		if err := f.Value.Set(value); err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", variable(f.Name), err))
		}
	})
	if f := flags.Lookup(configFlag); f != nil && f.Value.String() != "" {
		faults = append(faults, settleFrom(f.Value.String(), flags, given)...)
	}
	return given, errors.Join(faults...)
}

const variablePrefix = "PEMBA_"

// variable is the environment's name of a flag.
func variable(flag string) string {
	return variablePrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// settleFrom gives the flags that are not given their values from a file.
func settleFrom(name string, flags *pflag.FlagSet, given map[string]origin) []error {
	data, err := textfile.ReadFile(name)
	if err != nil {
		return []error{fmt.Errorf("--config: %w", err)}
	}
	top, err := onlyDocument(name, data)
	if err != nil {
		return []error{err}
	}
	if top == nil {
		return nil // an empty file says nothing
	}
	if top.Kind != yaml.MappingNode {
		return []error{fmt.Errorf("%s:%d: settings must be a mapping, such as `grpc-addr: 127.0.0.1:50051`", name, top.Line)}
	}
	var faults []error
	lines := map[string]int{}
	for i := 0; i < len(top.Content); i += 2 {
		key, value := resolved(top.Content[i]), resolved(top.Content[i+1])
		if first, repeated := lines[key.Value]; repeated {
			faults = append(faults, fmt.Errorf("%s:%d: %q is already set in line %d: keep one of the lines, and give several values as a list", name, key.Line, key.Value, first))
			continue
		}
		lines[key.Value] = key.Line
		set, err := settleOne(flags, given, key.Value, value)
		if err != nil {
			faults = append(faults, fmt.Errorf("%s:%d: %w", name, key.Line, err))
		}
		if set {
			given[key.Value] = origin{server.FromFile, name}
		}
	}
	return faults
}

// onlyDocument returns the content of a YAML file, or nil if it has none. Empty documents do not
// count, because templates often leave a --- at either end.
func onlyDocument(name string, data []byte) (*yaml.Node, error) {
	var top *yaml.Node
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	for {
		var document yaml.Node
		err := decoder.Decode(&document)
		switch {
		case errors.Is(err, io.EOF):
			return top, nil
		case err != nil:
			line, fault := validationfile.YAMLFault(data, err)
			if strings.HasPrefix(fault, "unknown anchor") { // the message quotes the value, which may be a key
				fault = "unknown anchor: quote a value that begins with *"
			}
			return nil, fmt.Errorf("%s:%d: not YAML: %s", name, max(line, 1), fault)
		case isNull(document.Content[0]):
		case top != nil:
			return nil, fmt.Errorf("%s:%d: a second YAML document begins: remove the --- between the settings", name, document.Line)
		default:
			top = document.Content[0]
		}
	}
}

// resolved returns the node that an alias stands for, and any other as it is.
func resolved(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func isNull(n *yaml.Node) bool { return n.ShortTag() == "!!null" }

// valuesOf returns the text of a value or of a list's items, without nulls.
func valuesOf(key string, value *yaml.Node) ([]string, error) {
	items := []*yaml.Node{value}
	if value.Kind == yaml.SequenceNode {
		items = value.Content
	}
	var values []string
	for _, item := range items {
		item = resolved(item)
		if item.Kind != yaml.ScalarNode {
			return nil, fmt.Errorf("%s should be a value, or a list of values", key)
		}
		if !isNull(item) {
			values = append(values, item.Value)
		}
	}
	return values, nil
}

// settleOne sets one flag from a file, unless it is given, and reports whether it
// did.
func settleOne(flags *pflag.FlagSet, given map[string]origin, key string, value *yaml.Node) (bool, error) {
	f := flags.Lookup(key)
	if f == nil || key == configFlag || key == "help" {
		var known []string
		flags.VisitAll(func(f *pflag.Flag) { known = append(known, f.Name) })
		hint := ""
		if advice := foreignAdvice(key); advice != "" {
			hint = ": " + advice
		} else if near := syntax.Nearest(key, known); near != "" {
			hint = fmt.Sprintf(", did you mean %q?", near)
		}
		return false, fmt.Errorf("%q is not a setting%s", key, hint)
	}
	values, err := valuesOf(key, value)
	if err != nil {
		return false, err
	}
	if isNull(value) || given[key].source != server.FromDefault {
		return false, nil
	}
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return true, list.Replace(slices.DeleteFunc(values, func(v string) bool { return v == "" }))
	}
	if len(values) != 1 || value.Kind != yaml.ScalarNode {
		return false, fmt.Errorf("%s takes one value, not a list", key)
	}
	if err := f.Value.Set(values[0]); err != nil {
		return false, fmt.Errorf("%s: %w", key, err)
	}
	return true, nil
}
