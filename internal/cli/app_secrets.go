package cli

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Hidden is shown in place of a secret.
const Hidden = "(secret)"

// secretFlags are the flags whose whole value is a secret.
var secretFlags = []string{
	"api-token", "client-secret", "grpc-preshared-key", "link", "source-token", "target-token", "token",
}

// IsSecretFlag reports whether the value of a flag must never be shown.
func IsSecretFlag(name string) bool { return slices.Contains(secretFlags, name) }

var (
	// keyText matches a key that was given in place of the name of its file.
	keyText = regexp.MustCompile(`PRIVATE KEY-----|AGE-SECRET-KEY-|^pemba_[0-9a-f]{40}$`)
	// Addresses are not parsed, because errors quote precisely those that are malformed.
	urlUser      = regexp.MustCompile(`^(\s*[\w+.-]+://)(?:[^/]*:.*|[^/]*)@`)
	hostUser     = regexp.MustCompile(`^[^:/#]+:[^/#]+@([\w.-]+:\d+)$`)
	urlParameter = regexp.MustCompile(`(?i)([?&][\w-]*(?:key|password|secret|token)=)[^&]+`)
	// assignedSecret matches a secret after its name, in an argument that was not parsed as a
	// flag: "-token=KEY", "serve --grpc-preshared-key KEY", "PEMBA_TOKEN=KEY" or "password=KEY".
	assignedSecret = regexp.MustCompile(`(?s)((?:^|\s)(?:-[\w-]*(?:keys?|token|secret|password|link|ur[il])[=\s]|` +
		`[A-Z_]*(?:KEYS?|TOKEN|SECRET|PASSWORD)=|password\s*=)).+`)
)

// Redact returns the value of a setting without the credentials that it recognizably contains.
func Redact(value string) string {
	if keyText.MatchString(value) {
		return Hidden
	}
	value = urlUser.ReplaceAllString(value, "${1}"+Hidden+"@")
	value = hostUser.ReplaceAllString(value, Hidden+"@${1}")
	return urlParameter.ReplaceAllString(value, "${1}"+Hidden)
}

// FlagValues returns the elements of a list flag, or the one value of another flag.
func FlagValues(f *pflag.Flag) []string {
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return list.GetSlice()
	}
	return []string{f.Value.String()}
}

// WithoutSecrets redacts the arguments and settings that the error of a command quotes. It
// replaces only whole values, so the rest of the message stays as it is.
func WithoutSecrets(err error, c *cobra.Command, args []string) error {
	if err == nil {
		return nil
	}
	original := Message(err)
	text := original
	for _, value := range givenValues(c, args) {
		if hostUser.MatchString(value) && slices.Contains(c.Flags().Args(), value) && !takesAddress(c) {
			continue // a filter or a mistyped relationship, such as doc:plan@user:42
		}
		shown := assignedSecret.ReplaceAllString(Redact(value), "${1}"+Hidden)
		if shown != value {
			text = strings.NewReplacer(strconv.Quote(value), strconv.Quote(shown), value, shown).Replace(text)
		}
	}
	if text == original {
		return err
	}
	return &CodedError{Code: ExitCode(err), Err: errors.New(text)}
}

// takesAddress reports whether an argument of a command is the address of a server.
func takesAddress(c *cobra.Command) bool {
	return strings.Contains(c.Use, "ENDPOINT") || strings.Contains(c.Use, "ADDRESS")
}

// givenValues returns the texts of the command line, the environment and the file of settings.
func givenValues(c *cobra.Command, args []string) []string {
	var values []string
	for _, arg := range args {
		name, value, _ := strings.Cut(arg, "=")
		values = append(values, arg, name, value)
	}
	for _, entry := range os.Environ() {
		if name, value, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "PEMBA_") {
			values = append(values, value)
		}
	}
	c.Flags().VisitAll(func(f *pflag.Flag) { values = append(values, FlagValues(f)...) })
	return values
}

// givenSecretFlag returns a secret flag of the command line, or "".
func givenSecretFlag(c *cobra.Command) string {
	if i := slices.IndexFunc(secretFlags, c.Flags().Changed); i >= 0 {
		return secretFlags[i]
	}
	return ""
}

// redactHelp keeps secrets out of the defaults that the help shows, some of which come from
// the environment.
func redactHelp(root *cobra.Command) {
	help := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		c.Flags().VisitAll(func(f *pflag.Flag) { f.DefValue = Redact(f.DefValue) })
		help(c, args)
	})
}
