// The basic headers of the client library. Begin with client.h, which also explains results, threads and lifetimes.
//
// Include barrier.h, causes.h, config.h, keys.h, messenger.h, participant.h, placement.h, router.h, semaphore.h,
// shared_mutex.h and tasks.h by name. They declare common names such as Config and Task, which would clash with those
// of a program that says `using namespace witan`.
#pragma once

#include "witan/cache.h"
#include "witan/client.h"
#include "witan/context.h"
#include "witan/counter.h"
#include "witan/election.h"
#include "witan/group.h"
#include "witan/holding.h"
#include "witan/mutex.h"
#include "witan/registry.h"
#include "witan/result.h"
#include "witan/session.h"
#include "witan/wait.h"
