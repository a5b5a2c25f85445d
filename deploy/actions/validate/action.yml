# A GitHub Action that runs `pemba validate`:
#
#     - uses: actions/checkout@v5
#     - uses: pemba-authz/pemba/deploy/actions/validate@v0.13.0
#       with: { version: 0.13.0, files: authorization }
#
# What does not hold is shown at its line of the pull request.
name: Validate with Pemba
description: Checks schemas, and what validation files and decision tables expect of them
branding: { icon: check-circle, color: green }
inputs:
  files:
    description: Files to validate, or directories of them, one on each line
    required: true
  version:
    description: Version of Pemba, such as 0.13.0
    required: true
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
    description: Branch to compare with, instead of the target of the pull request or else the default branch
    default: ""
  releases:
    description: Where releases are, for machines that reach only a mirror
    default: https://github.com/pemba-authz/pemba/releases/download
runs:
  using: composite
  steps:
    - shell: sh
      env:
        FILES: ${{ inputs.files }}
        VERSION: ${{ inputs.version }}
        MIN_COVERAGE: ${{ inputs.min-coverage }}
        COMPARE: ${{ inputs.compare }}
        FAIL_ON: ${{ inputs.fail-on }}
        TARGET_BRANCH: ${{ inputs.target-branch }}
        DEFAULT_BRANCH: ${{ github.event.repository.default_branch }}
        QUEUE_BASE: ${{ github.event.merge_group.base_sha }}
        RELEASES: ${{ inputs.releases }}
      run: sh "$GITHUB_ACTION_PATH/validate.sh"
