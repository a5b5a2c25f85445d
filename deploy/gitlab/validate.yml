# A job for GitLab that runs `pemba validate`, whose failures then stand in the merge
# request. In .gitlab-ci.yml:
#
#     include:
#       - remote: https://raw.githubusercontent.com/pemba-authz/pemba/v0.12.0/deploy/gitlab/validate.yml
#         inputs: { version: 0.12.0, files: authorization }
spec:
  inputs:
    files:
      description: Files to validate, or directories of them, with spaces between
    version:
      description: Version of Pemba, such as 0.12.0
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
      # Sets base to the last commit that the checkout shares with the target.
      find_base() {
        shallow=$(git rev-parse --is-shallow-repository) || fail "compare needs a git checkout"
        [ "$shallow" = true ] || shallow=
        # The first is set only if the checkout is a merge with the target.
        base=${CI_MERGE_REQUEST_TARGET_BRANCH_SHA:-${CI_MERGE_REQUEST_DIFF_BASE_SHA:-}}
        if [ -n "$base" ] && [ -z "${SCHEMA_TARGET_BRANCH:-}" ]; then
          git cat-file -e "$base^{commit}" 2> /dev/null ||
            git fetch --quiet --no-tags --no-recurse-submodules ${shallow:+--depth=1} origin "$base" ||
            fail "Cannot fetch the commit $base of the target branch"
          return
        fi
        target=${SCHEMA_TARGET_BRANCH:-${CI_MERGE_REQUEST_TARGET_BRANCH_NAME:-$CI_DEFAULT_BRANCH}}
        # In a part of the history, merge-base can find too old a commit.
        git fetch --quiet --no-tags --no-recurse-submodules ${shallow:+--unshallow} origin "+refs/heads/$target:refs/pemba/target" ||
          fail "Cannot fetch the target branch $target"
        base=$(git merge-base HEAD refs/pemba/target) || fail "The checkout shares no commit with the target branch $target"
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
        { [ -f "$1" ] && [ -n "$path" ]; } || fail "compare: $1 is not a file that this repository tracks"
        [ -e "$work/old/$path" ] || path=$(old_path "$path")
        if [ ! -e "$work/old/$path" ]; then
          printf '%s is new on this branch, so there is nothing to compare it with\n' "$1"
          return
        fi
        printf 'Comparing %s with commit %s\n' "$1" "$base"
        annotate "/tmp/$name/pemba" schema diff --access ${SCHEMA_FAIL_ON:+"--fail-on=$SCHEMA_FAIL_ON"} -o codequality -- "$work/old/$path" "$1" || code=$?
      }
    - |
      if [ -n "${SCHEMA_COMPARE:-}" ]; then
        command -v git > /dev/null || apk add --quiet --no-cache git
        find_base
        # The whole tree, for imports and modules. git archive would omit what is marked export-ignore.
        mkdir "$work/old"
        GIT_INDEX_FILE=$work/index GIT_LFS_SKIP_SMUDGE=1 git --work-tree="$work/old" read-tree --reset -u --no-recurse-submodules "$base" ||
          fail "Cannot read the files of commit $base"
        printf '%s\n' "$SCHEMA_COMPARE" > "$work/schemas"
        while IFS= read -r schema <&3; do
          [ -z "$schema" ] || compare "$schema"
        done 3< "$work/schemas"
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
