// Refusals of Consul's API, for the programs that try other servers, or keep answers, rights or certificates.
#pragma once

#include <string_view>

#include "foundation/wire/http1_client.h"

namespace witan::wire {

// Marks an error after which the request was certainly not applied, and may succeed at another member.
inline constexpr std::string_view kNotAppliedHeader = "x-witan-not-applied";

// Marks the refusal of a server that may be behind, because no leader has confirmed its tokens and rights.
inline constexpr std::string_view kUnconfirmedHeader = "x-witan-unconfirmed";

// An unconfirmed refusal counts as an outage.
inline bool is_unconfirmed_refusal(const Http1Answer& answer) {
  return answer.status == 403 && !answer.header(kUnconfirmedHeader).empty();
}

// A final refusal ends the use of the data that was kept for the request.
inline bool is_final_refusal(const Http1Answer& answer) {
  return answer.status == 403 && answer.header(kUnconfirmedHeader).empty();
}

}  // namespace witan::wire
