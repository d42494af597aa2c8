#!/usr/bin/env bash
# Installs GCC, CMake and Python from conda-forge, for a system whose own are too old to build Witan:
#
#   tools/toolchain.sh ~/toolchain && export PATH=~/toolchain/bin:$PATH
set -euo pipefail

if [ $# -ne 1 ] || [[ $1 == -* ]]; then
  echo "usage: tools/toolchain.sh FOLDER, and then put FOLDER/bin first in PATH" >&2
  exit 2
fi
if ! command -v micromamba > /dev/null; then
  echo "toolchain: the programs come from conda-forge, and micromamba is not in PATH; install it" >&2
  exit 1
fi
folder=$(realpath --canonicalize-missing "$1")
machine=$(uname -m)
platform=linux-${machine/x86_64/64}

install() {
  micromamba create --yes --root-prefix "$folder/cache" --prefix "$folder/$1" \
    --override-channels --channel conda-forge "${@:2}"
}

# Each has a prefix of its own, so that no build finds the libraries of CMake or Python in place of the system's.
install gcc "gxx_impl_$platform=16"
install cmake cmake=4.4
install python python=3.15

mkdir -p "$folder/bin"
ln -sf "$folder"/cmake/bin/{cmake,cpack,ctest} "$folder/python/bin/python3" "$folder/bin"
# conda-forge's GCC has a C library of its own, and does not know Debian's folders. The linker's flag is in a file of
# specs, because any -Wl makes GCC link, even if it should only precompile a header.
printf '*link:\n+ -rpath-link /usr/lib/%s-linux-gnu\n' "$machine" > "$folder/debian.specs"
for compiler in gcc g++; do
  cat > "$folder/bin/$compiler" << END
#!/bin/sh
exec "$folder/gcc/bin/$machine-conda-linux-gnu-$compiler" --sysroot=/ -idirafter /usr/include/$machine-linux-gnu \\
  -B /usr/lib/$machine-linux-gnu -specs="$folder/debian.specs" "\$@"
END
  chmod +x "$folder/bin/$compiler"
done
# CMake looks for these names first, and would otherwise find the system's compiler.
ln -sf gcc "$folder/bin/cc"
ln -sf g++ "$folder/bin/c++"
echo "toolchain: installed; put $folder/bin first in PATH"
