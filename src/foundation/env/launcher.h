// Launcher: runs other programs.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "foundation/base/function.h"
#include "foundation/base/result.h"
#include "foundation/env/operation.h"

namespace witan::env {

struct ProgramExit {
  int code = 0;        // 128 + the number of the signal, if a signal ended the program
  std::string output;  // the first bytes of standard output and standard error
};

// A Launcher belongs to one loop, and must outlive its operations.
class Launcher {
 public:
  using Done = Function<void(Result<ProgramExit>)>;

  virtual ~Launcher() = default;
  // Runs `command` without a shell and without input, in a process group of its own. The destructor of the Operation
  // ends a running program with its descendants. Errors: Exhausted, if this process lacks a resource; Invalid, if the
  // program cannot be executed.
  virtual std::unique_ptr<Operation> launch(std::vector<std::string> command, size_t max_output, Done done) = 0;
};

}  // namespace witan::env
