package pgsource

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A tolerated fault is one that setup refuses in a new or changed rule. In a rule that is already
// set up, it only causes a warning, because stopping the source would keep revoked access.

// These match words that PostgreSQL reads as functions, although they look like columns. It prints
// them in capitals, and a column of that name in quotes.
var (
	connectionKeyword = regexp.MustCompile(`\b((CURRENT_|SESSION_|SYSTEM_)?USER|CURRENT_(ROLE|SCHEMA|CATALOG))\b`)
	clockKeyword      = regexp.MustCompile(`^(CURRENT_|LOCAL)(DATE|TIME|TIMESTAMP)$`)
)

// notBareWords matches strings, quoted names, comments, qualified names, aliases and calls.
var notBareWords = regexp.MustCompile(`(?is)'[^']*'|"[^"]*"|--[^\n]*|/\*.*?\*/|\.\s*\w+|\bAS\s+\w+|\w+\(`)

// keywordInTrees selects a connectionKeyword that the view in $1 uses. It reads the stored trees,
// because printing a definition would wait for a lock on each table.
const keywordInTrees = viewDependencies + `SELECT coalesce(min(keyword), '') FROM pg_rewrite, (VALUES
		('CURRENT_ROLE', 'SQLVALUEFUNCTION :op 9 '), ('CURRENT_USER', 'SQLVALUEFUNCTION :op 10 '), ('USER', 'SQLVALUEFUNCTION :op 11 '),
		('SESSION_USER', 'SQLVALUEFUNCTION :op 12 '), ('CURRENT_CATALOG', 'SQLVALUEFUNCTION :op 13 '), ('CURRENT_SCHEMA', 'SQLVALUEFUNCTION :op 14 '),
		('SYSTEM_USER', 'FUNCEXPR :funcid ' || to_regproc('pg_catalog.system_user')::oid || ' ')) k (keyword, node)
	WHERE ev_type = '1' AND ev_class IN (SELECT id FROM uses) AND strpos(ev_action::text, '{' || node) > 0`

func findKeyword(definition string) string {
	return connectionKeyword.FindString(withoutQuoted(definition))
}

func keywordFault(keyword string) string {
	word := strings.ToLower(keyword)
	return fmt.Sprintf("without quotes, %s is a function whose result depends on the connection; for a column or table, write %q", word, word)
}

// clockKeywordAdvice completes the advice on an unstable function.
func clockKeywordAdvice(name string) string {
	if !clockKeyword.MatchString(name) {
		return ""
	}
	return fmt.Sprintf("; for a column of that name, write %q", strings.ToLower(name))
}

func (in *installer) findToleratedFaults(ctx context.Context, r *rule) (faults []string, _ error) {
	keyword, err := in.keywordOf(ctx, r)
	if err != nil {
		return nil, err
	}
	if keyword != "" && keyword != r.Unstable { // that has its own warning
		faults = append(faults, keywordFault(keyword))
	}
	return faults, nil
}

// keywordOf returns a connectionKeyword in a rule or in the views that it reads, or "".
func (in *installer) keywordOf(ctx context.Context, r *rule) (keyword string, _ error) {
	if r.parsed != nil {
		return r.parsed.keyword, nil
	}
	err := in.tx.QueryRow(ctx, keywordInTrees, []string{in.view(r)}).Scan(&keyword)
	return keyword, err
}

func (in *installer) checkTolerated(ctx context.Context, r *rule) error {
	faults, err := in.findToleratedFaults(ctx, r)
	if err != nil {
		return err
	}
	for _, fault := range faults {
		if !in.isSetUp(r) {
			return errors.New(fault)
		}
		in.warn(r.written.place, "%s; setup accepts this only in an unchanged rule", fault)
	}
	return nil
}

// checkDeclaredQuery looks for a connectionKeyword in the query of a declared key, which would find
// no resources. That query has no view, so this reads its text.
func (in *installer) checkDeclaredQuery(r *rule, e *entry) error {
	code := notBareWords.ReplaceAllString(e.resources, " ")
	keyword := connectionKeyword.FindString(strings.ToUpper(code))
	if keyword == "" {
		return nil
	}
	unchanged := slices.ContainsFunc(in.former, func(o *rule) bool {
		return o.Gives == r.Gives && slices.ContainsFunc(o.Declared, func(d declaration) bool { return d.Resources == e.resources })
	})
	if r.parsed != nil {
		unchanged = in.isSetUp(r)
	}
	if !unchanged {
		return errors.New(keywordFault(keyword))
	}
	in.warn(e.place, "%s; setup accepts this only in an unchanged entry", keywordFault(keyword))
	return nil
}

// isSetUp reports whether the source already has a rule with the same query.
func (in *installer) isSetUp(r *rule) bool {
	if r.parsed != nil { // a dry run has only the document, in which releases up to 0.9 recorded no queries
		return slices.Contains(in.doc.Owns, r.Gives) && (len(in.doc.Queries) == 0 || slices.Contains(in.doc.Queries, r.digest()))
	}
	return slices.ContainsFunc(in.former, func(o *rule) bool {
		return o.Gives == r.Gives && slices.Equal(strings.Fields(o.Query), strings.Fields(r.Query))
	})
}

// toleratedWarning describes only one rule, because every round stores the warning.
func toleratedWarning(rules []*rule) string {
	for _, r := range rules {
		if len(r.tolerated) > 0 {
			return (&ruleError{r, errors.New(strings.Join(r.tolerated, "; "))}).Error()
		}
	}
	return ""
}
