#include "foundation/os/route_changes.h"

#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <sys/socket.h>

#include <cerrno>

namespace witan::os {
namespace {

Descriptor subscribe_to_routes() {
  Descriptor socket(::socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_ROUTE));
  if (!socket.valid()) return socket;
  sockaddr_nl groups{};
  groups.nl_family = AF_NETLINK;
  groups.nl_groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV4_ROUTE | RTMGRP_IPV6_IFADDR | RTMGRP_IPV6_ROUTE;
  if (::bind(socket.get(), reinterpret_cast<const sockaddr*>(&groups), sizeof groups) != 0) return Descriptor(-1);
  return socket;
}

}  // namespace

RouteChanges::RouteChanges() : socket_(subscribe_to_routes()) {}

// Each recv() discards one message. ENOBUFS reports messages that the kernel has dropped.
bool RouteChanges::take() {
  if (!socket_.valid()) return false;
  for (bool has_changed = false;; has_changed = true) {
    char ignored = 0;
    const ssize_t received = ::recv(socket_.get(), &ignored, 1, 0);
    if (received < 0 && errno != ENOBUFS) return has_changed;
  }
}

}  // namespace witan::os
