// Tells apart errors that have the same code.
#pragma once

#include "witan/export.h"
#include "witan/result.h"

namespace witan {

// Whether a wait for a lock, permit, leadership or barrier has timed out because of other holders, as the last answer
// of a server has shown. False if the cause may be that no server answered.
WITAN_API bool is_busy(const Error& error);

// Whether the error of a call of a Messenger or Router comes from the handler. The handler has then run and may have
// made changes, whatever the code says.
WITAN_API bool is_handler_error(const Error& error);

}  // namespace witan
