// All headers of the client library. Begin with client.h, which also explains results, threads and lifetimes.
#pragma once

#include "witan/cache.h"
#include "witan/client.h"
#include "witan/counter.h"
#include "witan/election.h"
#include "witan/group.h"
#include "witan/holding.h"
#include "witan/mutex.h"
#include "witan/registry.h"
#include "witan/result.h"
#include "witan/session.h"
#include "witan/wait.h"
