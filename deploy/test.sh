#!/bin/sh
# Installs what is missing, builds plain and sanitized, and runs the tests, then the most important ones on the other release of
# Debian. It continues after a failure, and lists the results of all parts at the end.
#   --nightly              also runs the long tests
#   --nightly=PART,PART    runs only these parts of the long tests; tests/README.md describes them
set -eu
here=$(cd "$(dirname "$0")/.." && pwd)
plain="$here/build" san="$here/build-sanitize"
ordinary="unit plain other_release"
nightly="faults load models mutants sanitizers programs packages"

refuse() {
    echo "test.sh: $1" >&2
    exit 2
}

parts=$ordinary
for argument in "$@"; do
    case $argument in
    --nightly) parts="$ordinary $nightly" ;;
    --nightly=[!,]*)
        parts=$(echo "${argument#*=}" | tr , ' ')
        for part in $parts; do
            case " $nightly " in *" $part "*) ;; *) refuse "unknown part $part (allowed: $nightly)" ;; esac
        done
        ;;
    *) refuse "unknown argument $argument (allowed: --nightly, --nightly=PART,PART)" ;;
    esac
done
sh "$here/deploy/packages.sh" "$([ "$parts" = "$ordinary" ] && echo test || echo nightly)"
sh "$here/deploy/packages.sh" lint
sh "$here/deploy/packages.sh" browser

# The unit tests run under AddressSanitizer and UndefinedBehaviorSanitizer with fault points, the whole-node tests on the
# build that ships.
[ -f "$san/build.ninja" ] || meson setup "$san" "$here" -Dwerror=true -Dsanitize=true -Dfault_points=true
[ -f "$plain/build.ninja" ] || meson setup "$plain" "$here" -Dwerror=true
ninja -C "$plain"

# Many tests wait more than they work, so more of them run at once than there are cores. Those that bound a time run alone
# whatever the number says. Of the sanitized build, meson builds only what the tests need.
run_tests() { meson test --print-errorlogs --logbase "$part" "$@"; }
run_long() { run_tests -C "$plain" --no-rebuild --setup nightly "$@"; }

part_unit() { run_tests -C "$san" --num-processes 4 --suite unit; }
part_plain() {
    run_tests -C "$plain" --no-rebuild --num-processes 4 --suite tidy --suite integration --suite console --suite sim --suite crash
}
part_other_release() {
    sh "$here/tests/packages/other_release.sh" || { [ $? -eq 77 ] && result="LEFT OUT"; }
}
part_faults() { run_long --num-processes 6 --suite faults; }
# This part takes every long test that is in no other one.
part_load() {
    run_long --suite nightly --no-suite faults --no-suite models --no-suite mutants --no-suite programs --no-suite packages
}
part_models() { run_long --suite models; }
part_mutants() { run_long --suite mutants; }
part_sanitizers() (
    export CK_TIMEOUT_MULTIPLIER=4 # Check has timeouts of its own
    run_tests -C "$san" --num-processes 4 --suite integration --timeout-multiplier 4
)
part_programs() { run_long --suite programs; }
part_packages() { run_long --suite packages; }

summary="" code=0
for part in $parts; do
    began=$(date +%s) result=passed
    rm -f "$plain/meson-logs/$part"* "$san/meson-logs/$part"*
    "part_$part" || { result=FAILED code=1; }
    summary=$(
        printf '%s\n%-14s %-8s %5d s\n' "$summary" "$part" "$result" $(($(date +%s) - began))
        cat "$plain/meson-logs/$part"*.json "$san/meson-logs/$part"*.json 2> /dev/null | python3 -c '
import json, sys
for test in map(json.loads, sys.stdin):
    if test["result"] != "OK":
        print("   ", test["result"], test["name"])'
    )
done
echo "$summary"
exit $code
