#!/bin/sh
# Usage: watch_headers.sh STAMP COMPILER ARGUMENTS...
# Touches STAMP if the compiler, or a header that it reads with these arguments, has changed since the last call.
#
# A build tool rebuilds only after an input has become newer than its output. But dpkg gives each file the time at which
# its package was made, which may be before our last build. clang then refuses the stale precompiled header. So this
# script compares times and sizes for equality, as clang does, and the precompiled header includes STAMP.
set -e
stamp=$1
shift
list=$stamp.inputs

# Prints the time, the size and the name of each file that the standard input names.
describe() { tr '\n' '\0' | xargs -0 stat -L -c '%Y %s %n' 2> /dev/null; }

if [ -e "$stamp" ] && [ -s "$list" ] && cut -d ' ' -f 3- "$list" | describe | cmp -s - "$list"; then
  exit 0
fi
touch "$stamp"
# -H prints each header behind a row of dots. The real compilation reports any errors.
{ command -v "$1" && "$@" -M -MG -H 2>&1 | sed -n 's/^\.\.* //p'; } | sort -u | describe > "$list"
