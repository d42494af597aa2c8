"""Data for ./dev tidy: the dependency table of ARCHITECTURE.md, and code that only some modules may use."""

from dataclasses import dataclass

ANYTHING = "*"


@dataclass(frozen=True)
class Module:
    modules: tuple = ()  # modules that it may include, besides itself
    headers: tuple = ()  # single headers of other modules that it may include
    libraries: tuple = ()  # in addition to COMMON_LIBRARIES


BELOW_API = ("base", "env", "auth", "wire")
API_USES = (*BELOW_API, "proto", "api/common")
# The client interface of node: client.h, and the headers of the types in it.
NODE_CLIENT = (
    "client",
    "state_client",
    "caller",
    "requester",
    "outcome",
    "change_listener",
    "member_change",
    "member_status",
)
STORE_TYPES = ("command", "types", "acl", "feature_level", "lease_holder")
API_SEES = (*(f"node/{name}.h" for name in NODE_CLIENT), *(f"store/{name}.h" for name in STORE_TYPES))
STATE_SEES = tuple(name for name in API_SEES if name != "node/client.h")
REGISTRY = ("registry", "mesh", "discovery", "checks", "dns")
RAFT_TYPES = ("raft/types.h", "raft/message.h")
RECIPES = ("messaging", "tasks", "configuration")

# In the order of the layers, from bottom to top.
MODULES = {
    "witan": Module(),
    "base": Module((), ("witan/result.h",), ("isal", "openssl")),
    "env": Module(("base",)),
    "env/testing": Module(("base", "env")),
    "raft": Module(("base",)),
    "verify": Module(("base",)),
    "auth": Module(("base",), libraries=("openssl", "crypt")),
    "store": Module(("base", "auth"), libraries=("protobuf", "zstd")),
    "wire": Module(("base",), libraries=("protobuf", "nghttp2", "beast", "json", "url", "ldns", "zlib")),
    "proto": Module(),
    "health": Module(("base",)),
    "registry": Module(("base", "env", "wire")),
    "mesh": Module(("base", "auth", "wire"), libraries=("openssl",)),
    "client": Module(("base", "env", "wire", "registry")),
    **dict.fromkeys(RECIPES, Module(("base", "env", "wire", "client"))),
    "placement": Module(("base", "env", "wire", "client", "messaging")),
    "mirror": Module(("base", "env", "wire", "client")),
    "proxy": Module(("base", "env", "wire", "mesh")),
    "wal": Module(("base", "env"), RAFT_TYPES, ("zstd",)),
    "peer": Module(("base", "env", "wire"), RAFT_TYPES, ("protobuf",)),
    "node": Module(("base", "env", "raft", "auth", "store", "wal", "peer")),
    "api/common": Module(BELOW_API, API_SEES),
    "discovery": Module(
        (*BELOW_API, "registry"), (*STATE_SEES, "api/common/answer_memory.h", "api/common/member_keys.h")
    ),
    "checks": Module((*BELOW_API, "registry", "discovery"), STATE_SEES),
    "dns": Module(
        (*BELOW_API, "registry", "discovery"),
        tuple(f"api/common/{name}.h" for name in ("connection_table", "front_end", "request_metrics")),
    ),
    "api/etcd": Module(API_USES, API_SEES, ("protobuf", "json")),
    "api/zookeeper": Module(API_USES, (*API_SEES, "store/znode_events.h", "store/path.h"), ("json",)),
    "api/consul": Module((*API_USES, *REGISTRY), API_SEES, ("re2",)),
    "agent": Module((*BELOW_API, *REGISTRY, "api/common", "api/consul"), (*STATE_SEES, "store/store.h")),
    "console": Module((*BELOW_API, "api/common", "health", "registry", "mesh", "discovery"), API_SEES),
    "migrate/zookeeper": Module(
        ("base", "env"),
        ("store/acl.h", "store/builder.h", "store/path.h", "store/store.h"),
        ("zlib", "snappy"),
    ),
    "migrate/etcd": Module(("base", "env", "auth"), ("store/history_builder.h", "store/path.h", "store/store.h")),
    "os": Module(("base", "env"), libraries=("asio", "openssl", "spdlog", "prometheus", "posix")),
    "library": Module(
        ("witan", "base", "env", "registry", "client", *RECIPES, "placement", "os"), libraries=("posix",)
    ),
    "sim": Module((ANYTHING,), libraries=("protobuf",)),
    "cli": Module((ANYTHING,), libraries=("protobuf", "posix")),
    "config": Module((ANYTHING,), libraries=("toml++", "re2", "yaml")),
    "server": Module((ANYTHING,), libraries=("cli11",)),
}
# The folders of node's three loops, and the folder of the messages between them. A file in one of these may include,
# of node, only its own folder and NODE_SHARED.
NODE_FOLDERS = ("node/api/", "node/state/", "node/consensus/", "node/ports/")
NODE_SHARED = ("node/ports/", *(f"node/{name}.h" for name in (*NODE_CLIENT, "calls", "membership", "observer")))
# Exceptions from ANYTHING
NEVER = {
    "sim": ("os", "library", "cli", "config", "server"),
    "cli": ("sim", "config", "server"),
    "config": ("sim", "server"),
    "server": ("sim",),
}

# Library of a header in <>: the longest matching prefix decides.
LIBRARIES = {
    "fmt/": "fmt",
    "absl/": "absl",
    "isa-l": "isal",
    "zstd": "zstd",
    "zlib.h": "zlib",
    "crypt.h": "crypt",
    "snappy": "snappy",
    "google/protobuf/": "protobuf",
    "nghttp2/": "nghttp2",
    "boost/asio": "asio",
    "boost/system": "asio",
    "boost/beast": "beast",
    "boost/json": "json",
    "boost/url": "url",
    "ldns/": "ldns",
    "re2/": "re2",
    "openssl/": "openssl",
    "spdlog/": "spdlog",
    "prometheus/": "prometheus",
    "CLI/": "cli11",
    "toml++/": "toml++",
    "yaml.h": "yaml",
    "gtest/": "test",
    "gmock/": "test",
    "benchmark/": "test",
    "sys/": "posix",
    "net/": "posix",
    "netinet/": "posix",
    "arpa/": "posix",
    "linux/": "posix",
    "unistd.h": "posix",
    "dlfcn.h": "posix",
    "dirent.h": "posix",
    "sched.h": "posix",
    "spawn.h": "posix",
    "pwd.h": "posix",
    "fcntl.h": "posix",
    "ifaddrs.h": "posix",
    "netdb.h": "posix",
    "poll.h": "posix",
    "signal.h": "posix",
    "pthread.h": "posix",
    "termios.h": "posix",
    "malloc.h": "posix",
    "strings.h": "posix",
}
COMMON_LIBRARIES = ("fmt", "absl")

# Libraries that are slow to compile or define macros: included only in .cc files.
HEAVY = ("asio", "beast", "json", "url", "protobuf", "nghttp2", "openssl", "spdlog")

# Names that cmake/precompiled.h provides, and their headers.
PRECOMPILED = {
    **{f"std::{name}": name for name in "array atomic deque expected map optional set span variant vector".split()},
    **{f"absl::{n}": f"absl/container/{n}.h" for n in "btree_map btree_set flat_hash_map flat_hash_set".split()},
    "absl::InlinedVector": "absl/container/inlined_vector.h",
    "fmt::format": "fmt/format.h",
    "std::function": "functional",
    "std::shared_ptr": "memory",
    "std::unique_ptr": "memory",
}

# Modules with threads. The client library has blocking functions that may be called from any thread, and the commands
# of cli call these functions while they wait for signals.
THREADED = ("os", "library", "cli")

# Standard headers with access to the system, and the modules that may include them.
SYSTEM_HEADERS = {
    **dict.fromkeys(("thread", "mutex", "shared_mutex", "condition_variable", "future"), THREADED),
    **dict.fromkeys(("semaphore", "latch", "barrier", "stop_token"), (*THREADED, "witan")),
    **dict.fromkeys(("fstream", "filesystem", "iostream", "csignal"), ("os", "server", "cli")),
    "ctime": (*THREADED, "server"),
    **dict.fromkeys(("random", "coroutine"), ()),
}

# (pattern, reason, modules that may use it)
FORBIDDEN_PATTERNS = (
    (r"\b\w*_clock::now\b", "a clock: pass the time as an argument", ("os",)),
    (r"\brandom_device\b|(?<![\w.>])s?rand(?:om)?\s*\(|\bmt19937\w*", "randomness: use base::Rng", ("os",)),
    (r"\bstd::shuffle\b|\bstd::\w+_distribution\b", "its result differs between compilers: use base::Rng", ()),
    (r"\bstd::(?:j?thread|this_thread|async|launch)\b", "a thread: only os starts threads", THREADED),
    (r"\bstd::(?:\w*mutex|condition_variable)\b|\babsl::Mutex\w*", "a lock: post a value instead", THREADED),
    (r"\b(?:u|nano)?sleep(?:_for|_until)?\s*\(", "sleeping: wait for an event or a timer", ("os",)),
    (r"\b(?:secure_)?getenv\s*\(", "the environment: pass the configuration as a value", ("server", "cli")),
    (r"\bco_(?:await|return|yield)\b", "a coroutine: g++ 12.2 miscompiles common forms of coroutines", ()),
    (r"\benable_shared_from_this\b", "shared ownership: address the object by id and generation", ()),
    (r"\bassert\s*\(", "assert: use CHECK, which is always active", ()),
    (r"\bthread_local\b", "state of a thread: keep state in the node", ("os",)),
    (r"(?:map|set)\s*<\s*(?:const\s+)?[\w:]+\s*\*", "a key that is a pointer: its order changes between runs", ("os",)),
)

# Deliberate bugs: the files that declare and describe them, the modules that may switch them on, and the maximum number
# of places in the product that may contain one bug.
BUG_FILES = ("src/base/planted.h", "src/base/planted.cc")
BUG_SWITCH = "WITAN_PLANTED_BUGS"
BUG_TESTERS = ("sim", "verify")
BUG_PLACES = 3

FUNCTION_LINES = 70
FILE_LINES = {".cc": 1000, ".h": 400}
LINE_COLUMNS = 120

# Directories in which the rules for comments hold (STYLE.md, tidy_comments.py).
COMMENTS_CHECKED = ("src/", "tests/", "tools/", "bench/", "fuzz/", "cmake/")

# Documents of other projects that comments may cite by name: the gRPC specification.
FOREIGN_DOCUMENTS = ("PROTOCOL-HTTP2.md", "compression.md", "health-checking.md")
