# A job for GitLab that runs `pemba validate`, whose failures then stand in the merge
# request. In .gitlab-ci.yml:
#
#     include:
#       - remote: https://raw.githubusercontent.com/pemba-authz/pemba/v0.11.0/deploy/gitlab/validate.yml
#         inputs: { version: 0.11.0, files: authorization }
spec:
  inputs:
    files:
      description: Files to validate, or directories of them, with spaces between
    version:
      description: Version of Pemba, such as 0.11.0
    min-coverage:
      description: Annotates the rules that no test protects, and fails below this percentage; 0 only annotates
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
  script:
    - case "$(uname -m)" in aarch64) processor=arm64 ;; *) processor=amd64 ;; esac
    - version=$[[ inputs.version ]]; version=${version#v}; name=pemba_${version}_linux_$processor
    - for file in "$name.tar.gz" SHA256SUMS; do wget -q -O "/tmp/$file" "$[[ inputs.releases ]]/v$version/$file"; done
    - (cd /tmp && grep " $name.tar.gz\$" SHA256SUMS | sha256sum -c && tar -xzf "$name.tar.gz")
    - minimum="$[[ inputs.min-coverage ]]"; validate() { "/tmp/$name/pemba" validate "$@" $[[ inputs.files ]]; }
    - echo '[]' > pemba-coverage.json
    - validate -o junit > pemba-validate.xml || { code=$?; validate || true; exit $code; }
    - test -z "$minimum" || validate --min-coverage "$minimum" -o codequality > pemba-coverage.json || validate --min-coverage "$minimum"
  artifacts:
    when: always
    reports:
      junit: pemba-validate.xml
      codequality: pemba-coverage.json
