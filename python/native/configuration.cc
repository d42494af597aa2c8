// Configurations. Python keeps the parsed values, and the library has only a number for each.
#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include "python/native/binding.h"
#include "witan/config.h"

namespace witan::python {

namespace {

// Expires when the library has dropped the number, so that Python can drop the value.
using NumberUse = std::weak_ptr<const int64_t>;
using NumberedParser = Callable<Result<>(const std::string& bytes, const int64_t& number, const NumberUse& use)>;

// Pushes wait for the program until end(). The last copy also ends the wait, because a closed channel drops its
// letters.
class Applying {
 public:
  explicit Applying(Callable<void()> done) : once_(std::make_shared<Once>()) { once_->done = std::move(done); }
  void end() const { once_->call(); }

 private:
  struct Once {
    ~Once() { call(); }
    void call() {
      const bool was_called = is_called.exchange(true);
      if (!was_called) done();
    }
    Callable<void()> done;
    std::atomic<bool> is_called = false;
  };
  std::shared_ptr<Once> once_;
};

using NumberedNotice = Callable<void(int64_t number, int64_t version, const Applying&)>;

class NumberedConfig : public ConfigBase {
 public:
  static NumberedConfig follow(const Session& session, const std::string& name, const NumberedParser& parser,
                               ConfigOptions options, const NumberedNotice& on_change) {
    const auto parse = [parser,
                        last = std::make_shared<std::atomic<int64_t>>(0)](std::string_view bytes) -> Result<Value> {
      const auto number = std::make_shared<const int64_t>(++*last);
      const Result<> parsed = parser(std::string(bytes), *number, number);
      if (!parsed) return parsed.error();
      return Value(number);
    };
    const auto has_reader = std::make_shared<std::atomic<bool>>(false);
    const auto notify = [on_change, has_reader](const Value& value, int64_t version, Callable<void()> done) {
      const Applying applying(std::move(done));
      if (!*has_reader) applying.end();
      on_change(number_in(value), version, applying);
    };
    return {with_later_notice(session, name, parse, std::move(options), notify), has_reader};
  }

  // 0: there is no version yet.
  int64_t current() const { return number_in(value()); }
  // Python reads the changes only once the program has a function for them. Until then, pushes must not wait.
  void note_reader() const { *has_reader_ = true; }

 private:
  NumberedConfig(ConfigBase base, std::shared_ptr<std::atomic<bool>> has_reader)
      : ConfigBase(std::move(base)), has_reader_(std::move(has_reader)) {}
  static int64_t number_in(const Value& value) { return value ? *static_cast<const int64_t*>(value.get()) : 0; }

  std::shared_ptr<std::atomic<bool>> has_reader_;
};

// The arguments of a Config, whose constructor waits for the parser.
class ConfigStart {
 public:
  ConfigStart(Session session, std::string name) : session_(std::move(session)), name_(std::move(name)) {}

  Result<NumberedConfig> follow(const NumberedParser& parser, ConfigOptions options,
                                const NumberedNotice& on_change) const {
    return NumberedConfig::follow(session_, name_, parser, std::move(options), on_change);
  }

 private:
  Session session_;
  std::string name_;
};

}  // namespace

void bind_configuration(nb::module_& module) {
  Binding<ConfigStart>(module, "ConfigStart")
      .made_from<Session, std::string>()
      .on_thread("follow", &ConfigStart::follow);
  Binding<NumberUse>(module, "NumberUse").now("expired", +[](const NumberUse& self) { return self.expired(); });
  Binding<Applying>(module, "Applying").now("end", &Applying::end);
  Binding<NumberedConfig>(module, "Config")
      .now("current", &NumberedConfig::current)
      .now("note_reader", &NumberedConfig::note_reader)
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
