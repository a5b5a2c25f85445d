package syntax

// tokenKind is the kind of a token. Reserved words are of kind tWord too: which
// words are reserved depends on the flags in force, so the parser decides.
type tokenKind uint8

const (
	tEOF     tokenKind = iota
	tNewline           // a newline that ends a member or declaration
	tIllegal           // characters that were already reported
	tWord
	tString // a string literal with its quotes
	tCEL    // the body of a caveat, without its braces
	tLBrace
	tRBrace
	tLParen
	tRParen
	tLess
	tGreater
	tComma
	tColon
	tSemicolon
	tPipe
	tPlus
	tAmp
	tMinus
	tEquals
	tSlash
	tHash
	tStar
	tDot
	tArrow
	tEllipsis
)

// punctuation holds the tokens of one character.
var punctuation = [128]tokenKind{
	'{': tLBrace, '}': tRBrace, '(': tLParen, ')': tRParen, '<': tLess, '>': tGreater,
	',': tComma, ':': tColon, ';': tSemicolon, '|': tPipe, '+': tPlus, '&': tAmp,
	'-': tMinus, '=': tEquals, '/': tSlash, '#': tHash, '*': tStar, '.': tDot,
}

// token is a piece of the text, with the comments before it.
type token struct {
	kind     tokenKind
	pos      Pos
	text     string // as written; empty for tEOF and tNewline
	comments []*Comment
	first    bool // the first token on its line
	verbatim bool // of tCEL: the formatter must not change the lines
}

// endsMember reports whether a newline after a token of this kind is a token. After
// a semicolon it does not matter to the grammar, but keeps a comment at the end of
// the line from becoming the doc of the next member. After an illegal token it lets
// the parser continue with the next line.
func (k tokenKind) endsMember() bool {
	switch k {
	case tWord, tString, tRBrace, tRParen, tStar, tEllipsis, tSemicolon, tIllegal:
		return true
	}
	return false
}

// isOperator reports whether k joins two operands or two allowed types.
func (k tokenKind) isOperator() bool {
	switch k {
	case tPlus, tAmp, tMinus, tPipe:
		return true
	}
	return false
}

// clings reports whether there is no space before a token of this kind.
func (k tokenKind) clings() bool {
	switch k {
	case tColon, tHash, tArrow, tDot, tSlash, tStar, tRParen, tComma, tLess, tGreater:
		return true
	}
	return false
}

// joins reports whether a token of this kind continues what is before it, so that
// no line may begin with it.
func (k tokenKind) joins() bool {
	return k.isOperator() || k.clings() || k == tLBrace || k == tEquals
}

// describe names the token for an error message.
func (t token) describe() string {
	switch t.kind {
	case tEOF:
		return "the end of the input"
	case tNewline:
		return "the end of the line"
	case tString:
		return "the string " + Quote(t.text[1:max(1, len(t.text)-1)])
	default:
		return Quote(t.text)
	}
}
