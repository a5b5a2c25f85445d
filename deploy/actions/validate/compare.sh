#!/bin/sh
# Usage: compare.sh PEMBA SCRATCH-DIRECTORY
#
# Compares the schemas in COMPARE, one on each line, with the last commit that the checkout shares
# with the target branch. The target's newest commit would blame the branch for the changes of others.
# A push to the target itself is compared with the commit that it replaced.
# The job in deploy/gitlab has the same steps.
set -eu
pemba=$1
work=$2
code=0

fail() {
	printf '::error::%s\n' "$*" >&2
	exit 1
}

notice() {
	printf '::notice::%s\n' "$*"
}

# In a container, the workspace belongs to another user, and actions/checkout trusts it only for its own step.
git() {
	command git -c safe.directory="${GITHUB_WORKSPACE:-$PWD}" "$@"
}

# Sets head to the commit of the checkout, and base to the one to compare it with.
find_base() {
	shallow=$(git rev-parse --is-shallow-repository) || fail "compare needs a git checkout"
	[ "$shallow" = true ] || shallow=
	head=$(git rev-parse HEAD)
	event=${GITHUB_EVENT_NAME:-}
	hint="A private repository needs the credentials that actions/checkout keeps by default"
	# This event checks out the default branch, whatever the target.
	if [ "$event" = pull_request_target ] && [ "$head" = "${GITHUB_SHA:-}" ]; then
		fail "The checkout is the default branch, not the pull request: run on the event pull_request"
	fi
	target=${TARGET_BRANCH:-${GITHUB_BASE_REF:-$DEFAULT_BRANCH}}
	# A schedule runs on the default branch, which its event need not name.
	if [ -z "$target" ] && [ "$event" = schedule ]; then
		target=${GITHUB_REF#refs/heads/}
	fi
	base=
	if [ "$event" = push ] && [ "${GITHUB_REF:-}" = "refs/heads/$target" ]; then
		base=$(sed -n 's/.*"before": *"\([0-9a-f]*\)".*/\1/p' "$GITHUB_EVENT_PATH")
		case "$base" in
		"") fail "The event does not name the commit before this push" ;;
		*[!0]*) ;;
		*) base=$head ;; # The push created the branch.
		esac
	elif [ -z "$TARGET_BRANCH" ] && [ "$head" = "${GITHUB_SHA:-}" ]; then
		case "${GITHUB_REF:-}" in
		# A merge into the target. In a shallow checkout, only the commit's own text has its parents.
		refs/pull/*/merge) base=$(git cat-file commit HEAD | sed -n '2s/^parent //p') ;;
		*) base=$QUEUE_BASE ;;
		esac
	fi
	if [ -n "$base" ]; then
		git cat-file -e "$base^{commit}" 2>/dev/null ||
			git fetch --quiet --no-tags --no-recurse-submodules ${shallow:+--depth=1} origin "$base" ||
			fail "Cannot fetch the commit $base of the target branch. $hint"
		return
	fi
	[ -n "$target" ] || fail "This event names no branch to compare with: give the input target-branch"
	# In a part of the history, merge-base can find too old a commit.
	git fetch --quiet --no-tags --no-recurse-submodules ${shallow:+--unshallow} origin "+refs/heads/$target:refs/pemba/target" ||
		fail "Cannot fetch the target branch $target. $hint"
	base=$(git merge-base HEAD refs/pemba/target) || fail "The checkout shares no commit with the target branch $target"
	# Only the event of a merged pull request has its own commit in the target.
	if [ "$base" = "$head" ] && [ "$target" = "${GITHUB_BASE_REF:-}" ] && [ "$head" != "${GITHUB_SHA:-}" ]; then
		fail "The checkout is part of the target branch, not the pull request: run on the event pull_request, and give actions/checkout no ref"
	fi
}

# Prints the path in base of the schema $1, which may have moved since, or may not exist there.
old_path() {
	path=$(git --literal-pathspecs ls-files -z --full-name -- "$1" | tr -d '\0')
	# A generated file, or one in a submodule, would look new on every branch.
	{ [ -f "$1" ] && [ -n "$path" ]; } || fail "compare: $1 is not a file that this repository tracks"
	git diff -z --name-status --no-relative --find-renames --diff-filter=R "$base" HEAD | tr '\0' '\n' | {
		old=$path
		while read -r _ && IFS= read -r from && IFS= read -r to; do
			[ "$to" != "$path" ] || old=$from
		done
		printf '%s\n' "$old"
	}
}

# Prints the files of base that the new file $1 may continue, as after a split into imports or modules:
# the schemas that the change deletes, or edits and starts to import, unless they are compared anyway.
predecessors() {
	git diff --no-relative --no-renames "$base" HEAD -- ':/*.zed' ':/*fga.mod' ":(literal)$1" | sed -n '/^+++ /d; /^+/p' >"$work/added"
	git diff -z --name-status --no-relative --no-renames --diff-filter=DMT "$base" HEAD | tr '\0' '\n' |
		while read -r change && IFS= read -r file; do
			[ "$change" = D ] || grep -qF -e "${file##*/}" "$work/added" || continue
			grep -qsE '^[[:space:]]*(definition |import "|schema 1\.|contents:)|"type_definitions"' "$work/old/$file" || continue
			grep -qxF -e "$file" "$work/compared" || printf '%s\n' "$file"
		done
}

# Compares the schema $2 with the file $1 of base.
compare_with() {
	printf 'Comparing %s with %s of commit %s\n' "$2" "$1" "$base"
	"$pemba" schema diff --access ${FAIL_ON:+"--fail-on=$FAIL_ON"} -o github -- "$work/old/$1" "$2" || code=$?
}

# Compares the file $1, which base does not have, with each predecessor that is a whole schema.
compare_new() {
	predecessors "$1" >"$work/predecessors"
	whole=
	part=
	while IFS= read -r file <&5; do
		loads=0
		"$pemba" schema diff -- "$work/old/$file" "$1" >/dev/null 2>&1 || loads=$?
		case "$loads:$file" in
		0:* | 3:*)
			whole=$file
			compare_with "$file" "$1"
			;;
		*.zed | *.fga | *fga.mod) part=$file ;;
		esac
	done 5<"$work/predecessors"
	[ -z "$whole" ] || return 0
	if [ -n "$part" ] && [ -n "${FAIL_ON:-}" ]; then
		fail "$1 is new and may replace $part, but the two cannot be compared. Both must be valid, whole schemas; if they are unrelated, change them separately"
	fi
	notice "$1 is new on this branch, so there is nothing to compare it with"
}

find_base
# The whole tree, for imports and modules. git archive would omit what is marked export-ignore.
mkdir "$work/old"
GIT_INDEX_FILE=$work/index GIT_LFS_SKIP_SMUDGE=1 git --work-tree="$work/old" read-tree --reset -u --no-recurse-submodules "$base" ||
	fail "Cannot read the files of commit $base"
printf '%s\n' "$COMPARE" | sed '/^$/d' >"$work/schemas"
while IFS= read -r schema <&3; do
	old_path "$schema"
done 3<"$work/schemas" >"$work/compared"
if [ "$base" = "$head" ] && git diff --quiet HEAD; then
	notice "Nothing was compared: the checkout is already part of the target branch, and this run names no earlier commit"
else
	while IFS= read -r schema <&3 && IFS= read -r old <&4; do
		if [ -e "$work/old/$old" ]; then
			compare_with "$old" "$schema"
		else
			compare_new "$schema"
		fi
	done 3<"$work/schemas" 4<"$work/compared"
fi
exit "$code"
