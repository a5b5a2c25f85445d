#!/bin/sh
# Downloads the release VERSION from RELEASES, makes sure that it is the one that was
# released, and validates FILES, which stand one on each line.
set -eu

fail() {
	echo "::error::$*"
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

echo "::add-matcher::$GITHUB_ACTION_PATH/matcher.json"
"$folder/$name/pemba" validate ${MIN_COVERAGE:+"--min-coverage=$MIN_COVERAGE"} -- "$@"
