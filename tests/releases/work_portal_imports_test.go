package releases

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

type importOptions struct {
	columns   map[string]string // the explicit mapping
	ignored   []string          // unknown columns, which only the command line skips by itself
	successor string
	dryRun    bool
	noUpdate  bool
}

// userFile is a case of importWork.
type userFile struct {
	name      string
	text      string
	edit      func(export string) string // derives the text from the side's own export instead
	options   importOptions
	refusable bool
}

func importWork(p *portalRun) {
	for _, files := range [][]userFile{plainFiles(), hrFiles(), exportedFiles()} {
		for _, file := range files {
			p.compare("", file.step(overCLI))
			p.compare("", file.step(overHTTP))
		}
	}
}

func plainFiles() []userFile {
	const changes = "email,given_name,job_title,active\nhal@,Hal,Analyst,true\nivy@,Ivy,Analyst,false\n" +
		"cai@,Cai,Clerk,true\nbea@,Bea,Architect,false\nlea@,Lea,Architect,true\n"
	const soleOwner = "email,given_name,active\ndan@,Dan,false\nbea@,Bea,false\n"
	return []userFile{
		{name: "changes", text: changes},
		{name: "dry run", text: changes, options: importOptions{dryRun: true}},
		{name: "without update", text: changes, options: importOptions{noUpdate: true}, refusable: true},
		{name: "no status", text: "\ufeffE-Mail;Vorname;Funktion\r\nhal@;Hal;Analyst\r\nlea@;Lea;Analyst\r\n"},
		{name: "groups and services", text: "email,given_name,groups,services\nhal@,Hal,Sales; Legal,Automation\nfay@,Fay,,Modeler\nbea@,Bea,,\n"},
		{name: "sole owner", text: soleOwner, refusable: true},
		{name: "successor", text: soleOwner, options: importOptions{successor: "ada"}},
		{name: "contradictory statuses", refusable: true,
			text: "email,given_name,active\nlea@,Lea,true\nlea@,Lea,false\nbea@,Bea,false\nbea@,Bea,true\nhal@,Hal,true\n"},
		{name: "contradictory titles", refusable: true,
			text: "email,given_name,job_title\nfay@,Fay,Analyst\nfay@,Fay,Clerk\nhal@,Hal,Analyst\n"},
	}
}

// hrFiles have status columns whose meaning no vendor documents.
func hrFiles() []userFile {
	const head = "First Name,Work Email,"
	const contractors = head + "Status,Employment Status\nHal,hal@,Active,Full-Time\nIvy,ivy@,Active,Contractor\nJon,jon@,Active,Intern\n"
	const rehire = head + "Status\nLea,lea@,Active\nBea,bea@,Inactive\nHal,hal@,Active\n"
	mapped := importOptions{columns: map[string]string{"Status": "active"}}
	return []userFile{
		{name: "hires and leavers", text: head + "Status\nHal,hal@,Active\nIvy,ivy@,Terminated\nBea,bea@,Terminated\nCai,cai@,Active\nLea,lea@,\n"},
		{name: "unknown status", text: head + "Status\nHal,hal@,Active\nIvy,ivy@,On leave\nLea,lea@,On leave\n", refusable: true},
		{name: "rehire", text: rehire},
		{name: "mapped rehire", text: rehire, options: mapped},
		{name: "mapped contractors", text: contractors, options: mapped, refusable: true},
		{name: "terminated position", refusable: true, options: importOptions{ignored: []string{"Position Status"}},
			text: head + "Employment Status,Position Status\nLea,lea@,Full-Time,Terminated\n"},
		{name: "termination date", options: importOptions{ignored: []string{"Termination Date"}},
			text: head + "Employment Status,Termination Date\nLea,lea@,Full-Time,2020-03-31\n"},
	}
}

func exportedFiles() []userFile {
	// A new hire's row is a copy of an administrator's, with the same id.
	administrator := regexp.MustCompile(`(?m)^gus(@.*?),Gus(,.*\n)`)
	const copied = "hal${1},Hal${2}"
	return []userFile{
		{name: "Entra ID", text: "userPrincipalName,displayName,surname,mail,givenName,userType,jobTitle,accountEnabled\n" +
			"hal@,Hal Hill,Hill,hal@,Hal,Member,Analyst,True\n" +
			"bea@,Bea Berg,Berg,bea@,Bea,Member,Architect,False\n" +
			"lea@,Lea Lund,Lund,lea@,Lea,Member,Architect,True\n"},
		{name: "Google Workspace", text: "First Name [Required],Last Name [Required],Email Address [Required]," +
			"Org Unit Path [Required],Status [READ ONLY],Employee Title,New Status [UPLOAD ONLY]\n" +
			"Hal,Hill,hal@,/,Active,Analyst,\n" +
			"Bea,Berg,bea@,/,Suspended,Architect,\n" +
			"Lea,Lund,lea@,/,Active,Architect,\n"},
		{name: "unchanged export", edit: func(export string) string { return export }},
		{name: "reactivation in an export", edit: strings.NewReplacer(",false", ",true").Replace},
		{name: "changed address", edit: strings.NewReplacer("bea@", "berg@").Replace},
		{name: "row copied above", refusable: true,
			edit: func(export string) string { return administrator.ReplaceAllString(export, copied+"${0}") }},
		{name: "row copied below", refusable: true,
			edit: func(export string) string { return administrator.ReplaceAllString(export, "${0}"+copied) }},
	}
}

// step names the operation after the file, so that each file's difference is reported.
func (f userFile) step(via route) step {
	st := task(named(f.name, via), f.text, func(c *company) error {
		text := c.expand(f.text)
		if f.edit != nil {
			export, err := c.command("user", "export")
			if err != nil {
				return err
			}
			text = f.edit(string(export))
		}
		if via == overCLI {
			return c.importOverCLI(text, f.options)
		}
		return c.importOverHTTP(text, f.options)
	})
	st.refusable = f.refusable
	return st
}

func (c *company) importOverCLI(text string, options importOptions) error {
	const file = "users.csv"
	if err := os.WriteFile(filepath.Join(c.side.dir, file), []byte(text), 0o600); err != nil {
		return err
	}
	args := []string{"user", "import", file}
	for name, column := range options.columns {
		args = append(args, "--map", name+"="+column)
	}
	if options.successor != "" {
		args = append(args, "--successor", options.successor+"@")
	}
	if options.dryRun {
		args = append(args, "--dry-run")
	}
	if !options.noUpdate {
		args = append(args, "--update")
	}
	_, err := c.command(args...)
	return err
}

// importOverHTTP treats a failed row as a refusal, as the command's exit code does.
func (c *company) importOverHTTP(text string, options importOptions) error {
	columns := map[string]string{}
	maps.Copy(columns, options.columns)
	for _, name := range options.ignored {
		columns[name] = ""
	}
	request := object{"csv": text, "columns": columns, "dryRun": options.dryRun, "update": !options.noUpdate}
	if options.successor != "" {
		request["successors"] = []string{c.ids[options.successor]}
	}
	response, err := c.request(c.adminToken, "POST /portal/v1/users:import", encode(request))
	for _, row := range listField(response, "rows") {
		if message := textField(row, "error"); message != "" {
			return &refusal{code: "failed row", message: message}
		}
	}
	return err
}
