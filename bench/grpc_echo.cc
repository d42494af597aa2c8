// The comparison for messaging_load.cc, with Debian's grpc++ and the same messages.
//
//   grpc_echo serve THREADS                         prints its port, and serves until standard input ends
//   grpc_echo call PORT OUTSTANDING SECONDS THREADS  prints its calls per second
//
// Both ends use completion queues, on which the threads that read the sockets also handle the calls.
#include <grpcpp/grpcpp.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "messaging.grpc.pb.h"

namespace {

namespace api = witan::messaging::v1;
using Clock = std::chrono::steady_clock;

constexpr size_t kBodyBytes = 100;
constexpr int kServerSlots = 200;  // calls that one queue is ready to accept

class ServerSlot {
 public:
  ServerSlot(api::Messenger::AsyncService& service, grpc::ServerCompletionQueue& queue)
      : service_(service), queue_(queue) {
    accept();
  }
  void proceed() {
    if (replied_) return accept();
    replied_ = true;
    reply_.set_body(std::move(*request_.mutable_body()));
    writer_->Finish(reply_, grpc::Status::OK, this);
  }

 private:
  void accept() {
    replied_ = false;
    writer_.reset();
    writer_.emplace(&context_.emplace());
    service_.RequestCall(&*context_, &request_, &*writer_, &queue_, &queue_, this);
  }

  api::Messenger::AsyncService& service_;
  grpc::ServerCompletionQueue& queue_;
  std::optional<grpc::ServerContext> context_;
  std::optional<grpc::ServerAsyncResponseWriter<api::Reply>> writer_;
  api::Request request_;
  api::Reply reply_;
  bool replied_ = false;
};

[[noreturn]] void serve(int threads) {
  api::Messenger::AsyncService service;
  grpc::ServerBuilder builder;
  int port = 0;
  builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port).RegisterService(&service);
  builder.AddChannelArgument(GRPC_ARG_MINIMAL_STACK, 1);
  std::vector<std::unique_ptr<grpc::ServerCompletionQueue>> queues(threads);
  for (auto& queue : queues) queue = builder.AddCompletionQueue();
  [[maybe_unused]] const auto server = builder.BuildAndStart();
  for (const auto& queue : queues) {
    std::thread([&service, &queue] {
      std::vector<std::unique_ptr<ServerSlot>> slots(kServerSlots);
      for (auto& slot : slots) slot = std::make_unique<ServerSlot>(service, *queue);
      void* tag = nullptr;
      for (bool ok = false; queue->Next(&tag, &ok);) static_cast<ServerSlot*>(tag)->proceed();
    }).detach();
  }
  std::printf("%d\n", port);
  std::fflush(stdout);
  std::getchar();
  std::_Exit(0);
}

struct ClientSlot {
  void call(api::Messenger::Stub& stub, const api::Request& request, grpc::CompletionQueue& queue) {
    reader.reset();
    context.emplace().set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(10));
    reader = stub.AsyncCall(&*context, request, &queue);
    reader->Finish(&reply, &status, this);
  }
  std::optional<grpc::ClientContext> context;
  std::unique_ptr<grpc::ClientAsyncResponseReader<api::Reply>> reader;
  api::Reply reply;
  grpc::Status status;
};

size_t call_until(api::Messenger::Stub& stub, int outstanding, Clock::time_point end) {
  api::Request request;
  request.set_group("/bench/echo");
  request.set_to("echo");
  request.set_method("echo");
  request.set_body(std::string(kBodyBytes, 'x'));
  grpc::CompletionQueue queue;
  std::vector<ClientSlot> slots(outstanding);
  for (ClientSlot& slot : slots) slot.call(stub, request, queue);
  size_t calls = 0;
  void* tag = nullptr;
  for (bool ok = false; outstanding > 0 && queue.Next(&tag, &ok); ++calls) {
    auto& slot = *static_cast<ClientSlot*>(tag);
    if (!slot.status.ok() || slot.reply.body() != request.body()) std::abort();
    Clock::now() < end ? slot.call(stub, request, queue) : void(--outstanding);
  }
  return calls;
}

// Returns calls per second.
double run(api::Messenger::Stub& stub, int outstanding, int threads, std::chrono::duration<double> span) {
  const Clock::time_point begin = Clock::now();
  const Clock::time_point end = begin + std::chrono::duration_cast<Clock::duration>(span);
  std::atomic<size_t> calls = 0;
  std::vector<std::jthread> callers(threads);
  for (std::jthread& caller : callers)
    caller = std::jthread([&] { calls += call_until(stub, outstanding / threads, end); });
  callers.clear();
  return static_cast<double>(calls) / std::chrono::duration<double>(Clock::now() - begin).count();
}

}  // namespace

int main(int argc, char** argv) {
  if (argc == 3) serve(std::stoi(argv[2]));
  if (argc != 6) return 2;
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_MINIMAL_STACK, 1);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  const auto stub = api::Messenger::NewStub(
      grpc::CreateCustomChannel(std::string("127.0.0.1:") + argv[2], grpc::InsecureChannelCredentials(), arguments));
  const int outstanding = std::stoi(argv[3]);
  const int threads = std::stoi(argv[5]);
  run(*stub, outstanding, threads, std::chrono::milliseconds(200));  // connects, and warms up
  std::printf("%.0f\n", run(*stub, outstanding, threads, std::chrono::duration<double>(std::stod(argv[4]))));
}
