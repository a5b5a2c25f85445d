package main

import (
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// auditActions are the rows of docs/reference/audit.md.
var auditActions = []struct{ names, meaning string }{
	{"administrator.include administrator.remove", "an administrator was included or removed"},
	{"administrator.recover", "an operator restored access for an administrator"},
	{"administrator.list", "the administrators were listed; only refusals are recorded"},
	{"audit.open audit.export audit.verify", "the audit log was read, exported or verified"},
	{"audit.redact", "an erased user was removed from earlier records"},
	{"authenticator.save authenticator.delete", "an external identity provider was saved or deleted"},
	{"authenticator.list", "external identity providers were listed; only refusals are recorded"},
	{"client.save client.delete", "the client of a service was saved or deleted"},
	{"company.create", "a company was created"},
	{"diagram.create diagram.save diagram.delete", "a diagram was created, saved or deleted"},
	{"diagram.check_out diagram.check_in diagram.force_check_in diagram.work_offline", "the lock of a diagram was taken, returned, taken over or released by an owner, or taken for work offline"},
	{"diagram.publish diagram.unpublish", "a diagram was published or withdrawn"},
	{"diagram.comment diagram.audience", "a comment was added, or the users named in a diagram were changed"},
	{"domain.prove domain.release domain.set", "a domain was verified or released, or an operator set its verification"},
	{"domain.list", "the domains were listed; only refusals are recorded"},
	{"factor.add factor.remove factor.recovery", "a user set up or removed a second factor, or made new recovery codes"},
	{"factor.begin", "a user began to set up a second factor; only refusals are recorded"},
	{"factor.reset", "an administrator removed the second factor of a user"},
	{"group.list group.get", "the company's directory read groups; only refusals are recorded"},
	{"group.create group.edit group.delete group.members", "a group was created, edited or deleted, or its members changed"},
	{"group.clear", "the members or roles of a group were removed before its deletion"},
	{"identity.link", "a user was linked to an account at an external identity provider"},
	{"identity.unlink", "an administrator removed that link"},
	{"mail.get mail.test", "the mail server was checked; only refusals are recorded"},
	{"operator.set", "a user became operator or observer, or no longer is one"},
	{"password.set password.change", "a password was set by one-time link, or changed by its user"},
	{"password.reset", "an administrator created a link that sets a user's password"},
	{"policies.set", "the security policies were changed"},
	{"policies.read", "the security policies were read; only refusals are recorded"},
	{"scim.token.create scim.token.revoke", "a token for the company's directory was created or revoked"},
	{"scim.token.list", "SCIM tokens were listed; only refusals are recorded"},
	{"service.enter", "a user entered the portal of a service"},
	{"session.begin session.end", "a user signed in, or was refused for the recorded reason; a user signed out, or sessions were ended. `pemba login` records both, because it needs its session only to obtain a token"},
	{"signing_keys.replace", "an operator replaced the signing keys of the identity provider"},
	{"subscription.create subscription.licences", "a subscription was sold, or its number of licenses changed"},
	{"subscription.end subscription.resume", "an operator ended or resumed a subscription"},
	{"subscription.licences.exceed", "a change, such as a reactivation, left more active users than licenses"},
	{"subscription.user.create subscription.user.include subscription.user.remove", "a user was created in a subscription, included or removed"},
	{"subscription.user.clear", "expired or leftover roles were removed, or a change to several users retained or restored roles"},
	{"subscription.role.set subscription.switches", "a role in a subscription, or its switches, were changed"},
	{"token.create token.revoke", "a token for a script was created or revoked"},
	{"user.create user.edit user.rename user.invite", "a user was created, edited, changed their own name, or got a new link"},
	{"user.succeed", "workspaces of a user who left got another owner"},
	{"user.activate user.deactivate", "a user was activated or deactivated"},
	{"user.delete user.clear", "a user was deleted; their memberships and roles were removed"},
	{"user.skip_attributes", "a directory sent invalid attributes with a deactivation"},
	{"user.erase user.erased", "the erasure of a user was requested, or finished"},
	{"user.address_lost", "a user's address went to the company that has verified its domain"},
	{"user.hand_over", "some of the workspaces of a user got another owner, before the user was deactivated"},
	{"user.list user.get user.access user.by_role user.sessions user.import user.export", "users were read, imported or exported; only refusals are recorded"},
	{"workspace.create workspace.edit workspace.delete", "a workspace was created, edited or deleted"},
	{"workspace.access", "roles on a workspace were given, changed or removed, also as an effect of another action, such as a deactivation"},
	{"workspace.owner.set", "many workspaces got an owner at once"},
}

func auditReference() string {
	var b strings.Builder
	b.WriteString("# Audit actions\n\nThe Customer Portal's [audit log](../portal/overview.md#audit-log) records these actions. " +
		"`pemba audit list --action` and the API's field `action` select by prefix: `user.` finds all actions on users.\n\n" +
		"| Action | Meaning |\n|---|---|\n")
	for _, row := range auditActions {
		b.WriteString("| `" + strings.ReplaceAll(row.names, " ", "`, `") + "` | " + row.meaning + " |\n")
	}
	return b.String()
}

// TestDocsAudit holds the table of audit actions against those of the portal's code.
func TestDocsAudit(t *testing.T) {
	action := regexp.MustCompile(`^[a-z][a-z_]*(\.[a-z_]+)+$`)
	stated := map[string]bool{}
	for _, row := range auditActions {
		for name := range strings.FieldsSeq(row.names) {
			stated[name] = true
		}
	}
	known := map[string]bool{"link.send": true} // which has no record of its own
	files, err := filepath.Glob("../../internal/portal/*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		parsed, err := parser.ParseFile(gotoken.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(parsed, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok {
				f, named := call.Fun.(*ast.Ident)
				return !named || f.Name != "invalid" // its argument is a field of a request
			}
			literal, ok := n.(*ast.BasicLit)
			if !ok || literal.Kind != gotoken.STRING {
				return true
			}
			if name, err := strconv.Unquote(literal.Value); err == nil && action.MatchString(name) && !known[name] {
				known[name] = true
				if !stated[name] {
					t.Errorf("auditActions does not list the action %s of %s", name, filepath.Base(file))
				}
			}
			return true
		})
	}
	for name := range stated {
		if !known[name] {
			t.Errorf("auditActions lists the action %s, which the portal does not have", name)
		}
	}
}
