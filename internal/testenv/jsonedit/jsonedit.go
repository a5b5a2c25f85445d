// Package jsonedit edits JSON in the ways on which parsers tend to disagree.
package jsonedit

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
)

var (
	token     = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|[\w.+-]+|\S`)
	upperCase = regexp.MustCompile(`[A-Z]`)
	wordStart = regexp.MustCompile(`_[a-z]`)
)

var values = append(strings.Fields(`
	null true false "true" {} [] [null] [{}] {"":0} {"a":1,"a":2} {"a":1,"\u0061":2} {"a":null,"a":{}} {"a":1,} [1,] nul
	0 -0 1 200 01 1. .5 +1 1e 1E2 1.50 1e-7 1e21 1e400 1e-400 9007199254740993 123456789012345678901234567890 NaN "NaN"
	"" "é" "\u00e9\n\/\"" "\u0000" "\ud83d\ude00" "\ud800" "\udc00a" "\ufffd" "\x41" "<\u2028>" "higher_consistency" "UNSPECIFIED"`),
	"\"\xff\"", "\"\xed\xa0\x80\"", "\"\t\"", "\"\x7f\"", "{\"\xff\":1}", strings.Repeat("[", 70)+strings.Repeat("]", 70))

var debris = []string{" ", "\r\n\t", "\f", "\x00", "\u00a0", "\ufeff", ",", ":", "}", "]", "{}", "x", "/**/"}

// Edit returns one of the samples, which are objects, with up to three edits.
func Edit(r *rand.Rand, samples []string) string {
	tokens := token.FindAllString(pick(r, samples), -1)
	for range 1 + r.IntN(3) {
		tokens = editOnce(r, tokens, token.FindAllString(pick(r, samples), -1))
	}
	return strings.Join(tokens, "")
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

func editOnce(r *rand.Rand, tokens, donor []string) []string {
	name, end := pickMember(r, tokens)
	switch r.IntN(9) {
	case 0:
		tokens[name] = respell(r, tokens[name])
		return tokens
	case 1: // repeat a member
		return slices.Insert(tokens, end, ",", respell(r, tokens[name]), strings.Join(tokens[name+1:end], ""))
	case 2:
		return slices.Insert(tokens, name, respell(r, tokens[name]), ":", pick(r, values), ",")
	case 3:
		from, to := pickMember(r, donor)
		return slices.Insert(tokens, name, strings.Join(donor[from:to], ""), ",")
	case 4:
		return slices.Insert(tokens, r.IntN(len(tokens)), pick(r, debris))
	case 5:
		return append(tokens, pick(r, debris))
	}
	return slices.Replace(tokens, name+2, end, pick(r, values))
}

// pickMember returns the range of the tokens of a member of any object.
func pickMember(r *rand.Rand, tokens []string) (name, end int) {
	var names []int
	for i := range len(tokens) - 2 {
		if tokens[i+1] == ":" {
			names = append(names, i)
		}
	}
	name = pick(r, names)
	depth := 0
	for end = name + 2; end < len(tokens)-1; end++ {
		switch tokens[end] {
		case "{", "[":
			depth++
		case "}", "]":
			depth--
		}
		if depth <= 0 {
			break
		}
	}
	return name, end + 1
}

func respell(r *rand.Rand, name string) string {
	return pick(r, []string{
		name,
		strings.ToUpper(name),
		strings.Replace(name, "e", `\u0065`, 1),
		strings.ToLower(upperCase.ReplaceAllString(name, "_$0")),
		wordStart.ReplaceAllStringFunc(name, func(s string) string { return strings.ToUpper(s[1:]) }),
	})
}
