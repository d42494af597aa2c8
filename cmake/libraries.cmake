# External libraries. All are Debian 12 packages (cmake/packages.txt). A module lists the targets that it uses in LIBS
# or PUBLIC_LIBS of witan_module():
#
#   fmt::fmt  absl::<name>  protobuf::libprotobuf  witan::nghttp2  witan::isal  witan::zstd  witan::zlib
#   witan::snappy  witan::jemalloc  witan::json (of Boost)  witan::re2  witan::ldns
#   OpenSSL::SSL
#   Boost::headers (Asio, Beast; header only)  spdlog::spdlog  CLI11::CLI11  tomlplusplus::tomlplusplus
#   GTest::gmock (tests have it already)  benchmark::benchmark

find_package(Threads REQUIRED)
find_package(fmt REQUIRED)
find_package(absl REQUIRED)
find_package(Protobuf 3.21 REQUIRED)
find_package(OpenSSL 3 REQUIRED)
find_package(Boost 1.81 REQUIRED CONFIG COMPONENTS json)
find_package(spdlog REQUIRED)
find_package(CLI11 REQUIRED)
find_package(tomlplusplus REQUIRED)
find_package(PkgConfig REQUIRED)
if(WITAN_TESTS)
  find_package(GTest REQUIRED)
  find_package(benchmark REQUIRED)
endif()

foreach(pair nghttp2=libnghttp2 isal=libisal zstd=libzstd zlib=zlib snappy=snappy jemalloc=jemalloc re2=re2 ldns=ldns)
  string(REPLACE "=" ";" pair "${pair}")
  list(GET pair 0 name)
  list(GET pair 1 module)
  pkg_check_modules(${name} REQUIRED IMPORTED_TARGET GLOBAL ${module})
  add_library(witan::${name} ALIAS PkgConfig::${name})
endforeach()

# The flags of these two libraries would prevent the use of the precompiled headers, and are not needed.
set_target_properties(PkgConfig::re2 PROPERTIES INTERFACE_COMPILE_OPTIONS "")
add_library(witan::json INTERFACE IMPORTED)
target_link_libraries(witan::json INTERFACE $<LINK_ONLY:Boost::json>)
