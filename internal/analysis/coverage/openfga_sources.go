package coverage

import (
	"slices"

	"github.com/pemba-authz/pemba/internal/format/fgafile"
	"github.com/pemba-authz/pemba/schema/syntax"
)

// modelSources distributes the tree of a model over the files that declare its parts, and gives each
// rule its position there. Modules can extend each other's types, so each permission is a definition
// of its own in the tree of its source.
func modelSources(file *fgafile.Store, tree *syntax.File) ([]*source, error) {
	texts, err := file.ModelPositions()
	if err != nil {
		return nil, err
	}
	var sources []*source
	for _, text := range texts {
		src := &source{file: text.File, tree: &syntax.File{}, place: placeIn(text.File)}
		for _, c := range text.Comments {
			src.comments = append(src.comments, comment{pos: c.Pos, text: c.Text, own: c.Own})
		}
		sources = append(sources, src)
	}
	// find falls back on the start of the model, for one that is quoted on a single line.
	find := func(name string) (*source, fgafile.Declaration) {
		i := slices.IndexFunc(texts, func(text fgafile.Positions) bool { return text.Declarations[name].Pos.IsValid() })
		if i < 0 {
			return sources[0], fgafile.Declaration{Pos: texts[0].Start}
		}
		return sources[i], texts[i].Declarations[name]
	}
	for _, decl := range tree.Decls {
		switch d := decl.(type) {
		case *syntax.Caveat:
			src, found := find(d.Name.Name)
			d.Pos = found.Pos
			d.Name.Pos = found.Pos
			src.tree.Decls = append(src.tree.Decls, d)
		case *syntax.Definition:
			for _, member := range d.Members {
				if p, ok := member.(*syntax.Permission); ok {
					src, found := find(storePrefix.Type(d.Name.Name) + "#" + p.Name.Name)
					p.Pos = found.Pos
					locate(p.Expr, &found)
					src.tree.Decls = append(src.tree.Decls, &syntax.Definition{Name: d.Name, Members: []syntax.Member{p}})
				}
			}
		}
	}
	return sources, nil
}

// locate gives the operands of an expression the next positions of their declaration.
func locate(x syntax.Expr, d *fgafile.Declaration) {
	next := func() syntax.Pos {
		if len(d.Operands) == 0 {
			return d.Pos
		}
		pos := d.Operands[0]
		d.Operands = d.Operands[1:]
		return pos
	}
	switch x := x.(type) {
	case *syntax.Name:
		x.Pos = next()
	case *syntax.Arrow:
		x.Left.Pos = next()
	case *syntax.Paren:
		locate(x.X, d)
		x.Pos = x.X.Position()
	case *syntax.Binary:
		locate(x.X, d)
		locate(x.Y, d)
	}
}
