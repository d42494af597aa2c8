# The files of web/, bundled with Debian's libraries and embedded as bytes.
find_program(WITAN_ESBUILD esbuild REQUIRED)
set(WITAN_NODE_PATH /usr/share/nodejs CACHE PATH "The folder with react, react-dom, chart.js and diff")
set(web "${PROJECT_SOURCE_DIR}/web")
set(bundle "${CMAKE_CURRENT_BINARY_DIR}/bundle")
file(GLOB_RECURSE web_sources CONFIGURE_DEPENDS "${web}/*.ts" "${web}/*.tsx" "${web}/*.css")
add_custom_command(
  OUTPUT "${bundle}/main.js" "${bundle}/main.css"
  COMMAND "${CMAKE_COMMAND}" -E env "NODE_PATH=${WITAN_NODE_PATH}" "${WITAN_ESBUILD}" main.tsx --bundle --minify
          --jsx=automatic --target=es2020 --legal-comments=eof --log-level=warning "--outdir=${bundle}"
  WORKING_DIRECTORY "${web}"
  DEPENDS ${web_sources} "${PROJECT_SOURCE_DIR}/src/services/inventory/recipe_keys.json"
  COMMENT "esbuild web/main.tsx"
  VERBATIM)
set(embedded "${web}/index.html" "${web}/icon.svg" "${bundle}/main.js" "${bundle}/main.css")
configure_file(embedded.cc.in embedded.cc @ONLY)
set_source_files_properties("${CMAKE_CURRENT_BINARY_DIR}/embedded.cc" PROPERTIES OBJECT_DEPENDS "${embedded}")
add_library(witan_console_files STATIC "${CMAKE_CURRENT_BINARY_DIR}/embedded.cc")
# The assembler reads the files, so a cache of the compiler would not notice their changes.
set_target_properties(witan_console_files PROPERTIES CXX_COMPILER_LAUNCHER "")

witan_module(
  NAME api/console
  SOURCES access.cc browser.cc call.cc catalog.cc cluster.cc console.cc entry_rules.cc holders.cc key_reads.cc
          key_writes.cc mesh.cc recipes.cc report.cc session_end.cc sessions.cc survey.cc walk.cc deleted_keys.cc
          application_metrics.cc logout.cc
  HEADERS browser.h call.h cluster.h console.h entry_rules.h holders.h options.h report.h survey.h walk.h
          testing/test_console.h application_metrics.h
  TESTS console_test.cc application_metrics_test.cc
  DEPS foundation/base foundation/env core/auth core/store foundation/wire services/status services/registry
       services/mesh core/serving services/discovery foundation/http services/undo services/inventory
  TEST_DEPS foundation/env/testing
  TEST_LIBS witan_fake_client
  LIBS witan_console_files absl::strings)
