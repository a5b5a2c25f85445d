package cli

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/pemba-authz/pemba/internal/format/textfile"
	"github.com/pemba-authz/pemba/internal/format/validationfile"
	"github.com/pemba-authz/pemba/internal/lib/durable"
)

// Contexts are the servers that a user has given names, as config.yaml holds
// them.
type Contexts struct {
	Current  string            `yaml:"current,omitempty"` // "": none
	Contexts map[string]Access `yaml:"contexts,omitempty"`
}

// contextsFile returns where the contexts are kept.
func contextsFile() (string, error) {
	dir := os.Getenv("XDG_CONFIG_HOME")
	if dir == "" {
		var err error
		if dir, err = os.UserConfigDir(); err != nil {
			return "", fmt.Errorf("finding the configuration: %w", err)
		}
	}
	return filepath.Join(dir, "pemba", "config.yaml"), nil
}

// LoadContexts reads the contexts; without a file there are none.
func LoadContexts() (Contexts, error) {
	c := Contexts{Contexts: map[string]Access{}}
	name, err := contextsFile()
	if err != nil {
		return c, err
	}
	data, err := textfile.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err != nil {
		return c, err
	}
	dec := yaml.NewDecoder(bytes.NewReader(data))
	dec.KnownFields(true)
	if err := dec.Decode(&c); err != nil && !errors.Is(err, io.EOF) {
		return c, fmt.Errorf("%s: %s", name, yamlFault(data, err))
	}
	if c.Contexts == nil {
		c.Contexts = map[string]Access{}
	}
	return c, nil
}

// yamlFault says on one line what is wrong with a file, without the names of our
// types.
func yamlFault(data []byte, err error) string {
	var list *yaml.TypeError
	if !errors.As(err, &list) {
		line, msg := validationfile.YAMLFault(data, err)
		return fmt.Sprintf("line %d: %s", max(line, 1), msg)
	}
	faults := make([]string, len(list.Errors))
	for i, fault := range list.Errors {
		faults[i], _, _ = strings.Cut(fault, " in type ")
	}
	return strings.Join(faults, ", ")
}

// save writes the contexts: whole or not at all, and for the user's eyes only,
// as they hold tokens.
func (c Contexts) save() error {
	name, err := contextsFile()
	if err != nil {
		return err
	}
	if real, err := filepath.EvalSymlinks(name); err == nil {
		name = real // a link stays one
	}
	data, err := yaml.Marshal(c)
	if err != nil {
		return err
	}
	dir := filepath.Dir(name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	// Concurrent commands must not share the temporary file.
	return durable.Write(name, name+"."+rand.Text(), func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

// Names returns the names of all contexts, sorted.
func (c Contexts) Names() []string { return slices.Sorted(maps.Keys(c.Contexts)) }

// Find returns a context, "" being the current one, and its name.
func (c Contexts) Find(name string) (string, Access, error) {
	if name == "" {
		name = c.Current
	}
	server, ok := c.Contexts[name]
	switch {
	case ok:
		return name, server, nil
	case name == "":
		return "", Access{}, Refusedf("no current context: select one with `pemba context use NAME`")
	case len(c.Contexts) == 0:
		return "", Access{}, Refusedf("there is no context %q: create one with `pemba context set NAME ENDPOINT`", name)
	}
	return "", Access{}, Refusedf("there is no context %q: available contexts are %s", name, strings.Join(c.Names(), ", "))
}

// ChangeContexts changes the contexts and keeps them.
func (a *App) ChangeContexts(change func(*Contexts) error) error {
	c, err := LoadContexts()
	if err != nil {
		return err
	}
	if err := change(&c); err != nil {
		return err
	}
	return c.save()
}
