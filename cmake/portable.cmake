# The toolchain file of the release archive (tools/portable_build.py). It compiles for the processor WITAN_MACHINE,
# against the Debian packages that are unpacked in CMAKE_SYSROOT.
set(WITAN_PORTABLE ON)
set(CMAKE_TRY_COMPILE_PLATFORM_VARIABLES WITAN_MACHINE)

set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR ${WITAN_MACHINE})
set(CMAKE_LIBRARY_ARCHITECTURE ${WITAN_MACHINE}-linux-gnu)
set(CMAKE_C_COMPILER clang-22)
set(CMAKE_CXX_COMPILER clang++-22)
set(CMAKE_C_COMPILER_TARGET ${CMAKE_LIBRARY_ARCHITECTURE})
set(CMAKE_CXX_COMPILER_TARGET ${CMAKE_LIBRARY_ARCHITECTURE})
set(CMAKE_EXE_LINKER_FLAGS_INIT "-fuse-ld=lld -Wl,--as-needed,--gc-sections")
set(CMAKE_SKIP_RPATH ON) # tools/bundle.py sets the path

# Tools such as protoc come from this machine, and everything else from the unpacked packages.
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)
set(ENV{PKG_CONFIG_SYSROOT_DIR} "${CMAKE_SYSROOT}")
set(ENV{PKG_CONFIG_LIBDIR}
    "${CMAKE_SYSROOT}/usr/lib/${CMAKE_LIBRARY_ARCHITECTURE}/pkgconfig:${CMAKE_SYSROOT}/usr/share/pkgconfig")
