// The keys of all recipes: the one definition for the recipes themselves, for undo, for `witan list` and for the
// console. Each constant follows the name of a recipe, so the queue "/jobs" has its tasks below "/jobs/state/tasks/". A
// constant that ends with '/' is a folder. The pages of docs/internals/formats/ describe the values.
//
// The constants are a stored format, and never change. After an addition, run tools/recipe_keys.py, which writes the
// copy for the console's pages.
#pragma once

#include <string_view>

namespace witan::inventory {

namespace queue {
inline constexpr std::string_view kState = "/state/";
inline constexpr std::string_view kAssigned = "/state/assigned/";
inline constexpr std::string_view kSchedules = "/state/schedules/";
inline constexpr std::string_view kTasks = "/state/tasks/";
inline constexpr std::string_view kWorkers = "/state/workers/";
inline constexpr std::string_view kData = "/data/";
inline constexpr std::string_view kResults = "/results/";
inline constexpr std::string_view kPins = "/pins/";
inline constexpr std::string_view kLimit = "/limit";
}  // namespace queue

namespace configuration {
inline constexpr std::string_view kState = "/state/";
inline constexpr std::string_view kHistory = "/state/history";
inline constexpr std::string_view kOffer = "/state/offer";
inline constexpr std::string_view kReports = "/state/reports/";
inline constexpr std::string_view kVersions = "/versions/";
}  // namespace configuration

namespace placement {
inline constexpr std::string_view kView = "/view/";
inline constexpr std::string_view kDefinition = "/view/definition";
inline constexpr std::string_view kLive = "/view/live/";
inline constexpr std::string_view kReplicas = "/view/replicas/";
inline constexpr std::string_view kOrders = "/orders/";
inline constexpr std::string_view kInquiries = "inquiries/";  // below the orders of one participant
inline constexpr std::string_view kSlots = "/slots/";
inline constexpr std::string_view kControl = "/control/";
inline constexpr std::string_view kControllers = "/control/controllers/";
inline constexpr std::string_view kDrains = "/control/drains/";
inline constexpr std::string_view kHolders = "/control/holders/";
inline constexpr std::string_view kMembers = "/control/members/";
inline constexpr std::string_view kOwners = "/control/owners/";
inline constexpr std::string_view kPreferences = "/control/preferences/";
inline constexpr std::string_view kWeights = "/control/weights/";
}  // namespace placement

// These keys are beside the folder of the group's members, so that a plain group does not see them.
namespace messaging {
inline constexpr std::string_view kRoot = ".~v1/";
inline constexpr std::string_view kIds = "id/";  // below kRoot
}  // namespace messaging

namespace counter {
inline constexpr std::string_view kAdds = ".adds/";
inline constexpr std::string_view kMark = ".adds/counter";  // has no lease, so that an undo recognizes an idle counter
}  // namespace counter

namespace synchronization {
inline constexpr std::string_view kSharedMutex = "/shared-mutex.v1/";
inline constexpr std::string_view kExclusive = "exclusive/";  // below kSharedMutex
inline constexpr std::string_view kShared = "shared/";        // below kSharedMutex
inline constexpr std::string_view kBarrier = "/barrier.v1/";
inline constexpr std::string_view kSemaphore = "/semaphore.v1.";           // the permits and '/' follow
inline constexpr std::string_view kDoubleBarrier = "/double-barrier.v1.";  // the size and '/' follow
}  // namespace synchronization

}  // namespace witan::inventory
