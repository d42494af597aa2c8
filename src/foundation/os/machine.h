// Facts about the machine and this process: cores, limits, names, and the measurements of env::Machine.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "foundation/base/function.h"
#include "foundation/base/time.h"
#include "foundation/env/loop.h"
#include "foundation/env/machine.h"
#include "foundation/os/worker.h"

namespace witan::os {

// Number of cores that this process may run on, at least 1.
unsigned allowed_cores();
// allowed_cores(), or the CPU limit of the process's container if that is less. See control_groups.h for `root`.
unsigned usable_cores(const std::string& root = "");

// Returns a number from the system's cryptographic generator (getrandom). Ends the process if there is none.
uint64_t random_seed();

// The time for which the threads of this process have run.
Duration processor_time();
// The system's clock, for code without a loop.
WallTime wall_time();

// Raises the soft limit of open files to the hard limit, and returns the limit that now holds.
size_t raise_open_files();
// The soft limit from before raise_open_files(); 0 if the limit was not raised.
size_t original_open_files();

// Names of the host and the user. A name that the system does not have is empty.
struct Host {
  std::string name;     // "n1.example.net"
  std::string system;   // "Linux"
  std::string release;  // "6.1.0"
  std::string machine;  // "x86_64"
  std::string user;
  std::string home;       // home directory of the user
  std::string directory;  // current directory
};
Host describe_host();

// Returns when the file of the running program was last written.
WallTime program_modified_at();

// Measures on its own thread.
class Machine final : public env::Machine {
 public:
  struct Directories {
    std::string log;
    std::string snapshots;
  };
  // `loop`, and every loop passed to measure(), must outlive this object.
  Machine(env::Loop& loop, Directories directories) : directories_(std::move(directories)), worker_(loop, "machine") {}
  void measure(env::Loop& home, Function<void(env::MachineStats)> done) override;

 private:
  const Directories directories_;
  Worker worker_;
};

// The bytes of this process that are in memory now; 0 if unknown.
uint64_t resident_memory();

// Since 1970; 0 if the file system does not know it.
int64_t creation_time_ns(const std::string& path);

}  // namespace witan::os
