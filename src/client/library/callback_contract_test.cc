// Puts each function that the library accepts through each mishap of docs/reference/callbacks.md.
#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <future>
#include <iterator>
#include <map>
#include <regex>
#include <set>
#include <sstream>
#include <stdexcept>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "client/library/testing/callback_stage.h"
#include "foundation/os/descriptor.h"
#include "witan/exit.h"
#include "witan/testing.h"

namespace witan::callback_contract_test {
namespace {

using namespace std::chrono_literals;

// ---- The functions that the headers accept

std::string text_of(const std::filesystem::path& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

// Leaves out comments, and the private and protected parts of classes.
std::string public_part_of(const std::string& header) {
  std::istringstream lines(header);
  std::string code;
  bool is_public = true;
  for (std::string line; std::getline(lines, line);) {
    if (line == " private:" || line == " protected:") is_public = false;
    if (line == " public:" || line == "};") is_public = true;
    if (is_public) code += line.substr(0, line.find("//")) + " ";
  }
  return code;
}

// Replaces each Callable<...> and Callback<...> by the word FUNCTION.
std::string with_plain_types(std::string code) {
  for (const std::string_view type : {"Callable<", "Callback<"}) {
    for (size_t start = code.find(type); start != std::string::npos; start = code.find(type)) {
      size_t end = start + type.size();
      for (int depth = 1; depth > 0; ++end) depth += (code.at(end) == '<' ? 1 : 0) - (code.at(end) == '>' ? 1 : 0);
      code.replace(start, end - start, "FUNCTION");
    }
  }
  return code;
}

// Returns the name of the function whose parameter list contains `position`; empty for a field.
std::string function_around(const std::string& code, size_t position) {
  for (int depth = 0; code.at(position) != ';'; --position) {
    depth += (code[position] == ')' ? 1 : 0) - (code[position] == '(' ? 1 : 0);
    if (depth >= 0) continue;
    const size_t start = code.find_last_of(" >", position) + 1;
    return code.substr(start, position - start);
  }
  return {};
}

std::multiset<std::string> places_in_headers() {
  std::map<std::string, std::string> headers;
  std::string types = "FUNCTION";
  const std::regex alias(R"(using (\w+) = +FUNCTION)");
  for (const auto& file : std::filesystem::directory_iterator(WITAN_HEADERS)) {
    if (file.path().filename() == "callable.h") continue;
    const std::string& code = headers[file.path().filename()] = ";" + with_plain_types(public_part_of(text_of(file)));
    for (std::sregex_iterator found(code.begin(), code.end(), alias); found != std::sregex_iterator(); ++found) {
      types += "|" + found->str(1);
    }
  }
  std::multiset<std::string> places;
  const std::regex variable(R"(\b(?:)" + types + R"()&{0,2} +(\w+))");
  for (const auto& [header, code] : headers) {
    for (std::sregex_iterator found(code.begin(), code.end(), variable); found != std::sregex_iterator(); ++found) {
      const std::string function = function_around(code, static_cast<size_t>(found->position()));
      places.insert(header + " " + (function.empty() ? found->str(1) : function));
    }
  }
  return places;
}

TEST(CallbackContract, TableHasEachFunctionThatTheHeadersAccept) {
  std::multiset<std::string> rows;
  for (const Row& row : all_rows()) rows.insert(row.place);
  std::vector<std::string> differences;
  std::ranges::set_symmetric_difference(rows, places_in_headers(), std::back_inserter(differences));
  EXPECT_EQ(differences, std::vector<std::string>());
}

// ---- The mishaps

bool eventually(const std::function<bool()>& holds) {
  for (int patience = 12'000; patience > 0; --patience) {
    if (holds()) return true;
    std::this_thread::sleep_for(5ms);
  }
  return false;
}

// Returns whether a fault on this thread reaches the handler of the program.
bool fault_is_reported() {
  static std::atomic<bool> reported;
  reported = false;
  struct sigaction reporter{};
  struct sigaction previous{};
  reporter.sa_handler = [](int) { reported = true; };
  ::sigaction(SIGSEGV, &reporter, &previous);
  ::raise(SIGSEGV);
  ::sigaction(SIGSEGV, &previous, nullptr);
  return reported;
}

// Collects the standard error of the process while it exists.
class ErrorOutput {
 public:
  ErrorOutput() { ::dup2(file_.get(), STDERR_FILENO); }
  ~ErrorOutput() {
    ::dup2(original_.get(), STDERR_FILENO);
    if (text().contains("Sanitizer")) fmt::print(stderr, "{}", text());
  }
  ErrorOutput(const ErrorOutput&) = delete;
  ErrorOutput& operator=(const ErrorOutput&) = delete;

  std::string text() const { return text_of(fmt::format("/proc/self/fd/{}", file_.get())); }

 private:
  os::Descriptor original_{::dup(STDERR_FILENO)};
  os::Descriptor file_{::memfd_create("stderr", MFD_CLOEXEC)};
};

// Blocks a function until the test releases it.
struct Gate {
  void block() {
    is_entered = true;
    released.wait();
  }

  std::atomic<bool> is_entered = false;
  std::promise<void> release;
  std::shared_future<void> released = release.get_future();
};

class CallbackContractTest : public ::testing::TestWithParam<Row> {
 protected:
  static void SetUpTestSuite() {
    ::setenv("WITAN_BIN", WITAN_BUILT_BIN, 0);  // NOLINT(concurrency-mt-unsafe): no test runs yet
    server = std::make_unique<testing::Server>();
  }
  static void TearDownTestSuite() { server.reset(); }

  static std::unique_ptr<Stage> new_stage() {
    static int count = 0;
    return std::make_unique<Stage>(server->endpoint(), fmt::format("/stage{}", ++count),
                                   Hook{std::make_shared<Hook::State>()});
  }

  static inline std::unique_ptr<testing::Server> server;
  const std::shared_ptr<Gate> gate = std::make_shared<Gate>();
};

TEST_P(CallbackContractTest, FunctionMayCrashCallTheLibraryBlockAndThrow) {
  const std::unique_ptr<Stage> stage = new_stage();
  const Client& client = stage->client;
  stage->hook.state->first_call = [&client, gate = gate] {
    EXPECT_TRUE(fault_is_reported());
    EXPECT_TRUE(client.put("/from-the-function", ""));
    gate->block();
    throw std::runtime_error(std::string(kMishap));
  };
  GetParam().arrange(*stage);
  EXPECT_TRUE(eventually([this] { return gate->is_entered.load(); }));
  EXPECT_TRUE(Mutex(Session(client), stage->name + "-lock").lock(60s));  // needs the loop and a new lease

  const bool is_printed = GetParam().kind == Kind::Callback || GetParam().kind == Kind::LoggedHandler;
  const ErrorOutput output;
  gate->release.set_value();
  EXPECT_TRUE(eventually([&] { return !is_printed || output.text().contains(kMishap); }));
  EXPECT_TRUE(eventually([&] { return GetParam().kind == Kind::Callback || stage->has_failed(); }));
  EXPECT_TRUE(await_callbacks(client, 60s));
  EXPECT_EQ(output.text().contains(kMishap), is_printed);
}

TEST_P(CallbackContractTest, FunctionMayOutliveItsOwnerAndIsThenDestroyed) {
  std::unique_ptr<Stage> stage = new_stage();
  const std::weak_ptr<Hook::State> function = stage->hook.state;
  const auto has_returned = std::make_shared<std::atomic<bool>>(false);
  stage->hook.state->first_call = [gate = gate, has_returned] {
    gate->block();
    *has_returned = true;
  };
  GetParam().arrange(*stage);
  EXPECT_TRUE(eventually([this] { return gate->is_entered.load(); }));

  // Only a call that waits, such as work(), waits for the function. No destructor of the library does.
  const bool may_wait = stage->has_waiting_call;
  std::future<void> destroyed = std::async(std::launch::async, [&stage] { stage.reset(); });
  EXPECT_TRUE(destroyed.wait_for(may_wait ? 20ms : 60s) == std::future_status::ready || may_wait);
  gate->release.set_value();
  destroyed.wait();
  EXPECT_TRUE(eventually([&] { return function.expired(); }));
  EXPECT_TRUE(*has_returned);
}

std::string name_of(const ::testing::TestParamInfo<Row>& info) {
  std::string name = fmt::format("{}_{}", info.param.place, info.index);
  std::ranges::replace_if(name, [](unsigned char letter) { return std::isalnum(letter) == 0; }, '_');
  return name;
}

INSTANTIATE_TEST_SUITE_P(Each, CallbackContractTest, ::testing::ValuesIn(all_rows()), name_of);

}  // namespace
}  // namespace witan::callback_contract_test
