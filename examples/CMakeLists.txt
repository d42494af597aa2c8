# Programs that use the installed client library:
#   ./dev install ~/witan
#   cmake -S examples -B build/examples -G Ninja -DCMAKE_PREFIX_PATH=$HOME/witan && cmake --build build/examples
cmake_minimum_required(VERSION 4.4)
project(witan_examples CXX)
find_package(witan 0.1 REQUIRED)

foreach(program barrier configuration messages pushed_limits scheduler shards shop tasks worker)
  add_executable(${program} ${program}.cc)
  target_link_libraries(${program} PRIVATE witan::witan)
endforeach()
