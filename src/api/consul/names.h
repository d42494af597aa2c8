// The names of the module discovery that the endpoints use without their namespace.
#pragma once

#include "services/discovery/committer.h"
#include "services/discovery/entries.h"
#include "services/discovery/registration.h"

namespace witan::api::consul {

using discovery::Acquired;
using discovery::AgentNode;
using discovery::Attributes;
using discovery::Author;
using discovery::below;
using discovery::Cell;
using discovery::cell_of;
using discovery::CheckDefinition;
using discovery::Clearance;
using discovery::Committer;
using discovery::Content;
using discovery::Draft;
using discovery::Entry;
using discovery::EntryFilter;
using discovery::kConsulVersion;
using discovery::kMaxBody;
using discovery::kMaxLockDelay;
using discovery::kMaxSessionChecks;
using discovery::kPendingRevision;
using discovery::LiveView;
using discovery::Options;
using discovery::parse_check_registration;
using discovery::parse_service_registration;
using discovery::prefix_range;
using discovery::read_catalog_check;
using discovery::read_node;
using discovery::read_service;
using discovery::Registration;
using discovery::RequestBody;
using discovery::ServiceDefinition;
using discovery::Session;
using discovery::session_key;
using discovery::SessionPtr;
using discovery::topic_of;
using discovery::uuid_text;
using discovery::View;
using discovery::ViewObserver;

}  // namespace witan::api::consul
