#!/bin/sh
# Downloads the release VERSION from RELEASES, makes sure that it is the one that was
# released, and validates FILES, which stand one on each line. With COMPARE, it also
# runs compare.sh.
set -eu

fail() {
	printf '::error::%s\n' "$*"
	exit 1
}

version=${VERSION#v}
system=$(uname -s | tr '[:upper:]' '[:lower:]')
ending=tar.gz
case "$system" in
mingw* | msys* | cygwin*) system=windows ending=zip ;;
esac
case "$(uname -m)" in
x86_64 | amd64) processor=amd64 ;;
aarch64 | arm64) processor=arm64 ;;
*) fail "Pemba has no release for $(uname -m)" ;;
esac
name=pemba_${version}_${system}_$processor

folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
for file in "$name.$ending" SHA256SUMS; do
	curl --fail --silent --show-error --location --retry 3 --output "$folder/$file" "$RELEASES/v$version/$file" ||
		fail "There is no $file of version $version at $RELEASES"
done
(
	cd "$folder"
	grep " $name.$ending\$" SHA256SUMS >sum
	if command -v sha256sum >/dev/null; then sha256sum -c sum; else shasum -a 256 -c sum; fi
	if [ "$ending" = zip ]; then unzip -q "$name.zip"; else tar -xzf "$name.tar.gz"; fi
) >/dev/null || fail "$name.$ending is not what was released"

set --
while IFS= read -r file; do
	[ -z "$file" ] || set -- "$@" "$file"
done <<END
$FILES
END
[ $# -gt 0 ] || fail "No files are named: give the input files"

[ -z "${FAIL_ON:-}" ] || [ -n "${COMPARE:-}" ] || fail "fail-on needs the input compare, which names the schema"

pemba=$folder/$name/pemba
code=0
# The comparison is first, because GitHub shows only the first annotations of a step.
if [ -n "${COMPARE:-}" ]; then
	sh "$GITHUB_ACTION_PATH/compare.sh" "$pemba" "$folder" || code=$?
fi

set -- ${MIN_COVERAGE:+"--min-coverage=$MIN_COVERAGE"} -- "$@"
if "$pemba" validate --help | grep -qw github; then
	"$pemba" validate -o github "$@" || code=$?
else # an earlier release, which has no such format
	echo "::add-matcher::$GITHUB_ACTION_PATH/matcher.json"
	"$pemba" validate "$@" || code=$?
	echo "::remove-matcher owner=pemba::"
	echo "::remove-matcher owner=pemba-coverage::"
fi
exit "$code"
