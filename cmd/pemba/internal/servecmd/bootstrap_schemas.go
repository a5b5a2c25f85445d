package servecmd

import (
	"strings"

	"github.com/pemba-authz/pemba/internal/cli"
	"github.com/pemba-authz/pemba/schema"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// schemaPart is the schema of one bootstrap file. It may refer to those of the others.
type schemaPart struct {
	file, text string
	expanded   bool   // text is that of its imports too, so its lines are not the file's
	read       func() // hands the schema to Suite.CompileSchema, and places the errors in the file
}

// addSchema checks the syntax of a schema, and keeps it. One with imports must be complete.
func (r *bootstrapReader) addSchema(file string, read func()) {
	r.CompileSchema = func(name, text string) (*schema.Schema, error) {
		part := schemaPart{file, text, cli.HasImports(text), read}
		if _, faults := syntax.Parse(text); len(faults) > 0 {
			return nil, faults
		}
		if part.expanded {
			s, err := cli.CompileSchema(name, text)
			if err != nil {
				return nil, err
			}
			part.text = s.Canonical()
		}
		r.schemas = append(r.schemas, part)
		return &schema.Schema{}, nil
	}
	read()
	r.Schema = nil
}

// compileSchemas compiles all parts as one text, and returns that.
func (r *bootstrapReader) compileSchemas() string {
	if len(r.Errors) > 0 {
		return ""
	}
	var uses strings.Builder
	texts := make([]string, len(r.schemas))
	for i, part := range r.schemas {
		texts[i] = part.text
		if i > 0 {
			texts[i] = moveUses(part.text, &uses)
		}
	}
	text := uses.String() + strings.Join(texts, "\n")
	var err error
	if r.Schema, err = cli.CompileSchema("", text); err != nil {
		r.placeFaults(cli.SchemaErrors(err), uses.String())
	}
	return text
}

// placeFaults reports each fault of the joined text in its file. head precedes the first part.
func (r *bootstrapReader) placeFaults(faults syntax.ErrorList, head string) {
	start := syntax.Pos{Line: 1, Column: 1}.After(head)
	for i, part := range r.schemas {
		end := start.After(part.text + "\n")
		var own syntax.ErrorList
		for ; len(faults) > 0 && (faults[0].Pos.Offset < end.Offset || i == len(r.schemas)-1); faults = faults[1:] {
			e := faults[0]
			e.Pos.Line -= start.Line - 1
			if part.expanded || e.Pos.Line < 1 {
				e.Pos = syntax.Pos{}
			}
			own = append(own, e)
		}
		r.File = part.file
		start = end
		r.CompileSchema = func(string, string) (*schema.Schema, error) { return nil, own }
		part.read()
	}
}

// moveUses blanks the "use" lines of a text and writes them to head, because they must
// precede all definitions.
func moveUses(text string, head *strings.Builder) string {
	file, _ := syntax.Parse(text)
	out := []byte(text)
	for _, d := range file.Decls {
		use, ok := d.(*syntax.Use)
		if !ok {
			continue
		}
		head.WriteString("use " + use.Flag.Name + "\n")
		rest := strings.TrimLeft(text[use.Flag.Pos.Offset+len(use.Flag.Name):], " \t;")
		copy(out[use.Pos.Offset:], strings.Repeat(" ", len(text)-len(rest)-use.Pos.Offset))
	}
	return string(out)
}
