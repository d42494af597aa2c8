#include "services/undo/page_order.h"

#include <utility>

namespace witan::undo {

namespace {

bool lacks_room(const Result<>& sent) { return !sent && sent.error().code == Code::Exhausted; }

// Sends pages until one has freed space. Returns whether further pages follow.
Result<bool> make_room(UndoRequest& shrinking, const SendPage& send) {
  for (;;) {
    UndoPage page = TRY(send(shrinking));
    if (!page.next) return false;
    shrinking.cursor = std::move(*page.next);
    if (!page.steps.empty()) return true;
  }
}

}  // namespace

Result<> send_in_key_order(UndoRequest& request, const SendPage& send) {
  for (;;) {
    UndoPage page = TRY(send(request));
    request.forecast = std::move(page.forecast);
    if (!page.next) return {};
    request.cursor = std::move(*page.next);
  }
}

Result<> send_within_quotas(UndoRequest request, std::string_view last_page, const SendPage& send) {
  Result<> sent = send_in_key_order(request, send);
  if (!lacks_room(sent) || request.cursor.key >= last_page) return sent;

  UndoRequest shrinking = request;
  shrinking.selection = Selection::Shrinking;
  request.selection = Selection::Remaining;
  bool may_shrink = true;
  while (may_shrink && lacks_room(sent)) {
    may_shrink = TRY(make_room(shrinking, send));
    sent = send_in_key_order(request, send);
  }
  if (!sent || !may_shrink) return sent;
  return send_in_key_order(shrinking, send);
}

}  // namespace witan::undo
