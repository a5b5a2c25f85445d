# A job for GitLab that runs `pemba validate`, whose failures then stand in the merge
# request. In .gitlab-ci.yml:
#
#     include:
#       - remote: https://raw.githubusercontent.com/pemba-authz/pemba/v0.13.0/deploy/gitlab/validate.yml
#         inputs: { version: 0.13.0, files: authorization }
#
# It runs in merge request pipelines only if the project has workflow:rules, as in docs/reference/testing.md.
# Rules of its own would give a project with only branch pipelines a second one, with this job alone.
spec:
  inputs:
    files:
      description: Files to validate, or directories of them, with spaces between
    version:
      description: Version of Pemba, such as 0.13.0
    min-coverage:
      description: Annotates the rules that no test protects, and fails below this percentage; 0 only annotates
      default: ""
    compare:
      description: Schema files, one on each line. Annotates the edits by which anyone gains or loses access, compared with the target branch
      default: ""
    fail-on:
      description: Fails if the comparison finds a gain, a loss, or either (gain,loss), or cannot decide; empty only annotates
      default: ""
    target-branch:
      description: Branch to compare with, instead of the target of the merge request or else the default branch
      default: ""
    stage:
      default: test
    releases:
      description: Where releases are, for runners that reach only a mirror
      default: https://github.com/pemba-authz/pemba/releases/download
---
pemba-validate:
  stage: $[[ inputs.stage ]]
  image: alpine:3
  # A project's defaults, such as `npm ci`, are meant for another image.
  before_script: []
  after_script: []
  variables:
    SCHEMA_COMPARE: { value: "$[[ inputs.compare ]]", expand: false }
    SCHEMA_FAIL_ON: { value: "$[[ inputs.fail-on ]]", expand: false }
    SCHEMA_TARGET_BRANCH: { value: "$[[ inputs.target-branch ]]", expand: false }
  script:
    - case "$(uname -m)" in aarch64) processor=arm64 ;; *) processor=amd64 ;; esac
    - version=$[[ inputs.version ]]; version=${version#v}; name=pemba_${version}_linux_$processor
    - for file in "$name.tar.gz" SHA256SUMS; do wget -q -O "/tmp/$file" "$[[ inputs.releases ]]/v$version/$file"; done
    - (cd /tmp && grep " $name.tar.gz\$" SHA256SUMS | sha256sum -c && tar -xzf "$name.tar.gz")
    - minimum="$[[ inputs.min-coverage ]]"; validate() { "/tmp/$name/pemba" validate "$@" $[[ inputs.files ]]; }
    - echo '[]' > pemba-coverage.json
    - work=$(mktemp -d); code=0
    - |
      # Adds the output of a command to the code quality report, of which a job has only one.
      annotate() {
        status=0
        "$@" > "$work/new.json" || status=$?
        if [ "$(cat pemba-coverage.json)" = '[]' ] && [ -s "$work/new.json" ]; then
          cp "$work/new.json" pemba-coverage.json
        elif grep -q '^]$' "$work/new.json"; then
          { sed '$d' pemba-coverage.json; echo ,; sed 1d "$work/new.json"; } > "$work/both.json"
          cp "$work/both.json" pemba-coverage.json
        fi
        return "$status"
      }
    - validate -o junit > pemba-validate.xml || code=$?
    - |
      if [ "$code" != 0 ]; then
        validate || true
        annotate validate -o codequality 2> /dev/null || true
      elif [ -n "$minimum" ]; then
        annotate validate --min-coverage "$minimum" -o codequality || code=$?
      fi
    - |
      # The comparison with the target branch. deploy/actions/validate/compare.sh has the same steps.
      fail() {
        printf 'error: %s\n' "$*" >&2
        exit 1
      }
      notice() {
        printf '%s\n' "$*"
      }
      # Sets head to the commit of the checkout, and base to the one to compare it with.
      find_base() {
        shallow=$(git rev-parse --is-shallow-repository) || fail "compare needs a git checkout"
        [ "$shallow" = true ] || shallow=
        head=$(git rev-parse HEAD)
        target=${SCHEMA_TARGET_BRANCH:-${CI_MERGE_REQUEST_TARGET_BRANCH_NAME:-${CI_DEFAULT_BRANCH:-}}}
        base=
        if [ -n "${CI_COMMIT_BRANCH:-}" ] && [ "$CI_COMMIT_BRANCH" = "$target" ]; then
          # It is all zeros for a first push, a schedule and a manual run.
          case "${CI_COMMIT_BEFORE_SHA:-}" in
          *[!0]*) base=$CI_COMMIT_BEFORE_SHA ;;
          *) base=$head ;;
          esac
        elif [ -z "${SCHEMA_TARGET_BRANCH:-}" ]; then
          # The first is set only if the checkout is a merge with the target.
          base=${CI_MERGE_REQUEST_TARGET_BRANCH_SHA:-${CI_MERGE_REQUEST_DIFF_BASE_SHA:-}}
        fi
        if [ -n "$base" ]; then
          git cat-file -e "$base^{commit}" 2> /dev/null ||
            git fetch --quiet --no-tags --no-recurse-submodules ${shallow:+--depth=1} origin "$base" ||
            fail "Cannot fetch the commit $base of the target branch"
          return
        fi
        # In a part of the history, merge-base can find too old a commit.
        git fetch --quiet --no-tags --no-recurse-submodules ${shallow:+--unshallow} origin "+refs/heads/$target:refs/pemba/target" ||
          fail "Cannot fetch the target branch $target"
        base=$(git merge-base HEAD refs/pemba/target) || fail "The checkout shares no commit with the target branch $target"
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
        annotate "/tmp/$name/pemba" schema diff --access ${SCHEMA_FAIL_ON:+"--fail-on=$SCHEMA_FAIL_ON"} -o codequality -- "$work/old/$1" "$2" || code=$?
      }
      # Compares the file $1, which base does not have, with each predecessor that is a whole schema.
      compare_new() {
        predecessors "$1" >"$work/predecessors"
        whole=
        part=
        while IFS= read -r file <&5; do
          loads=0
          "/tmp/$name/pemba" schema diff -- "$work/old/$file" "$1" >/dev/null 2>&1 || loads=$?
          case "$loads:$file" in
          0:* | 3:*)
            whole=$file
            compare_with "$file" "$1"
            ;;
          *.zed | *.fga | *fga.mod) part=$file ;;
          esac
        done 5<"$work/predecessors"
        [ -z "$whole" ] || return 0
        if [ -n "$part" ] && [ -n "${SCHEMA_FAIL_ON:-}" ]; then
          fail "$1 is new and may replace $part, but the two cannot be compared. Both must be valid, whole schemas; if they are unrelated, change them separately"
        fi
        notice "$1 is new on this branch, so there is nothing to compare it with"
      }
    - |
      if [ -n "${SCHEMA_COMPARE:-}" ]; then
        command -v git > /dev/null || apk add --quiet --no-cache git
        find_base
        # The whole tree, for imports and modules. git archive would omit what is marked export-ignore.
        mkdir "$work/old"
        GIT_INDEX_FILE=$work/index GIT_LFS_SKIP_SMUDGE=1 git --work-tree="$work/old" read-tree --reset -u --no-recurse-submodules "$base" ||
          fail "Cannot read the files of commit $base"
        printf '%s\n' "$SCHEMA_COMPARE" | sed '/^$/d' >"$work/schemas"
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
      elif [ -n "${SCHEMA_FAIL_ON:-}" ]; then
        fail "fail-on needs the input compare, which names the schema"
      fi
    - rm -rf "$work"
    - test "$code" = 0 || exit "$code"
  artifacts:
    when: always
    reports:
      junit: pemba-validate.xml
      codequality: pemba-coverage.json
