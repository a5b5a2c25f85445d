package modeler

import (
	"crypto/rand"
	"fmt"
	"html/template"
	"slices"
	"strings"
	"time"

	"github.com/pemba-authz/pemba/internal/lib/humanize"
	portalv1 "github.com/pemba-authz/pemba/server/api/pemba/portal/v1"
)

// words are the functions of the templates.
var words = template.FuncMap{
	"name":    fullName,
	"mayEdit": func(w *portalv1.Workspace) bool { return slices.Contains(w.Allowed, "edit") },
	"ago":     ago,
	"capital": humanize.Capital,
	"counted": counted,
	"formID":  rand.Text, // see once
}

func fullName(p *portalv1.Person) string {
	return strings.TrimSpace(p.GetGivenName() + " " + p.GetSurname())
}

func counted(n uint32, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

func ago(t time.Time) string {
	switch d := time.Since(t); {
	case d < time.Minute:
		return "just now"
	case d < time.Hour:
		return counted(uint32(d.Minutes()), "minute") + " ago"
	case d < 24*time.Hour:
		return counted(uint32(d.Hours()), "hour") + " ago"
	case d < 60*24*time.Hour:
		return counted(uint32(d.Hours()/24), "day") + " ago"
	}
	return t.Format("2 Jan 2006")
}
