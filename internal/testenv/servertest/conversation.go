package servertest

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Conversation runs the commands of a datadriven file against a server.
type Conversation struct {
	*Harness
	Saved    map[string]string
	versions []string // of documents and revisions, in the order in which they were seen
}

var versionText = regexp.MustCompile(`([vV]ersion":"|version |[rR]evision"[=:]"?|revision=|revision )(\d+)`)

// Number replaces the versions of documents and revisions by v1, v2 and so on,
// because they depend on the other entries in the log.
func (c *Conversation) Number(text string) string {
	return versionText.ReplaceAllStringFunc(text, func(s string) string {
		parts := versionText.FindStringSubmatch(s)
		i := slices.Index(c.versions, parts[2])
		if i < 0 {
			i = len(c.versions)
			c.versions = append(c.versions, parts[2])
		}
		return fmt.Sprintf("%sv%d", parts[1], i+1)
	})
}

// Run runs one command and returns its output. TestRPC in internal/service/spicedb lists the
// commands.
func (c *Conversation) Run(t *testing.T, d *datadriven.TestData) string {
	t.Helper()
	c.TB = t
	switch d.Cmd {
	case "schema":
		c.WriteSchema(d.Input)
		return ""
	case "write":
		c.Write(strings.Split(strings.TrimSpace(d.Input), "\n")...)
		return ""
	case "now":
		at, err := time.Parse(time.RFC3339Nano, strings.TrimSpace(d.Input))
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		c.Clock.Set(at)
		return ""
	case "call":
		return c.runCall(t, d)
	}
	d.Fatalf(t, "unknown command %s", d.Cmd)
	return ""
}

// SavedName matches a reference to a saved value.
var SavedName = regexp.MustCompile(`\$\w+`)

func (c *Conversation) runCall(t *testing.T, d *datadriven.TestData) string {
	t.Helper()
	m := FindMethod(t, d.CmdArgs[0].Key)
	input := SavedName.ReplaceAllStringFunc(d.Input, func(name string) string {
		value, ok := c.Saved[name[1:]]
		if !ok {
			d.Fatalf(t, "nothing is saved as %s", name)
		}
		return value
	})
	var requests []proto.Message
	for part := range strings.SplitSeq(input, "\n---\n") {
		requests = append(requests, ParseRequest(t, m.Input(), part))
	}
	ctx := context.Background()
	for _, arg := range d.CmdArgs[1:] {
		if arg.Key == "header" {
			ctx = metadata.AppendToOutgoingContext(ctx, arg.Vals...)
		}
	}
	responses, trailer, err := c.Invoke(ctx, m, requests...)
	var b strings.Builder
	for _, r := range responses {
		b.WriteString(PrintResponse(t, r) + "\n")
	}
	if err != nil {
		b.WriteString(PrintError(t, err) + "\n")
	}
	for _, arg := range d.CmdArgs[1:] {
		switch arg.Key {
		case "save":
			c.Saved[arg.Vals[0]] = lastToken(responses)
		case "trailer":
			fmt.Fprintf(&b, "%s: %s\n", arg.Vals[0], strings.Join(trailer.Get(arg.Vals[0]), ", "))
		}
	}
	return c.Number(b.String())
}

// lastToken returns the last token in the last response: that of the cursor, if
// there is one.
func lastToken(responses []proto.Message) string {
	token := ""
	if len(responses) == 0 {
		return token
	}
	m := responses[len(responses)-1].ProtoReflect()
	cursor := false
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		if f.Message() == nil || f.IsList() || f.IsMap() || cursor {
			return true
		}
		if text := f.Message().Fields().ByName("token"); text != nil {
			token = v.Message().Get(text).String()
			cursor = f.Message().Name() == "Cursor"
		}
		return true
	})
	return token
}
