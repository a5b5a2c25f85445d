#!/bin/sh
# Usage: compare.sh PEMBA SCRATCH-DIRECTORY
#
# Compares the schemas in COMPARE, one on each line, with the last commit that the checkout shares
# with the target branch. The target's newest commit would blame the branch for the changes of others.
# The job in deploy/gitlab has the same steps.
set -eu
pemba=$1
work=$2
code=0

fail() {
	printf '::error::%s\n' "$*"
	exit 1
}

# Sets base to that commit.
find_base() {
	shallow=$(git rev-parse --is-shallow-repository) || fail "compare needs a git checkout"
	[ "$shallow" = true ] || shallow=
	head=$(git rev-parse HEAD)
	hint="A private repository needs the credentials that actions/checkout keeps by default"
	base=
	if [ -z "$TARGET_BRANCH" ] && [ "$head" = "${GITHUB_SHA:-}" ]; then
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
	target=${TARGET_BRANCH:-${GITHUB_BASE_REF:-$DEFAULT_BRANCH}}
	[ -n "$target" ] || fail "This event names no branch to compare with: give the input target-branch"
	# In a part of the history, merge-base can find too old a commit.
	git fetch --quiet --no-tags --no-recurse-submodules ${shallow:+--unshallow} origin "+refs/heads/$target:refs/pemba/target" ||
		fail "Cannot fetch the target branch $target. $hint"
	base=$(git merge-base HEAD refs/pemba/target) || fail "The checkout shares no commit with the target branch $target"
	if [ "$base" = "$head" ] && [ "${GITHUB_EVENT_NAME:-}" = pull_request_target ]; then
		fail "The checkout is the target branch, not the pull request: run on the event pull_request"
	fi
}

# Prints the path that the file $1 had in base.
old_path() {
	git diff -z --name-status --no-relative --find-renames --diff-filter=R "$base" HEAD | tr '\0' '\n' | {
		path=$1
		while read -r _ && IFS= read -r from && IFS= read -r to; do
			[ "$to" != "$1" ] || path=$from
		done
		printf '%s\n' "$path"
	}
}

compare() {
	path=$(git --literal-pathspecs ls-files -z --full-name -- "$1" | tr -d '\0')
	# A generated file, or one in a submodule, would look new on every branch.
	{ [ -f "$1" ] && [ -n "$path" ]; } || fail "compare: $1 is not a file that this repository tracks"
	[ -e "$work/old/$path" ] || path=$(old_path "$path")
	if [ ! -e "$work/old/$path" ]; then
		printf '::notice::%s is new on this branch, so there is nothing to compare it with\n' "$1"
		return
	fi
	printf 'Comparing %s with commit %s\n' "$1" "$base"
	"$pemba" schema diff --access ${FAIL_ON:+"--fail-on=$FAIL_ON"} -o github -- "$work/old/$path" "$1" || code=$?
}

find_base
# The whole tree, for imports and modules. git archive would omit what is marked export-ignore.
mkdir "$work/old"
GIT_INDEX_FILE=$work/index GIT_LFS_SKIP_SMUDGE=1 git --work-tree="$work/old" read-tree --reset -u --no-recurse-submodules "$base" ||
	fail "Cannot read the files of commit $base"
printf '%s\n' "$COMPARE" >"$work/schemas"
while IFS= read -r schema <&3; do
	[ -z "$schema" ] || compare "$schema"
done 3<"$work/schemas"
exit "$code"
