# The functions that every CMakeLists.txt of the project uses. A module is named by its path in src/. Its library is
# witan_<module>, with slashes turned into underscores (api/etcd -> witan_api_etcd); its test binary is <module>_test.

function(witan_target_name MODULE RESULT)
  string(REPLACE "/" "_" name "${MODULE}")
  set(${RESULT} "witan_${name}" PARENT_SCOPE)
endfunction()

# Sets RESULT to the library targets of the modules listed after it.
function(witan_module_targets RESULT)
  set(targets "")
  foreach(module IN LISTS ARGN)
    witan_target_name(${module} target)
    if(NOT TARGET ${target})
      message(FATAL_ERROR "the module ${module} does not exist, or comes later in WITAN_ALL_MODULES")
    endif()
    list(APPEND targets ${target})
  endforeach()
  set(${RESULT} "${targets}" PARENT_SCOPE)
endfunction()

# Targets that take long to build and are rarely needed: the check of headers and the benchmarks. `./dev test --all`
# builds them.
if(PROJECT_IS_TOP_LEVEL)
  add_custom_target(extras)
endif()

# Makes the precompiled header of TARGET depend on the installed versions of the headers after it (watch_headers.sh).
function(witan_watch_headers TARGET)
  set(stamp "${PROJECT_BINARY_DIR}/precompiled/${TARGET}.h")
  list(TRANSFORM ARGN REPLACE "(.+)" "#include \\1\n" OUTPUT_VARIABLE includes)
  string(JOIN "" includes ${includes})
  file(CONFIGURE OUTPUT "${stamp}.cc" CONTENT "@includes@" @ONLY)
  set(folders "$<TARGET_PROPERTY:${TARGET},INCLUDE_DIRECTORIES>")
  add_custom_target(${TARGET}_inputs
    COMMAND "${PROJECT_SOURCE_DIR}/cmake/watch_headers.sh" "${stamp}" "${CMAKE_CXX_COMPILER}"
            ${CMAKE_CXX23_STANDARD_COMPILE_OPTION} "$<$<BOOL:${folders}>:-I$<JOIN:${folders},;-I>>" "${stamp}.cc"
    BYPRODUCTS "${stamp}"
    COMMENT "Checking the system's headers"
    COMMAND_EXPAND_LISTS VERBATIM)
  add_dependencies(${TARGET} ${TARGET}_inputs)
  target_precompile_headers(${TARGET} PRIVATE "${stamp}")
endfunction()

# witan_precompile(<name> FLAGS <flags>... HEADERS <further headers>... LIBS <targets>...)
#
# Parses the most used library headers once, to save time. Each file still includes all headers that it uses.
function(witan_precompile NAME)
  cmake_parse_arguments(ARG "" "" "FLAGS;HEADERS;LIBS" ${ARGN})
  add_library(${NAME} OBJECT EXCLUDE_FROM_ALL "${PROJECT_SOURCE_DIR}/cmake/precompiled.cc")
  # -Wpedantic changes a macro: flags must be equal.
  target_compile_options(${NAME} PRIVATE ${WITAN_WARNINGS} ${ARG_FLAGS})
  target_precompile_headers(${NAME} PRIVATE "${PROJECT_SOURCE_DIR}/cmake/precompiled.h" ${ARG_HEADERS})
  target_link_libraries(${NAME} PRIVATE fmt::fmt ${ARG_LIBS})
  witan_watch_headers(${NAME} "\"${PROJECT_SOURCE_DIR}/cmake/precompiled.h\"" ${ARG_HEADERS})
  # Code with WITAN_NO_CLEANUP_FLAG needs headers with that flag.
  if(WITAN_NO_CLEANUP_FLAG AND NOT NAME MATCHES "_no_cleanup$")
    witan_precompile(${NAME}_no_cleanup ${ARGN} FLAGS ${WITAN_NO_CLEANUP_FLAG})
  endif()
endfunction()

witan_precompile(witan_precompiled)
# Both compilers reject headers of another level of optimisation.
if(DEFINED WITAN_COLD_FLAGS)
  witan_precompile(witan_precompiled_cold FLAGS ${WITAN_COLD_FLAGS})
endif()
if(WITAN_TESTS)
  witan_precompile(witan_precompiled_tests FLAGS ${WITAN_TEST_FLAGS} HEADERS <gmock/gmock.h> <gtest/gtest.h>
                   LIBS GTest::gmock)
endif()

# witan_use_precompiled(<target> <name of witan_precompile> [MODULE <module>] [NOT_SHIPPED])
#
# Also decides whether the target cleans up during an exception (options.cmake), because the headers must agree.
function(witan_use_precompiled TARGET PRECOMPILED)
  cmake_parse_arguments(ARG "NOT_SHIPPED" "MODULE" "" ${ARGN})
  if(WITAN_QUICK_SANITIZERS OR "${ARG_MODULE}" MATCHES "^simulation/")
    set(ARG_NOT_SHIPPED ON)
  endif()
  if(WITAN_NO_CLEANUP_FLAG AND ARG_NOT_SHIPPED AND NOT "${ARG_MODULE}" IN_LIST WITAN_CATCHING_MODULES)
    target_compile_options(${TARGET} PRIVATE ${WITAN_NO_CLEANUP_FLAG})
    string(APPEND PRECOMPILED _no_cleanup)
  endif()
  if(NOT CMAKE_DISABLE_PRECOMPILE_HEADERS)
    target_precompile_headers(${TARGET} REUSE_FROM ${PRECOMPILED})
  endif()
endfunction()

# Compile options for all code of this project.
function(witan_own_code TARGET)
  target_compile_options(${TARGET} PRIVATE ${WITAN_WARNINGS})
  target_include_directories(${TARGET} BEFORE PRIVATE "${PROJECT_SOURCE_DIR}/src" "${PROJECT_SOURCE_DIR}/include")
endfunction()

# Compiles several sources of TARGET as one, so that shared headers are parsed once and shared templates are
# instantiated once. Names in anonymous namespaces must therefore be unique within a module.
# The units have about the same size, at most WITAN_UNITY_SIZE.
function(witan_unity TARGET)
  get_target_property(sources ${TARGET} SOURCES)
  list(LENGTH sources count)
  math(EXPR units "(${count} - 1) / ${WITAN_UNITY_SIZE} + 1")
  math(EXPR size "(${count} - 1) / ${units} + 1")
  set_target_properties(${TARGET} PROPERTIES UNITY_BUILD ${WITAN_UNITY} UNITY_BUILD_BATCH_SIZE ${size})
endfunction()

# witan_module(NAME <module> SOURCES <a.cc>... HEADERS <a.h>... TESTS <a_test.cc>... ALONE <a.cc>... DEPS <modules>...
#            LIBS <targets>... PUBLIC_LIBS <targets>... TEST_DEPS <modules>... TEST_LIBS <targets>... SHARDS <n>
#            PARTS <folders>...)
#
# Adds one static library, one test binary, and a check that every header compiles alone. ctest runs the test binary as
# <module>, or as <module>/1 .. <module>/n if SHARDS is given.
#
# ALONE lists sources and tests that cannot be compiled together with others. DEPS are modules. LIBS are external
# targets whose headers are included only in .cc files; PUBLIC_LIBS are those that the module's headers include. A
# module without .cc files has no SOURCES. The CMakeLists.txt of each of the PARTS calls witan_part().
function(witan_module)
  cmake_parse_arguments(ARG "" "NAME;SHARDS"
                        "SOURCES;HEADERS;TESTS;ALONE;DEPS;LIBS;PUBLIC_LIBS;TEST_DEPS;TEST_LIBS;PARTS" ${ARGN})
  foreach(part IN LISTS ARG_PARTS)
    include("${part}/CMakeLists.txt")
  endforeach()
  set_source_files_properties(${ARG_ALONE} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  witan_refuse_leftovers("witan_module(${ARG_NAME})" "${ARG_UNPARSED_ARGUMENTS}")
  witan_target_name(${ARG_NAME} target)
  witan_module_targets(deps ${ARG_DEPS})

  if(ARG_SOURCES)
    add_library(${target} STATIC ${ARG_SOURCES})
    witan_own_code(${target})
    witan_unity(${target})
    if(ARG_NAME IN_LIST WITAN_COLD_MODULES)
      target_compile_options(${target} PRIVATE ${WITAN_COLD_FLAGS})
    endif()
    if(TARGET witan_precompiled_cold AND ARG_NAME IN_LIST WITAN_COLD_MODULES)
      witan_use_precompiled(${target} witan_precompiled_cold MODULE ${ARG_NAME})
    else()
      witan_use_precompiled(${target} witan_precompiled MODULE ${ARG_NAME})
      set_target_properties(${target} PROPERTIES WITAN_IS_OPTIMISED ON)
    endif()
    if(NOT ARG_NAME IN_LIST WITAN_UNFUZZED_MODULES)
      target_compile_options(${target} PRIVATE ${WITAN_COVERAGE_FLAGS})
    endif()
    target_link_libraries(${target} PUBLIC ${deps} ${ARG_PUBLIC_LIBS} PRIVATE ${ARG_LIBS})
  else()
    add_library(${target} INTERFACE)
    target_link_libraries(${target} INTERFACE ${deps} ${ARG_PUBLIC_LIBS} ${ARG_LIBS})
  endif()
  witan_link_proto(${target})
  witan_check_headers(${target} "${ARG_NAME}" "${ARG_HEADERS}")
  if(ARG_TESTS AND WITAN_TESTS)
    set(libs ${ARG_LIBS} ${ARG_TEST_LIBS})
    witan_unit_tests("${ARG_NAME}" ${target} "${ARG_TESTS}" "${ARG_TEST_DEPS}" "${libs}" "${ARG_SHARDS}")
  endif()
endfunction()

# witan_part(SOURCES <a.cc>... HEADERS <a.h>... TESTS <a_test.cc>... DEPS <modules>... LIBS <targets>...)
#
# Adds the files of a folder to the module that names the folder in PARTS.
macro(witan_part)
  cmake_parse_arguments(PART "" "" "SOURCES;HEADERS;TESTS;DEPS;LIBS" ${ARGN})
  witan_refuse_leftovers("witan_part(${ARG_NAME}/${part})" "${PART_UNPARSED_ARGUMENTS}")
  list(APPEND ARG_DEPS ${PART_DEPS})
  list(APPEND ARG_LIBS ${PART_LIBS})
  foreach(kind SOURCES HEADERS TESTS)
    list(TRANSFORM PART_${kind} PREPEND "${part}/")
    list(APPEND ARG_${kind} ${PART_${kind}})
  endforeach()
endmacro()

function(witan_refuse_leftovers WHAT LEFTOVERS)
  if(LEFTOVERS)
    message(FATAL_ERROR "${WHAT}: unknown arguments: ${LEFTOVERS}")
  endif()
endfunction()

# Generates a .cc file for each header that only includes the header, twice: the header must compile alone and have a
# guard. The precompiled headers hide a missing include of a library, so `./dev tidy` looks for those.
function(witan_check_headers TARGET MODULE HEADERS)
  if(NOT WITAN_TESTS OR NOT HEADERS)
    return()
  endif()
  set(checks "")
  foreach(header IN LISTS HEADERS)
    cmake_path(SET header NORMALIZE "${MODULE}/${header}")
    set(check "${PROJECT_BINARY_DIR}/header_check/${header}.cc")
    file(CONFIGURE OUTPUT "${check}" CONTENT "#include \"@header@\"\n#include \"@header@\"\n" @ONLY)
    list(APPEND checks "${check}")
  endforeach()
  add_library(${TARGET}_headers OBJECT EXCLUDE_FROM_ALL ${checks})
  add_dependencies(extras ${TARGET}_headers)
  witan_own_code(${TARGET}_headers)
  if(NOT CMAKE_DISABLE_PRECOMPILE_HEADERS)
    target_precompile_headers(${TARGET}_headers REUSE_FROM witan_precompiled)
  endif()
  target_link_libraries(${TARGET}_headers PRIVATE ${TARGET})
endfunction()

# Many objects have a copy of the same inline function or template, and the linker keeps the first one. That would be
# the unoptimised copy of a test, which would slow down the modules, too. So this puts the optimised libraries that
# BINARY uses, also through other libraries, in front of its own objects.
function(witan_prefer_optimised_copies BINARY)
  set(unread ${BINARY})
  set(seen "")
  while(NOT unread STREQUAL "")
    list(POP_FRONT unread target)
    if(target IN_LIST seen OR NOT TARGET "${target}")
      continue()
    endif()
    list(APPEND seen ${target})
    get_property(used TARGET ${target} PROPERTY LINK_LIBRARIES)
    list(APPEND unread ${used})
    get_target_property(is_optimised ${target} WITAN_IS_OPTIMISED)
    if(is_optimised) # without --whole-archive, the linker would take nothing from a library in front
      target_link_options(${BINARY} PRIVATE "-Wl,--whole-archive,$<TARGET_FILE:${target}>,--no-whole-archive")
    endif()
  endwhile()
endfunction()

function(witan_unit_tests MODULE TARGET SOURCES DEPS LIBS SHARDS)
  witan_module_targets(deps ${DEPS})
  string(REPLACE "/" "_" name "${MODULE}")
  set(binary ${name}_test)
  add_executable(${binary} ${SOURCES})
  witan_own_code(${binary})
  # A test ignores the results of its preparations, because its assertions then fail.
  target_compile_options(${binary} PRIVATE ${WITAN_TEST_FLAGS} -Wno-unused-result -Wno-unused-value)
  witan_unity(${binary})
  witan_use_precompiled(${binary} witan_precompiled_tests MODULE ${MODULE} NOT_SHIPPED)
  target_link_libraries(${binary} PRIVATE ${TARGET} ${deps} ${LIBS} GTest::gmock GTest::gtest_main Threads::Threads)
  if(NOT MODULE IN_LIST WITAN_CATCHING_MODULES) # these need their own copies, which clean up
    witan_prefer_optimised_copies(${binary})
  endif()

  # ./dev test counts the test cases in these files, because ctest counts only binaries.
  set(results "${PROJECT_BINARY_DIR}/test-results")
  if(NOT SHARDS)
    add_test(NAME ${MODULE} COMMAND ${binary} --gtest_brief=1)
    set_tests_properties(${MODULE} PROPERTIES TIMEOUT 600 ENVIRONMENT "GTEST_OUTPUT=xml:${results}/${name}.xml")
    return()
  endif()
  math(EXPR last "${SHARDS} - 1")
  foreach(shard RANGE ${last})
    add_test(NAME ${MODULE}/${shard} COMMAND ${binary} --gtest_brief=1)
    set(environment "GTEST_OUTPUT=xml:${results}/${name}-${shard}.xml"
        GTEST_TOTAL_SHARDS=${SHARDS} GTEST_SHARD_INDEX=${shard})
    set_tests_properties(${MODULE}/${shard} PROPERTIES TIMEOUT 600 ENVIRONMENT "${environment}")
  endforeach()
endfunction()

# A library that the tests of several modules share. Unlike the tests, it is optimised, because they spend time in it.
function(witan_test_double TARGET SOURCE LIBRARY)
  if(PROJECT_IS_TOP_LEVEL)
    add_library(${TARGET} STATIC EXCLUDE_FROM_ALL ${SOURCE})
    witan_own_code(${TARGET})
    witan_use_precompiled(${TARGET} witan_precompiled NOT_SHIPPED)
    set_target_properties(${TARGET} PROPERTIES WITAN_IS_OPTIMISED ON)
    target_link_libraries(${TARGET} PUBLIC ${LIBRARY} witan_foundation_env_testing)
  endif()
endfunction()

# witan_proto(MODULE <module> PROTOS <a.proto>... [ROOT <folder>] [TESTS_ONLY])
#
# Generates C++ from .proto files. Without ROOT, the files are in the module's folder and import each other by paths
# from src/ (`import "wire/frame.proto"`). With ROOT, they are in that folder of the module and import each other by
# plain names. In both cases C++ code includes them by paths from src/: `#include "foundation/proto/etcd/kv.pb.h"`.
#
# The generated code is a separate library, witan_<module>_proto, without our warnings. The module is linked to it; the
# two calls may come in any order. With TESTS_ONLY, only the module's test is linked to it, and the call must follow
# witan_module().
function(witan_proto)
  cmake_parse_arguments(ARG "TESTS_ONLY" "MODULE;ROOT" "PROTOS" ${ARGN})
  if(ARG_TESTS_ONLY AND NOT WITAN_TESTS)
    return()
  endif()
  witan_refuse_leftovers("witan_proto(${ARG_MODULE})" "${ARG_UNPARSED_ARGUMENTS}")
  set(from "${PROJECT_SOURCE_DIR}/src")
  set(to "${PROJECT_BINARY_DIR}/generated")
  set(inputs ${ARG_PROTOS})
  if(ARG_ROOT)
    string(APPEND from "/${ARG_MODULE}/${ARG_ROOT}")
    string(APPEND to "/${ARG_MODULE}/${ARG_ROOT}")
  else()
    list(TRANSFORM inputs PREPEND "${ARG_MODULE}/")
  endif()
  set(paths ${inputs})
  list(TRANSFORM paths PREPEND "${from}/")

  set(generated "")
  set(unity "")
  foreach(proto IN LISTS inputs)
    string(REGEX REPLACE "\\.proto$" "" stem "${to}/${proto}")
    add_custom_command(
      OUTPUT "${stem}.pb.cc" "${stem}.pb.h"
      COMMAND protobuf::protoc "--proto_path=${from}" "--cpp_out=${to}" "${from}/${proto}"
      DEPENDS ${paths}
      COMMENT "protoc ${proto}"
      VERBATIM)
    list(APPEND generated "${stem}.pb.h")
    # The sources are compiled as one. Each has two arrays with the same names, which get a suffix.
    get_filename_component(name "${stem}" NAME)
    string(APPEND unity "#include \"${stem}.pb.h\"\n"
           "#define schemas schemas_${name}\n#define file_default_instances instances_${name}\n"
           "#include \"${stem}.pb.cc\"\n#undef schemas\n#undef file_default_instances\n")
  endforeach()
  file(CONFIGURE OUTPUT protos.cc CONTENT "${unity}")
  file(MAKE_DIRECTORY "${to}")

  witan_target_name(${ARG_MODULE} module)
  add_library(${module}_proto STATIC "${CMAKE_CURRENT_BINARY_DIR}/protos.cc" ${generated})
  target_compile_options(${module}_proto PRIVATE -w -g0 ${WITAN_COLD_FLAGS} ${WITAN_COVERAGE_FLAGS})
  target_include_directories(${module}_proto SYSTEM PUBLIC "${PROJECT_BINARY_DIR}/generated" "${to}")
  target_link_libraries(${module}_proto PUBLIC protobuf::libprotobuf)
  if(ARG_TESTS_ONLY)
    string(REGEX REPLACE "^witan_(.*)" "\\1_test" test ${module})
    if(TARGET ${test})
      target_link_libraries(${test} PRIVATE ${module}_proto)
    endif()
  elseif(TARGET ${module})
    witan_link_proto(${module})
  endif()
endfunction()

function(witan_link_proto TARGET)
  if(NOT TARGET ${TARGET}_proto)
    return()
  endif()
  get_target_property(kind ${TARGET} TYPE)
  if(kind STREQUAL "INTERFACE_LIBRARY")
    target_link_libraries(${TARGET} INTERFACE ${TARGET}_proto)
  else()
    target_link_libraries(${TARGET} PUBLIC ${TARGET}_proto)
  endif()
endfunction()

# witan_program(NAME <binary> SOURCES <main.cc>... DEPS <modules>... LIBS <targets>...): builds <build>/<binary>.
function(witan_program)
  witan_executable(program "${PROJECT_BINARY_DIR}" ${ARGN})
endfunction()

# witan_bench(NAME <binary> SOURCES ... DEPS ... LIBS ...): a Google Benchmark program, at <build>/bench/<binary>.
# It is not built with sanitizers, because they distort the measurements.
function(witan_bench)
  if(WITAN_TESTS AND NOT WITAN_SANITIZE)
    witan_executable(benchmark "${PROJECT_BINARY_DIR}/bench" ${ARGN} LIBS benchmark::benchmark_main)
  endif()
endfunction()

# witan_fuzzer(NAME <name> SOURCES ... DEPS <modules>... LIBS <targets>...): a libFuzzer target at <build>/fuzz/<name>.
# It is built only if WITAN_FUZZ is on. Its corpus is fuzz/corpus/<name>/, which is checked in.
function(witan_fuzzer)
  if(WITAN_FUZZ)
    witan_executable(fuzzer "${PROJECT_BINARY_DIR}/fuzz" ${ARGN})
  endif()
endfunction()

function(witan_executable KIND FOLDER)
  cmake_parse_arguments(ARG "" "NAME" "SOURCES;DEPS;LIBS" ${ARGN})
  witan_refuse_leftovers("${KIND} ${ARG_NAME}" "${ARG_UNPARSED_ARGUMENTS}")
  witan_module_targets(deps ${ARG_DEPS})
  set(target ${ARG_NAME})
  if(KIND STREQUAL "fuzzer")
    set(target fuzz_${ARG_NAME}) # because a fuzzer may have the same name as a module
  endif()
  add_executable(${target} ${ARG_SOURCES})
  set_target_properties(${target} PROPERTIES OUTPUT_NAME ${ARG_NAME} RUNTIME_OUTPUT_DIRECTORY "${FOLDER}")
  witan_own_code(${target})
  witan_unity(${target})
  cmake_path(RELATIVE_PATH CMAKE_CURRENT_SOURCE_DIR BASE_DIRECTORY "${PROJECT_SOURCE_DIR}/src" OUTPUT_VARIABLE module)
  witan_use_precompiled(${target} witan_precompiled MODULE ${module})
  target_link_libraries(${target} PRIVATE ${deps} ${ARG_LIBS} Threads::Threads)
  if(KIND MATCHES "fuzzer|benchmark")
    target_compile_options(${target} PRIVATE -Wno-unused-result -Wno-unused-value)
  endif()
  if(KIND STREQUAL "benchmark")
    # Google Benchmark's macros use __COUNTER__, of which clang warns even though they are in a system header.
    target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:Clang>:-Wno-c2y-extensions>)
    set_target_properties(${target} PROPERTIES EXCLUDE_FROM_ALL ON)
    add_dependencies(extras ${target})
  endif()
  if(KIND STREQUAL "fuzzer")
    target_compile_options(${target} PRIVATE ${WITAN_COVERAGE_FLAGS})
    target_link_options(${target} PRIVATE -fsanitize=fuzzer)
  endif()
endfunction()
