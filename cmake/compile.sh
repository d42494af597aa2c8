#!/bin/sh
# Runs the compiler command $@, through ccache if that is installed. The choice is made here and not by CMake, so that
# a later installation of ccache changes no command and causes no rebuild.

# Huge pages make the compiler faster, because its memory is large and scattered.
export GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.top_pad=67108864
command -v ccache > /dev/null || exec "$@"

# Clones in different folders share the cache.
export CCACHE_BASEDIR="${0%/cmake/*}" CCACHE_NOHASHDIR=true
# ccache needs this setting to cache files that use a precompiled header.
export CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime
exec ccache "$@"
