# Compiler settings that the code needs in every build, also as a part of another project.

set(CMAKE_C_STANDARD 23)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
include("${CMAKE_CURRENT_LIST_DIR}/standard_library.cmake")

# The modules are also parts of the shared client library. It exports only what its public headers mark with WITAN_API.
# With hidden symbols, -fPIC costs the programs nothing.
add_compile_options(-fPIC)
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
set(CMAKE_VISIBILITY_INLINES_HIDDEN ON)
