package schemagen

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"strings"
	"testing"

	"github.com/pemba-authz/pemba/schema"
)

const documents = `
definition user {}
definition acme/company { relation object: user }
definition group { relation member: user | group#member }

/**
 * A file.
 *
 * It has one owner.
 */
definition document {
	relation viewer: user | group#member
	relation editor: group#member
	relation public: user:*
	relation owner: acme/company
	// Who may read it.
	permission view = viewer + public
	permission audit = owner->object
	permission none = nil
}`

const keywords = `
definition type { relation func: type | type#func }
definition string { relation error: string:* }
definition client { relation subject: client }
definition client_subject {}
definition main/init {
	relation new: type#func
	relation string: string
	relation constructor: client
	permission default = new
	permission object = string
}`

// hazards are comments that would have an effect if they were copied verbatim.
var hazards = []string{
	"// */ text /*", "// **// text", "// one\n// */ text\n/// two *",
	"//go:build text", "//go:generate text", "//go:embed text", "/*\n//go:embed text\n*/",
	"// +build text", "/*\n * +build text\n */", "//line text.go:1", "/*line text.go:1*/",
	"// @ts-expect-error text", "// %s %[9]d text",
	"// a\u2028text", "// a\u2029text", "// a\u0085text", "/* a\rtext */", "// a\ufefftext", "// a\u202etext", "// a\x1btext",
}

func commented(comment string) string {
	return strings.ReplaceAll("@definition user {\n@relation boss: user\n@permission manage = boss\n}", "@", comment+"\n")
}

func compile(t *testing.T, text string) *schema.Schema {
	t.Helper()
	s, err := schema.Compile(text, schema.Options{})
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return s
}

func generateGo(t *testing.T, text, pkg string) string {
	t.Helper()
	code, err := Go(compile(t, text), pkg)
	if err != nil {
		t.Fatal(err)
	}
	return string(code)
}

func TestTypeScript(t *testing.T) {
	const want = header + `export interface Schema {
  "acme/company": {
    relations: {
      object: "user";
    };
    permissions: {};
  };
  /**
   * A file.
   *
   * It has one owner.
   */
  document: {
    relations: {
      viewer: "group#member" | "user";
      editor: "group#member";
      public: "user:*";
      owner: "acme/company";
    };
    permissions: {
      /** Who may read it. */
      view: "group#member" | "user";
      audit: "user";
      none: never;
    };
    checks: {
      editor: "group#member" | "user";
      public: "user";
    };
  };
  group: {
    relations: {
      member: "group#member" | "user";
    };
    permissions: {};
  };
  user: {
    relations: {};
    permissions: {};
  };
}
`
	if got := string(TypeScript(compile(t, documents))); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestCollisions(t *testing.T) {
	for text, want := range map[string]string{
		"definition acme/doc {}\ndefinition acme_doc {}":                     "definition acme/doc and definition acme_doc both generate the Go name AcmeDoc",
		"definition doc { relation own: doc#own }\ndefinition doc_own {}":    "userset doc#own and definition doc_own both generate the Go name DocOwn",
		"definition doc { relation own: doc:* }\ndefinition doc_wildcard {}": "wildcard doc:* and definition doc_wildcard both generate the Go name DocWildcard",
		"definition doc { relation own: doc }\ndefinition docs_with_own {}":  "definition docs_with_own and relation doc#own both generate the Go name DocsWithOwn",
		"definition doc { relation tier1: doc; relation tier_1: doc }":       "relation doc#tier1 and relation doc#tier_1 both generate the Go name Doc.Tier1",
		"definition doc { relation can_see: doc; permission see = can_see }": "relation doc#can_see and permission doc#see both generate the Go name Doc.CanSee",
		"definition doc { relation own: doc; relation own_set: doc#own }":    "relation doc#own_set and userset doc#own both generate the Go name Doc.OwnSet",
	} {
		if _, err := Go(compile(t, text), "authz"); err == nil || !strings.HasPrefix(err.Error(), want+":") {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}

func TestPlural(t *testing.T) {
	for name, want := range map[string]string{"Note": "Notes", "Key": "Keys", "Policy": "Policies", "Branch": "Branches", "Class": "Classes"} {
		if got := plural(name); got != want {
			t.Errorf("plural(%s) = %s, want %s", name, got, want)
		}
	}
}

func TestCommentsStayComments(t *testing.T) {
	goComment, jsDoc := regexp.MustCompile(`(?m)^//( .*)?\n`), regexp.MustCompile(`(?s) */\*\*.*?\*/\n?`)
	active := regexp.MustCompile(`[^ -~\n\t]|// \+build|\* @ts-`)
	plainGo, plainTS := generateGo(t, commented(""), "authz"), TypeScript(compile(t, commented("")))
	for _, comment := range hazards {
		code, ts := generateGo(t, commented(comment), "authz"), TypeScript(compile(t, commented(comment)))
		if goComment.ReplaceAllString(code, "") != goComment.ReplaceAllString(plainGo, "") || active.MatchString(code) || strings.Count(code, "text") != 4 {
			t.Errorf("%q in Go:\n%s", comment, code)
		}
		if !bytes.Equal(jsDoc.ReplaceAll(ts, nil), plainTS) || active.Match(ts) || bytes.Count(ts, []byte("text")) != 3 {
			t.Errorf("%q in TypeScript:\n%s", comment, ts)
		}
	}
}

func TestMarkedAsGenerated(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "", generateGo(t, documents, "authz"), parser.ParseComments)
	if err != nil || !ast.IsGenerated(file) {
		t.Errorf("the header is not recognized (parse error: %v)", err)
	}
}
