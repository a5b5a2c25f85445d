package releases

// This work has only undos whose result in the release is right.

// undoAsPrinted runs the undo that the last command has recommended.
func (e edits) undoAsPrinted(format string) {
	e.keep("<printed undo>", printout.undoCommand)
	e.do("<printed undo> --yes" + format)
}

// undoEdits selects mistakes that nobody has contradicted.
func undoEdits(e edits) {
	job := e.as("job")
	hr := e.as("hr")

	e.inEachFormat("one revision", func(format string) {
		job.doAndKeep("<mistake>", "bulk-delete document:plan --yes")
		e.do("undo <mistake> --dry-run" + format)
		e.do("undo <mistake> --yes" + format)
		e.do("undo <mistake>" + format) // finds nothing to undo
	})

	e.begin("undo of an undo")
	job.do("bulk-delete document:memo --yes")
	e.doAndKeep("<mistake>", "changes --kind deleted --limit 1 --examples 0 -o json")
	e.exiting(exitUsage).do("undo <mistake>")
	e.exiting(exitNegative).do("undo <mistake> --dry-run --fail-on gain")
	e.doAndKeep("<undo>", "undo <mistake> --yes")
	e.doAndKeep("<redo>", "undo <undo> --yes")
	e.do("undo <redo> --yes")

	e.begin("caveats and expirations")
	job.doAndKeep("<change>", `touch document:offer#viewer@user:bo document:offer#viewer@user:dan[on_network:{"allowed":"home"}]`)
	e.do("undo <change> --dry-run -o json")
	e.do("undo <change> --yes")
	job.doAndKeep("<delete>", "bulk-delete document:offer viewer --yes")
	e.do("undo <delete> --yes -o json")

	e.begin("range of an actor")
	job.doAndKeep("<first>", "bulk-delete document:plan --yes")
	hr.do("delete group:eng#member@user:bo")
	hr.do("touch group:eng#member@user:ivy")
	job.doAndKeep("<last>", "touch document:plan#viewer@user:dan[expiration:2099-01-01T00:00:00Z] document:memo#editor@user:hal")
	e.do("undo <first>..<last> --actor job --dry-run -o json")
	e.do("undo <first>..<last> --actor job --yes")

	e.begin("range with a filter")
	job.doAndKeep("<first>", "bulk-delete document:plan --yes")
	hr.do("delete tenant:globex#admin@user:zoe")
	hr.do("touch document:offer#editor@user:ivy")
	job.doAndKeep("<last>", "bulk-delete document:memo --yes")
	e.do("undo <first>..<last> --filter document:plan --dry-run")
	e.do("undo <first>..<last> --filter document:plan --yes -o json")
	e.do("undo <first>..<last> --filter document:memo --yes")

	// Ivy and Gus gain access that they lack now, and would lack after an undo of the whole range.
	// That is right, because the changes in their favor are not the job's.
	e.begin("filter beside a new member and a lifted ban")
	job.doAndKeep("<first>", "delete document:plan#viewer@group:eng#member")
	hr.do("touch group:eng#member@user:ivy")
	hr.do("delete group:outsiders#member@user:gus")
	job.doAndKeep("<last>", "delete document:memo#viewer@user:gus")
	e.do("undo <first>..<last> --filter document --yes")

	e.begin("filter within a revision")
	job.doAndKeep("<mistake>", "bulk-delete document --yes")
	e.do("undo <mistake> --filter document:plan --yes")
	e.do("undo <mistake> --yes")
}

// undoConflictEdits has decisions that an undo must keep.
func undoConflictEdits(e edits) {
	job := e.as("job")
	hr := e.as("hr")
	conflict := e.exiting(exitConflict)

	e.inEachFormat("later change", func(format string) {
		job.doAndKeep("<mistake>", "bulk-delete document:plan --yes")
		hr.doAndKeep("<change>", "touch document:plan#viewer@user:dan[expiration:2099-01-01T00:00:00Z]")
		conflict.do("undo <mistake> --dry-run" + format)
		conflict.do("undo <mistake> --yes" + format)
	})
	e.do("undo <mistake> <change> --yes")

	e.begin("revocations without effect")
	job.doAndKeep("<mistake>", "bulk-delete document viewer --yes")
	hr.do("delete document:plan#viewer@user:dan")
	hr.do("bulk-delete @user:bo --yes")
	conflict.do("undo <mistake> --yes -o json")

	e.begin("revoked replacement of a role")
	job.doAndKeep("<first>", "delete document:plan#viewer@user:dan")
	job.doAndKeep("<last>", "touch document:plan#editor@user:dan")
	hr.do("delete document:plan#editor@user:dan")
	conflict.do("undo <first>..<last> --yes")

	e.begin("revoked role of a replacement")
	job.file("dan.txt", "document:plan#editor@user:dan\n")
	job.doAndKeep("<mistake>", "import dan.txt --replace document:plan@user:dan --yes")
	hr.do("delete document:plan#editor@user:dan")
	conflict.do("undo <mistake> --yes -o json")

	e.begin("filter without the ban")
	job.doAndKeep("<mistake>", "delete-object user:gus --yes")
	conflict.do("undo <mistake> --filter document:memo --yes -o csv")

	e.begin("leaver")
	job.doAndKeep("<mistake>", "bulk-delete document:plan --yes")
	hr.do("delete document:offer#viewer@user:dan")
	e.exiting(6).do("undo <mistake> --dry-run -o json")
	e.do("undo <mistake> --exclude-subject user:dan --dry-run")
	e.do("undo <mistake> --exclude-subject user:dan --exclude-subject user:eve --yes -o json")

	e.begin("excluded subject's ban")
	job.doAndKeep("<mistake>", "touch document:plan#banned@user:dan document:plan#banned@user:bo document:memo#editor@user:dan")
	e.do("undo <mistake> --exclude-subject user:dan --yes")
}

// undoCommandEdits reverts each kind of command, by what it has printed.
func undoCommandEdits(e edits) {
	job := e.as("job")
	e.file("new.txt", newDocument)
	e.file("plan.txt", changedPlan)

	for _, line := range []string{
		"import plan.txt",
		"delete-object group:eng --yes",
		replacePlan + " --yes",
		deleteAcme + " --yes",
	} {
		e.begin("revision of " + line)
		job.doAndKeep("<mistake>", line)
		e.do("undo <mistake> --yes")
	}

	for _, line := range []string{replacePlan + " --yes", replacePlan + " --batch 1 --yes", deleteAcme + " --yes"} {
		e.begin("note of " + line)
		job.do(line)
		e.keep("<printed undo>", printout.undoCommand)
		e.as("hr").do("touch group:eng#member@user:ivy")
		e.do("<printed undo> --dry-run")
		e.do("<printed undo> --yes -o json")
	}

	e.begin("replacements with different filters")
	job.doAndKeep("<first>", replacePlan+" --yes")
	job.reading(newDocument).doAndKeep("<last>", "import - --replace document:draft")
	e.do("undo <first> --yes")
	e.do("undo <last> --yes")

	e.begin("import in batches")
	e.do("touch group:eng#member@user:ivy")
	e.keep("<first>", nextRevision)
	job.doAndKeep("<last>", "import new.txt --create --batch 2")
	e.do("undo <first>..<last> --yes")

	// The ban comes first, so the last revision has only a grant.
	e.begin("one revision of an import")
	job.doAndKeep("<last>", "import new.txt --batch 1")
	e.do("undo <last> --yes")
}
