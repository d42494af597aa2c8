# External libraries. All are Debian 12 packages (cmake/packages.txt). A module lists the targets that it uses in LIBS
# or PUBLIC_LIBS of witan_module():
#
#   fmt::fmt  absl::<name>  protobuf::libprotobuf  witan::nghttp2  witan::isal  witan::zstd  witan::zlib
#   witan::snappy  witan::jemalloc  witan::json and witan::url (of Boost)  witan::re2  witan::ldns
#   OpenSSL::SSL  witan::crypt  witan::yaml  witan::gssapi  witan::krb5  witan::pugixml  witan::curl_headers
#   Boost::headers (Asio, Beast; header only)  spdlog::spdlog  CLI11::CLI11  tomlplusplus::tomlplusplus
#   witan::utfcpp (header only)  GTest::gmock (tests have it already)  benchmark::benchmark

# Defines witan::NAME for a module of pkg-config.
function(witan_pkg_config NAME MODULE)
  pkg_check_modules(witan_${NAME} REQUIRED IMPORTED_TARGET GLOBAL ${MODULE})
  add_library(witan::${NAME} ALIAS PkgConfig::witan_${NAME})
endfunction()

# CMake also searches its own prefix. That of conda-forge has a second OpenSSL, which the program would then load.
cmake_path(SET prefix_of_cmake NORMALIZE "${CMAKE_ROOT}/../..")
if(PROJECT_IS_TOP_LEVEL AND EXISTS "${prefix_of_cmake}/conda-meta")
  list(APPEND CMAKE_SYSTEM_IGNORE_PREFIX_PATH "${prefix_of_cmake}")
endif()

# The client library needs only these libraries. docs/operate/install.md lists their packages.
find_package(Threads REQUIRED)
find_package(fmt REQUIRED)
find_package(absl REQUIRED)
find_package(OpenSSL 3 REQUIRED)
find_package(Boost 1.81 REQUIRED CONFIG COMPONENTS json)
find_package(spdlog REQUIRED)
find_package(PkgConfig REQUIRED)
witan_pkg_config(nghttp2 libnghttp2)
witan_pkg_config(isal libisal)
witan_pkg_config(zlib zlib)
witan_pkg_config(ldns ldns)
find_path(WITAN_UTFCPP_INCLUDE utf8cpp/utf8.h REQUIRED)
add_library(witan::utfcpp INTERFACE IMPORTED)
target_include_directories(witan::utfcpp INTERFACE ${WITAN_UTFCPP_INCLUDE})
# The flags of witan::json and witan::re2 would prevent the use of the precompiled headers, and are not needed.
add_library(witan::json INTERFACE IMPORTED)
target_link_libraries(witan::json INTERFACE $<LINK_ONLY:Boost::json>)

if(PROJECT_IS_TOP_LEVEL)
  find_package(Protobuf 3.21 REQUIRED)
  find_package(Boost 1.81 REQUIRED CONFIG COMPONENTS url)
  add_library(witan::url INTERFACE IMPORTED)
  target_link_libraries(witan::url INTERFACE $<LINK_ONLY:Boost::url>)
  find_package(CLI11 REQUIRED)
  find_package(tomlplusplus REQUIRED)
  witan_pkg_config(crypt libcrypt)
  witan_pkg_config(zstd libzstd)
  witan_pkg_config(snappy snappy)
  witan_pkg_config(jemalloc jemalloc)
  witan_pkg_config(yaml yaml-0.1)
  witan_pkg_config(gssapi krb5-gssapi)
  witan_pkg_config(krb5 krb5)
  witan_pkg_config(re2 re2)
  witan_pkg_config(pugixml pugixml)
  pkg_check_modules(witan_curl REQUIRED libcurl>=7.88)
  add_library(witan::curl_headers INTERFACE IMPORTED) # the program loads libcurl when it needs a bucket
  target_include_directories(witan::curl_headers INTERFACE ${witan_curl_INCLUDE_DIRS})
  set_target_properties(PkgConfig::witan_re2 PkgConfig::witan_gssapi PkgConfig::witan_krb5
                        PROPERTIES INTERFACE_COMPILE_OPTIONS "")
endif()
if(WITAN_TESTS)
  find_package(GTest REQUIRED)
  find_package(benchmark REQUIRED)
endif()
