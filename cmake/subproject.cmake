# The build as a part of another project (add_subdirectory, FetchContent): only the client library, witan::witan. The
# parent chooses the build type, the flags and the files to install.

# project() gives its version to a parent that has none.
if(WITAN_PARENT_VERSION STREQUAL "")
  foreach(part "" _MAJOR _MINOR _PATCH _TWEAK)
    unset(CMAKE_PROJECT_VERSION${part} CACHE)
  endforeach()
endif()

set(WITAN_TESTS OFF)
set(WITAN_UNITY ON)
set(WITAN_UNITY_SIZE 40)
set(WITAN_WARNINGS -w) # so that the parent's warnings and -Werror cannot fail on this code

# The files are included by path, because the parent may have modules with the same names.
include(cmake/language.cmake)
include(cmake/libraries.cmake)
include(cmake/witan.cmake)
foreach(module foundation/base foundation/env foundation/wire foundation/os services/registry client/connection
               recipes/messaging recipes/tasks recipes/configuration recipes/placement client/library)
  add_subdirectory(src/${module})
endforeach()
