package server

import (
	"cmp"
	"slices"

	consolev1 "github.com/pemba-authz/pemba/server/api/pemba/console/v1"
)

// Setting is a setting of the program, as the console shows it.
type Setting struct {
	Name    string // name of the flag
	Value   string // for a secret, it only says that there is one
	Default string
	Usage   string
	Secret  bool
	Source  Source
	Origin  string // the variable or the file with the setting
}

// Source says where a setting comes from.
type Source uint8

const (
	FromDefault Source = iota
	FromCommandLine
	FromEnvironment
	FromFile
)

// Surface is an API or a switch of the program.
type Surface struct {
	Name   string
	On     bool
	Detail string // its address, or its mode
}

// settingMessages converts settings, and sorts them by name.
func settingMessages(all []Setting) []*consolev1.Setting {
	out := make([]*consolev1.Setting, len(all))
	for i, s := range all {
		out[i] = &consolev1.Setting{
			Name: s.Name, Value: s.Value, Default: s.Default, Usage: s.Usage, Secret: s.Secret, Origin: s.Origin,
			Source: consolev1.Setting_Source(s.Source) + consolev1.Setting_SOURCE_DEFAULT,
		}
	}
	slices.SortFunc(out, func(a, b *consolev1.Setting) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

func surfaceMessages(all []Surface) []*consolev1.Surface {
	out := make([]*consolev1.Surface, len(all))
	for i, x := range all {
		out[i] = &consolev1.Surface{Name: x.Name, On: x.On, Detail: x.Detail}
	}
	return out
}

// describe lists the ways in which callers can prove who they are. It is "" only if they need not.
func (a *Auth) describe() string {
	switch {
	case a == nil:
		return ""
	case !a.tokens:
		return "client certificates"
	}
	text := ""
	for _, means := range []struct {
		on   bool
		name string
	}{{len(a.keys) > 0, "preshared keys"}, {a.file != nil, "a key file"}, {a.oidc != nil, "OIDC tokens"}} {
		if !means.on {
			continue
		}
		if text != "" {
			text += ", "
		}
		text += means.name
	}
	return text
}
