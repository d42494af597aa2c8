// The module witan._native, and its classes that belong to no recipe.
#include <sys/prctl.h>
#include <csignal>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>
#include "python/native/binding.h"
#include "witan/exit.h"
#include "witan/samples.h"
#include "witan/testing.h"

namespace witan::python {

namespace {

// None: there are no news yet. An empty tuple: the mailbox has ended. Otherwise a tuple with one value.
nb::object read_channel(const Handle<Channel>& channel, const Handle<Bell>& bell, bool peeks) {
  Mailbox& mailbox = *channel.owned->mailbox;
  const Mailbox::News news = mailbox.read(bell.owned, peeks);
  if (news.letter) return nb::make_tuple(news.letter->open());
  if (mailbox.is_inherited())
    raise_error(
        {Code::Unavailable, "the process was forked after this stream or runner began; the child needs its own"});
  return news.has_ended ? nb::object(nb::tuple()) : nb::none();
}

void bind_channels(nb::module_& module) {
  Binding<Bell>(module, "Bell").made_from<int>().now("fileno", &Bell::descriptor).now("silence", &Bell::silence);
  Binding<Channel>(module, "Channel")
      .made_from<>()
      .now("close", &Channel::close)
      .now(
          "id", +[](const Channel& self) { return self.mailbox->id(); })
      .now("request_stop", +[](const Channel& self) { self.mailbox->request_stop(); });
  module.def("read", read_channel);
  nb::class_<Handle<Question>>(module, "Question")
      .def("arguments", [](const Handle<Question>& self) { return self.owned->arguments(); })
      .def("answer", [](const Handle<Question>& self, const nb::args& value) { self.owned->answer(value[0]); })
      .def("fail",
           [](const Handle<Question>& self, const nb::args& error) { self.owned->fail(Reader().read<Error>(error)); });
}

auto notify_of_stop(const std::stop_token& token, Callback<void> done) {
  return std::make_unique<std::stop_callback<std::function<void()>>>(token, [done = std::move(done)] { done({}); });
}

// The owner of the functions that wait and have no object.
class Process {
 public:
  explicit Process() = default;
};

void bind_process(nb::module_& module) {
  using testing::Server;
  module.def("end_with_parent", [] { ::prctl(PR_SET_PDEATHSIG, SIGKILL); });
  const auto end_clients = [](const Process& /*self*/) {
    end_all_clients();
    return Result<>();
  };
  const auto restart = [](Server& self) {
    self.restart();
    return Result<>();
  };
  const auto start_server = [](const Process& /*self*/, testing::ServerOptions options) {
    return Result<Handle<Server>>(make_handle<Server>(options));
  };
  const auto grant = [](Server& self, const std::string& name, const std::vector<std::string>& flags) {
    return Result<std::string>(self.grant(name, flags));
  };
  const auto task = [](const Process& /*self*/, const testing::TaskSample& sample) { return make_task(sample); };
  const auto stored_task = [](const Process& /*self*/, const Session& session, const testing::TaskSample& sample) {
    return make_task(session, sample);
  };
  const auto transition = [](const Process& /*self*/, const testing::TransitionSample& sample) {
    return make_transition(sample);
  };
  const auto stored_transition = [](const Process& /*self*/, const Session& session,
                                    const testing::TransitionSample& sample) {
    return make_transition(session, sample);
  };
  Binding<Process>(module, "Process")
      .made_from<>()
      .on_thread("end_all_clients", +end_clients)
      .now("task", +task)
      .on_thread("stored_task", +stored_task)
      .now("transition", +transition)
      .on_thread("stored_transition", +stored_transition)
      .on_thread("start_server", +start_server);
  Binding<Server>(module, "Server")
      .now("endpoint", &Server::endpoint)
      .now("admin_context", &Server::admin_context)
      .on_thread("grant", +grant)
      .now("kill", &Server::kill)
      .on_thread("restart", +restart)
      .now("pause", &Server::pause)
      .now("resume", &Server::resume)
      .now("cut_off", &Server::cut_off)
      .now("reconnect", &Server::reconnect);
}

void bind_module(nb::module_& module) {
  nb::set_leak_warnings(false);  // daemon threads keep their objects beyond the exit
  // After a KeyboardInterrupt, Python ends by SIGINT and not by exit().
  Py_AtExit(end_all_clients);
  bind_channels(module);
  Binding<std::stop_token>(module, "StopToken")
      .later("wait", notify_of_stop)
      .now("is_set", +[](const std::stop_token& self) { return self.stop_requested(); });
  for (const auto bind : {bind_process, bind_keys, bind_coordination, bind_messages, bind_tasks, bind_configuration,
                          bind_placement, bind_registry, bind_notices}) {
    bind(module);
  }
}

}  // namespace

}  // namespace witan::python

NB_MODULE(_native, module) { witan::python::bind_module(module); }
