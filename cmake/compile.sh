#!/bin/sh
# Runs the compiler command $@, through ccache if that is installed. The choice is made here and not by CMake, so that
# a later installation of ccache changes no command and causes no rebuild.

# Huge pages make the compiler faster, because its memory is large and scattered.
export GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.top_pad=67108864
# With jemalloc, which the server needs anyway, clang saves a further twentieth of its time.
jemalloc=/usr/lib/$(uname -m)-linux-gnu/libjemalloc.so.2
if [ -e "$jemalloc" ] && [ -z "${LD_PRELOAD:-}" ]; then
  export LD_PRELOAD="$jemalloc" MALLOC_CONF=thp:always,metadata_thp:auto,dirty_decay_ms:-1,narenas:1
fi
# The flag is not part of the build's commands, so that `./dev test` reuses the objects of `./dev run`.
[ -z "${WITAN_WERROR:-}" ] || set -- "$@" -Werror
command -v ccache > /dev/null || exec "$@"

# Clones in different folders share the cache.
export CCACHE_BASEDIR="${0%/cmake/*}" CCACHE_NOHASHDIR=true
# ccache needs this setting to cache files that use a precompiled header.
export CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime
# A precompiled header differs in each folder, so ccache identifies it by the file HEADER.sum and not by its bytes.
export CCACHE_PCH_EXTSUM=true

previous= output=
for word; do
  shift
  case "$previous $word" in
    "-o "*) output=$word ;;
    "-Xclang "*/cmake_pch.hxx) word=${word#"$PWD"/} ;; # ccache does not make this path relative
  esac
  set -- "$@" "$word"
  previous=$word
done
case $output in
  *.gch | *.pch) ;;
  *) exec ccache "$@" ;;
esac

# Prints the code and the macros that the compiler command $@ precompiles.
preprocess() {
  for word; do
    shift
    case $word in
      "$output") word=- ;;
      "$output.d") word=/dev/null ;;
      -c | -emit-pch) word=-E ;;
    esac
    set -- "$@" "$word"
  done
  "$@" -P -dD
}
text=$(preprocess "$@") || exit
printf '%s' "$text" | sha256sum > "$output.sum"
exec "$@"
