package lsp

// The part of the protocol that the server supports. Lines and characters count
// from 0; characters are UTF-16 code units.

type position struct {
	Line      int `json:"line"`
	Character int `json:"character"`
}

func (p position) before(other position) bool {
	return p.Line < other.Line || (p.Line == other.Line && p.Character < other.Character)
}

type span struct {
	Start position `json:"start"`
	End   position `json:"end"`
}

// has reports whether a place is in the span or directly after it, where the cursor
// is after typing a name.
func (s span) has(p position) bool { return !p.before(s.Start) && !s.End.before(p) }

type location struct {
	URI   string `json:"uri"`
	Range span   `json:"range"`
}

type textEdit struct {
	Range   span   `json:"range"`
	NewText string `json:"newText"`
}

type workspaceEdit struct {
	Changes map[string][]textEdit `json:"changes"`
}

// params are the parameters of all requests about a file. Each request uses only
// some of them.
type params struct {
	TextDocument struct{ URI string }
	Position     position
	NewName      string
	Context      struct {
		IncludeDeclaration bool
		Diagnostics        []diagnostic
	}
}

const (
	severityError   = 1
	severityWarning = 2
)

type diagnostic struct {
	Range    span   `json:"range"`
	Severity int    `json:"severity"`
	Code     string `json:"code,omitempty"`
	Source   string `json:"source"`
	Message  string `json:"message"`
	Data     string `json:"data,omitempty"` // suggested replacement for the text in Range
}

type completionItem struct {
	Label         string  `json:"label"`
	Kind          int     `json:"kind"`
	Detail        string  `json:"detail,omitempty"`
	Documentation *markup `json:"documentation,omitempty"`
}

type markup struct {
	Kind  string `json:"kind"`
	Value string `json:"value"`
}

type documentSymbol struct {
	Name           string            `json:"name"`
	Detail         string            `json:"detail,omitempty"`
	Kind           int               `json:"kind"`
	Range          span              `json:"range"`
	SelectionRange span              `json:"selectionRange"`
	Children       []*documentSymbol `json:"children,omitempty"`
}
