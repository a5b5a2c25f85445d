#!/bin/sh
# Makes each target, and prints its CPU time and elapsed time. If one fails, the others
# still run. They run one after another, so that each time is that of the part alone.
#
#     tools/parts.sh TARGET...
set -u
: "${1:?usage: tools/parts.sh TARGET...}"
tmp=$(mktemp -d) || exit 1
trap 'rm -rf "$tmp"' EXIT
trap 'exit 130' INT TERM

status=0
for part; do
    echo "== $part"
    began=$(date +%s)
    result=ok
    # A subshell counts from zero.
    (
        "${MAKE:-make}" --no-print-directory "$part"
        code=$?
        times >"$tmp/times"
        exit $code
    ) || result=FAIL
    elapsed=$(($(date +%s) - began))
    # The second line has the user and system time of the children, as in "1m2.5s 0m3.1s".
    cpu=$(awk -F '[ms ]+' 'NR == 2 { printf "%.0f", 60 * ($1 + $3) + $2 + $4 }' "$tmp/times")
    echo "== $part: $result, $cpu s of CPU, $elapsed s elapsed"
    echo "$part $result $cpu $elapsed" >>"$tmp/rows"
    [ $result = ok ] || status=1
done

awk '
    BEGIN {
        row = "%-22s %-6s %8s %12s\n"
        result = "ok"
        printf "\n" row, "part", "result", "CPU (s)", "elapsed (s)"
    }
    $2 != "ok" { result = $2 }
    {
        printf row, $1, $2, $3, $4
        cpu += $3
        elapsed += $4
    }
    END { printf row, "total", result, cpu, elapsed }' "$tmp/rows"
exit $status
