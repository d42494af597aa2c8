# Compilers, warnings and build types. The root CMakeLists.txt includes this file once, before it adds any target.

include(language)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "Release or Debug" FORCE)
endif()

set(WITAN_SANITIZE "" CACHE STRING "Sanitizers to build with, as for -fsanitize= (address,undefined or thread)")
option(WITAN_QUICK_SANITIZERS "Build with sanitizers in less time, for CI (clang only)" OFF)
option(WITAN_COVERAGE "Count the lines that run, for ./dev accept coverage (clang only)" OFF)
option(WITAN_FUZZ "Build the libFuzzer targets (clang only)" OFF)
option(WITAN_TESTS "Also build unit tests and benchmarks" ON)
option(WITAN_UNITY "Compile several sources of a module as one" ON)
set(WITAN_UNITY_SIZE 40 CACHE STRING "Sources per unity file; more make a full build faster and a rebuild slower")
option(WITAN_PLANTED_BUGS "Build with deliberate bugs that tests switch on (planted.h); never for releases" OFF)

# NDEBUG is never defined: our own assertions (CHECK) and those of the libraries are always active.
# A release has the names of its functions, but no line tables, which would take a fifth of the build time.
set(CMAKE_CXX_FLAGS_RELEASE "-O2")
set(CMAKE_CXX_FLAGS_DEBUG "-O0 -g")
set(WITAN_TEST_FLAGS -O0) # the optimiser would take longer than the tests run
set(WITAN_COLD_FLAGS $<IF:$<CONFIG:Release>,-O1,-O0>) # for WITAN_COLD_MODULES
if(WITAN_PORTABLE)
  set(WITAN_COLD_FLAGS -O2) # a release is built once, and runs often
  add_link_options(-Wl,--thinlto-cache-dir=lto-cache) # else each commit would cost minutes of linking
endif()
set(CMAKE_C_FLAGS_RELEASE "${CMAKE_CXX_FLAGS_RELEASE}")

# Messages and debug information contain paths relative to the project's root. Clones in different folders therefore
# produce equal objects and share the cache of ccache.
add_compile_options("-ffile-prefix-map=${CMAKE_SOURCE_DIR}/=")

if(NOT CMAKE_CXX_COMPILER_LAUNCHER)
  set(CMAKE_CXX_COMPILER_LAUNCHER "${CMAKE_SOURCE_DIR}/cmake/compile.sh")
endif()

# The strictest set of warnings that both compilers pass. Warnings about changes of signedness are off: codecs mix sizes
# and differences everywhere, and the casts that silence the warning hide more errors than it finds.
# compile.sh turns warnings into errors for development.
set(WITAN_WARNINGS
    -Wall -Wextra -Wpedantic
    -Wshadow -Wconversion -Wno-sign-conversion
    -Wcast-align -Wcast-qual -Wformat=2 -Wimplicit-fallthrough -Wnon-virtual-dtor -Woverloaded-virtual -Wextra-semi
    -Wno-cpp # Debian's Abseil includes <ciso646>, which has a #warning
    -Wno-missing-field-initializers) # designated initialisers name only the fields that differ from the defaults
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # False positives of g++ 12.2 at -O2 inside std::string, std::variant and std::expected (GCC PR 105651, 105562).
  list(APPEND WITAN_WARNINGS -Wno-restrict -Wno-maybe-uninitialized -Wno-array-bounds -Wno-stringop-overflow
       -Wno-stringop-overread -Wno-free-nonheap-object)
  # g++ collects its garbage only above a gigabyte, which few files reach.
  add_compile_options(--param=ggc-min-heapsize=1048576)
  # False positive in unity builds, because g++ treats an included source as a header.
  list(APPEND WITAN_WARNINGS -Wno-subobject-linkage)
else()
  # False positive in unity builds: clang reports a local variable that has the same name as one in another source.
  list(APPEND WITAN_WARNINGS -Wthread-safety -Wno-shadow)
  if(WITAN_SANITIZE OR WITAN_COVERAGE)
    # GCC's std::find_if asks for an unrolled loop, which clang cannot always make of instrumented code.
    list(APPEND WITAN_WARNINGS -Wno-pass-failed)
  endif()
  include(CheckLinkerFlag)
  check_linker_flag(CXX -fuse-ld=lld WITAN_HAS_LLD)
  if(WITAN_HAS_LLD)
    add_link_options(-fuse-ld=lld)
  endif()
endif()

if(WITAN_COVERAGE)
  # %c maps the counters into the file, so that a killed server counts, too. %m gives each program one file.
  set(profile "-fprofile-instr-generate=${CMAKE_BINARY_DIR}/profiles/%c%m.profraw")
  add_compile_options(${profile} -fcoverage-mapping -mllvm=-runtime-counter-relocation)
  add_link_options(${profile})
  set(CMAKE_CXX_FLAGS_RELEASE "-O1")
endif()
if(WITAN_SANITIZE)
  # Sanitizer reports need line tables only; full debug information would double the build time.
  add_compile_options(-fsanitize=${WITAN_SANITIZE} -fno-sanitize-recover=all -fno-omit-frame-pointer)
  add_compile_options(-O1 -gline-tables-only)
  add_link_options(-fsanitize=${WITAN_SANITIZE})
endif()
if(WITAN_QUICK_SANITIZERS)
  add_compile_options("-fsanitize-ignorelist=${CMAKE_SOURCE_DIR}/cmake/quick_sanitizers.txt")
  # A report then names functions but no lines; the preset asan has the lines. This saves a twelfth of the build.
  add_compile_options(-g0)
  # Inlines only functions that are no larger than their call, and uses the code generator of -O0.
  foreach(setting inline-threshold=0 inlinehint-threshold=0 fast-isel optimize-regalloc=false)
    add_compile_options(-mllvm=-${setting})
  endforeach()
  # These passes only polish the machine code, after the sanitizers have added their checks.
  foreach(pass cgp lsr constant-hoisting machine-cse machine-licm machine-sink peephole copyprop branch-fold
               block-placement)
    add_compile_options(-mllvm=-disable-${pass})
  endforeach()
endif()
if(WITAN_PLANTED_BUGS)
  add_compile_definitions(WITAN_PLANTED_BUGS)
endif()
if(WITAN_FUZZ)
  if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    message(FATAL_ERROR "WITAN_FUZZ needs clang: libFuzzer is part of it")
  endif()
  # The counters of -fsanitize=fuzzer-no-link. That flag itself would have to be the same for the precompiled headers.
  set(WITAN_COVERAGE_FLAGS -fsanitize-coverage=inline-8bit-counters,pc-table,indirect-calls)
  if(NOT WITAN_QUICK_SANITIZERS) # runs with a fixed seed ignore the comparisons
    string(APPEND WITAN_COVERAGE_FLAGS ,trace-cmp)
  endif()
endif()

# No fuzzer runs these modules, and the counters of coverage would slow down their tests.
set(WITAN_UNFUZZED_MODULES foundation/os core/node client/connection client/library simulation/verify simulation/sim
    program/cli program/server program/main)
# The speed of these modules matters little, so they are optimised less.
set(WITAN_COLD_MODULES services/watches program/buckets program/cli program/settings program/server program/main)
if(WITAN_SANITIZE)
  list(APPEND WITAN_COLD_MODULES foundation/os client/library)
endif()
if(NOT WITAN_FUZZ)
  list(APPEND WITAN_COLD_MODULES program/migrate/zookeeper)
endif()
if(WITAN_SANITIZE AND NOT WITAN_FUZZ)
  list(APPEND WITAN_COLD_MODULES foundation/wire services/registry client/connection recipes/messaging recipes/tasks
       recipes/configuration recipes/placement)
endif()

# Compilers generate code that runs destructors while an exception passes. That takes up to a fifth of their time, and
# our errors are results, not exceptions (STYLE.md). So code that is not shipped goes without this clean-up: unit tests,
# the simulator, and the modules of a quick sanitized build. An unexpected exception there still fails its test.
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  set(WITAN_NO_CLEANUP_FLAG -fignore-exceptions)
endif()
# The flag also drops `catch` blocks, so it spares the modules that have one, in their sources or in their tests.
set(WITAN_CATCHING_MODULES foundation/base foundation/os services/watches client/library program/settings program/main)
