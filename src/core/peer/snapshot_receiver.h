// SnapshotReceiver: writes a received snapshot to its sink, one piece at a time, and acknowledges each piece after it
// is written.
#pragma once

#include <deque>
#include <memory>
#include <string>

#include "core/peer/codec.h"
#include "core/peer/context.h"
#include "core/peer/link.h"

namespace witan::peer {

// Owned by its connection and destroyed with it. An unfinished sink is destroyed too.
class SnapshotReceiver {
 public:
  // `broken` is called at most once, with an error of the sender; the connection must then be closed.
  SnapshotReceiver(Context& context, Link& link, MemberId from, Function<void(std::string_view why)> broken);

  void on_frame(const Frame& frame);

 private:
  void on_offer(std::string_view payload);
  void on_piece(std::string_view payload);
  void pump();
  void on_written(size_t size, const Result<>& result);
  void on_finished(const Result<>& result);
  void fail_with(const Error& error);
  // Sends the result, and ignores further frames. An empty `problem` means success.
  void end(std::string_view problem);

  Context& context_;
  Link& link_;
  const MemberId from_;
  Function<void(std::string_view)> broken_;
  enum class State : uint8_t { Waiting, Receiving, Finishing, Over } state_ = State::Waiting;
  std::unique_ptr<SnapshotSink> sink_;
  uint64_t size_ = 0;
  uint64_t received_ = 0;  // written_ <= received_ <= size_
  uint64_t written_ = 0;
  bool writing_ = false;
  std::deque<Blob> pieces_;  // received, but not written yet
  Guard guard_;
};

}  // namespace witan::peer
