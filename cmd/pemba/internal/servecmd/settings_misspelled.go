package servecmd

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/pemba-authz/pemba/schema/syntax"
)

// misspelledVariables refuses the variables that nearly name a flag, because the server would run
// without that setting. Other PEMBA_ variables belong to Kubernetes, clients or scripts.
func misspelledVariables(root *cobra.Command, environ []string) error {
	var known []string
	for _, c := range root.Commands() {
		if c.Name() == "serve" || c.Name() == "serve-testing" { // they may share an environment
			settable(c).VisitAll(func(f *pflag.Flag) { known = append(known, variable(f.Name)) })
		}
	}
	var faults []error
	for _, entry := range slices.Sorted(slices.Values(environ)) {
		name, value, _ := strings.Cut(entry, "=")
		if !strings.HasPrefix(name, variablePrefix) || value == "" || slices.Contains(known, name) {
			continue
		}
		if serviceLink.MatchString(entry) || strings.HasPrefix(name, variablePrefix+"TEST_") {
			continue
		}
		if meant := nearestVariable(name, known); meant != "" {
			faults = append(faults, fmt.Errorf("%s is not a setting, did you mean %s? Rename or unset it", name, meant))
		}
	}
	return errors.Join(faults...)
}

// nearestVariable returns the known variable that a name is probably meant to be, or "".
func nearestVariable(name string, known []string) string {
	byLetters := map[string]string{"PRESHAREDKEY": variable(presharedKeyFlag)}
	for _, k := range known {
		byLetters[letters(k)] = k
	}
	given := letters(name)
	for _, suffix := range []string{"", "FILE", "PATH", "ESS"} {
		if meant, ok := byLetters[strings.TrimSuffix(given, suffix)]; ok {
			return meant
		}
	}
	nearest := syntax.Nearest(given, slices.Sorted(maps.Keys(byLetters)))
	typos := 1 + len(given)/12 // more make another word, as DOMAIN is of DRAIN
	if nearest == "" || syntax.Distance(given, nearest, typos) > typos {
		return ""
	}
	meant := byLetters[nearest]
	if strings.HasPrefix(name, meant+"_") { // a further word, as in PEMBA_PORTAL_URL, is no typo
		return ""
	}
	return meant
}

// letters returns what distinguishes a variable, apart from case and separators.
func letters(name string) string {
	name = strings.ToUpper(strings.TrimPrefix(name, variablePrefix))
	return strings.NewReplacer("_", "", "-", "", ".", "").Replace(name)
}
