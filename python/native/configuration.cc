// Configurations. Python keeps the parsed values, and the library has only a number for each.
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include "python/native/binding.h"
#include "witan/config.h"

namespace witan::python {

namespace {

using Number = std::shared_ptr<const int64_t>;
using NumberedConfig = Config<Number>;
// Expires when the library has dropped the number, so that Python can drop the value.
using NumberUse = std::weak_ptr<const int64_t>;
using NumberedParser = std::function<Result<>(const std::string& bytes, const int64_t& number, const NumberUse& use)>;

// The arguments of a Config, whose constructor waits for the parser.
class ConfigStart {
 public:
  ConfigStart(Session session, std::string name) : session_(std::move(session)), name_(std::move(name)) {}

  // `on_change` gets the number and the version.
  Result<NumberedConfig> follow(const NumberedParser& parser, ConfigOptions options,
                                const std::function<void(int64_t, int64_t)>& on_change) const {
    const auto parse = [parser,
                        last = std::make_shared<std::atomic<int64_t>>(0)](std::string_view bytes) -> Result<Number> {
      Number number = std::make_shared<const int64_t>(++*last);
      const Result<> parsed = parser(std::string(bytes), *number, number);
      if (!parsed) return parsed.error();
      return number;
    };
    const auto notify = [on_change](const auto& number, int64_t version) { on_change(**number, version); };
    return NumberedConfig(session_, name_, parse, std::move(options), notify);
  }

 private:
  Session session_;
  std::string name_;
};

// 0: there is no version yet.
int64_t current_number(const NumberedConfig& config) {
  const auto number = config.current();
  return number == nullptr ? 0 : **number;
}

}  // namespace

void bind_configuration(nb::module_& module) {
  Binding<ConfigStart>(module, "ConfigStart")
      .made_from<Session, std::string>()
      .on_thread("follow", &ConfigStart::follow);
  Binding<NumberUse>(module, "NumberUse").now("expired", +[](const NumberUse& self) { return self.expired(); });
  Binding<NumberedConfig>(module, "Config")
      .now("current", current_number)
      .now("version", &NumberedConfig::version)
      .now("in_canary", &NumberedConfig::in_canary)
      .now("report_failure", &NumberedConfig::report_failure)
      .now("clear_failure", &NumberedConfig::clear_failure)
      .on_thread("wait_ready", +[](const NumberedConfig& self, const Wait& wait) { return self.wait_ready(wait); });
  Binding<ConfigAdmin>(module, "ConfigAdmin")
      .made_from<Client, std::string>()
      .later("push", &ConfigAdmin::push)
      .later("rollback", &ConfigAdmin::rollback)
      .later("status", &ConfigAdmin::status)
      .later("history", &ConfigAdmin::history)
      .later("read", &ConfigAdmin::read);
}

}  // namespace witan::python
