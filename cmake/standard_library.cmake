# Makes sure that the compiler uses the standard library of GCC 16 or later.

# Sets RESULT to whether the compiler has that library with the flags after RESULT.
function(witan_has_standard_library RESULT)
  set(program "#include <version>\nstatic_assert(_GLIBCXX_RELEASE >= 16);\nint main() {}")
  try_compile(compiles SOURCE_FROM_VAR release.cc program COMPILE_DEFINITIONS ${ARGN} LINK_OPTIONS ${ARGN} NO_CACHE)
  set(${RESULT} ${compiles} PARENT_SCOPE)
endfunction()

block()
  witan_has_standard_library(found)
  # clang takes the library of the system's own GCC, even if the g++ in PATH is a later one.
  if(NOT found AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    execute_process(COMMAND g++ -print-libgcc-file-name OUTPUT_VARIABLE libgcc)
    cmake_path(GET libgcc PARENT_PATH folder)
    witan_has_standard_library(found "--gcc-install-dir=${folder}")
    add_compile_options("--gcc-install-dir=${folder}")
    add_link_options("--gcc-install-dir=${folder}")
  endif()
  if(NOT found)
    message(FATAL_ERROR "Witan needs the standard library of GCC 16 or later. Put the g++ of that GCC first in PATH, "
                        "and configure again. tools/toolchain.sh installs one.")
  endif()
endblock()
