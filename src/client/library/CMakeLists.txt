witan_module(
  NAME client/library
  SOURCES cache.cc client.cc client_config.cc counter.cc election.cc engine.cc engines.cc group.cc
          holding.cc lease_stops.cc mutex.cc registry.cc session.cc testing.cc transaction.cc troubles.cc
          context_options.cc context.cc endings.cc keys.cc instance_cache.cc policy_follower.cc
          sample_holding.cc test_credentials.cc witan_program.cc
  HEADERS access.h boot_clock.h client_config.h engine.h engines.h holding_state.h lease_stops.h session_state.h
          signals_blocked.h transaction_state.h user_code.h watch_state.h context_options.h
          change_subscription.h entries.h view_waits.h detached_threads.h instance_cache.h policy_follower.h
          resumption_of.h term_pace.h sample_holding.h test_credentials.h witan_program.h
          testing/callback_stage.h
  TESTS cache_test.cc client_config_test.cc counter_test.cc library_test.cc registry_test.cc callback_forms_test.cc
        callback_contract_test.cc callback_rows_test.cc samples_test.cc
  DEPS foundation/base foundation/env services/registry client/connection foundation/os
  LIBS Threads::Threads
  PARTS synchronization
        ../../recipes/configuration/library ../../recipes/messaging/library ../../recipes/placement/library
        ../../recipes/tasks/library
  SHARDS 2)

if(TARGET client_library_test)
  # A sanitized library is tested against the release's server, which is built anyway, and fast.
  set(server "${CMAKE_BINARY_DIR}/witan")
  if(WITAN_SANITIZE)
    set(server "${PROJECT_SOURCE_DIR}/build/release/witan")
  endif()
  target_compile_definitions(client_library_test PRIVATE WITAN_BUILT_BIN="${server}"
                                                         WITAN_HEADERS="${PROJECT_SOURCE_DIR}/include/witan")
  if(WITAN_SANITIZE STREQUAL "thread")
    target_compile_definitions(client_library_test PRIVATE WITAN_TSAN)
  endif()
endif()

# The library for programs outside this repository. packaging/ installs it.
add_library(witan_shared SHARED $<TARGET_OBJECTS:witan_client_library>)
add_library(witan::witan ALIAS witan_shared)
# Each release has its own binary interface.
set_target_properties(witan_shared PROPERTIES
  OUTPUT_NAME witan EXPORT_NAME witan VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR}
  LINKER_LANGUAGE CXX)
target_link_libraries(witan_shared PRIVATE witan_client_library)
# nodelete: the library stays loaded after dlclose(), because its threads may still run.
target_link_options(witan_shared PRIVATE
  -Wl,-z,nodelete -Wl,--as-needed "-Wl,--version-script=${CMAKE_CURRENT_SOURCE_DIR}/exports.map")
set_target_properties(witan_shared PROPERTIES LINK_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/exports.map")
if(WITAN_SANITIZE)
  set_target_properties(witan_shared PROPERTIES EXCLUDE_FROM_ALL ON) # only the tests of the Python package need it
else()
  target_link_options(witan_shared PRIVATE -Wl,--no-undefined)
endif()
if(WITAN_PORTABLE)
  target_sources(witan_shared PRIVATE old_runtime.cc)
  target_link_options(witan_shared PRIVATE -Wl,--wrap=_ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE)
  set_source_files_properties(old_runtime.cc PROPERTIES COMPILE_OPTIONS -fno-lto) # keeps its .symver with its call
endif()
target_compile_features(witan_shared INTERFACE cxx_std_23)
target_include_directories(witan_shared SYSTEM INTERFACE "$<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>")
