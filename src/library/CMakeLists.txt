witan_module(
  NAME library
  SOURCES boot_clock.cc cache.cc client.cc client_config.cc counter.cc election.cc engine.cc group.cc lease_stops.cc mutex.cc
          registry.cc session.cc testing.cc transaction.cc
  HEADERS boot_clock.h client_config.h engine.h lease_stops.h session_state.h transaction_state.h watch_state.h
  TESTS cache_test.cc client_config_test.cc counter_test.cc library_test.cc registry_test.cc
  DEPS base env registry client os
  LIBS Threads::Threads)

if(TARGET library_test)
  target_compile_definitions(library_test PRIVATE WITAN_BUILT_BIN="${CMAKE_BINARY_DIR}/witan")
endif()

# The library for programs outside this repository. `cmake --install <build> --component client` installs it.
if(NOT WITAN_SANITIZE)
  include(GNUInstallDirs)
  include(CMakePackageConfigHelpers)
  add_library(witan_shared SHARED $<TARGET_OBJECTS:witan_library>)
  # The soname contains the whole version, because no release promises a stable binary interface yet.
  set_target_properties(witan_shared PROPERTIES
    OUTPUT_NAME witan EXPORT_NAME witan VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION} LINKER_LANGUAGE CXX)
  target_link_libraries(witan_shared PRIVATE witan_client witan_os witan_env witan_base)
  target_link_options(witan_shared PRIVATE
    -Wl,--as-needed -Wl,--no-undefined "-Wl,--version-script=${CMAKE_CURRENT_SOURCE_DIR}/exports.map")
  set_target_properties(witan_shared PROPERTIES LINK_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/exports.map")
  target_compile_features(witan_shared INTERFACE cxx_std_20)

  set(package "${CMAKE_INSTALL_LIBDIR}/cmake/witan")
  install(TARGETS witan_shared EXPORT witan COMPONENT client INCLUDES DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}")
  install(DIRECTORY "${CMAKE_SOURCE_DIR}/include/witan" DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}" COMPONENT client)
  install(EXPORT witan NAMESPACE witan:: FILE witanConfig.cmake DESTINATION "${package}" COMPONENT client)
  write_basic_package_version_file(witanConfigVersion.cmake COMPATIBILITY SameMinorVersion)
  file(RELATIVE_PATH headers_from_pc "/${CMAKE_INSTALL_LIBDIR}/pkgconfig" "/${CMAKE_INSTALL_INCLUDEDIR}")
  configure_file(witan.pc.in witan.pc @ONLY)
  install(FILES "${CMAKE_CURRENT_BINARY_DIR}/witanConfigVersion.cmake" DESTINATION "${package}" COMPONENT client)
  install(FILES "${CMAKE_CURRENT_BINARY_DIR}/witan.pc" DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig" COMPONENT client)
endif()
