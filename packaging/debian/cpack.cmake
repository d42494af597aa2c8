# The Debian packages. cpack reads this file at each run, so that `cpack -R VERSION` also sets the dependencies.
set(CPACK_COMPONENTS_ALL deb_server deb_library deb_headers)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_MAINTAINER "Witan developers <root@localhost>")
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
# The packages run with Debian's C++ runtime, also if the loader of this machine prefers that of a later GCC.
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS "${CPACK_WITAN_SYSTEM_LIBRARIES}")
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS_POLICY ">=")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "coordination service for clients of etcd, ZooKeeper and Consul")

set(CPACK_DEBIAN_DEB_SERVER_PACKAGE_NAME witan)
set(CPACK_DEBIAN_DEB_SERVER_PACKAGE_SECTION net)
set(CPACK_DEBIAN_DEB_SERVER_DESCRIPTION "The server and the agent with their systemd units, and the command line.")
# libcurl4 is loaded for a bucket, and tzdata has the time zones of schedules.
set(CPACK_DEBIAN_DEB_SERVER_PACKAGE_DEPENDS "ca-certificates, libcurl4, passwd, tzdata")
set(CPACK_DEBIAN_DEB_SERVER_PACKAGE_CONTROL_EXTRA conffiles postinst prerm postrm)
list(TRANSFORM CPACK_DEBIAN_DEB_SERVER_PACKAGE_CONTROL_EXTRA PREPEND "${CMAKE_CURRENT_LIST_DIR}/")

set(CPACK_DEBIAN_DEB_LIBRARY_PACKAGE_NAME libwitan${CPACK_WITAN_SOVERSION})
set(CPACK_DEBIAN_DEB_LIBRARY_PACKAGE_SECTION libs)
set(CPACK_DEBIAN_DEB_LIBRARY_DESCRIPTION "The C++ client library.")
set(CPACK_DEBIAN_DEB_LIBRARY_PACKAGE_DEPENDS tzdata)

set(CPACK_DEBIAN_DEB_HEADERS_PACKAGE_NAME libwitan-dev)
set(CPACK_DEBIAN_DEB_HEADERS_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEB_HEADERS_DESCRIPTION "The headers of the C++ client library, and files for CMake and pkg-config.")
set(CPACK_DEBIAN_DEB_HEADERS_PACKAGE_DEPENDS "${CPACK_DEBIAN_DEB_LIBRARY_PACKAGE_NAME} (= ${CPACK_PACKAGE_VERSION})")
set(CPACK_DEBIAN_DEB_HEADERS_PACKAGE_SUGGESTS witan)
