// The order in which a client requests the pages of an undo.
//
// A quota judges each page alone. In the order of the keys, the returning keys can come before the keys whose deletion
// makes room for them. Deleting first would avoid that, but readers would then find neither set of keys for a while. So
// the pages follow the keys until a quota refuses one. From there on, a second cursor runs ahead and writes only the
// shrinking keys, just as far as the first cursor needs room. The preview has shown that the result fits
// (forecast.h).
#pragma once

#include <functional>
#include <string_view>
#include "services/undo/messages.h"

namespace witan::undo {

using SendPage = std::function<Result<UndoPage>(const UndoRequest&)>;

// Sends the pages from the cursor of `request` to the end. Leaves that cursor at the last page that was sent,
// and the forecast of that page in `request`.
Result<> send_in_key_order(UndoRequest& request, const SendPage& send);

// Sends all pages as described above. `last_page` is the cursor of the last page in the preview. That page is not
// divided, so that a small undo that does not fit changes nothing. Errors: those of `send`.
Result<> send_within_quotas(UndoRequest request, std::string_view last_page, const SendPage& send);

}  // namespace witan::undo
