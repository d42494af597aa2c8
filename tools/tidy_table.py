"""Data for ./dev tidy: the dependency table of ARCHITECTURE.md, and code that only some modules may use."""

from dataclasses import dataclass

ANYTHING = "*"


@dataclass(frozen=True)
class Module:
    modules: tuple = ()  # modules that it may include, besides itself
    headers: tuple = ()  # single headers of other modules that it may include
    libraries: tuple = ()  # in addition to COMMON_LIBRARIES


# The folders of src/, and the other groups that the product code in each may include.
GROUPS = {
    "foundation": (),
    "core": ("foundation",),
    "services": ("foundation", "core"),
    "api": ("foundation", "core", "services"),
    "client": ("foundation", "services"),
    "simulation": ("foundation", "core", "services", "api", "client"),
    "program": ("foundation", "core", "services", "api", "client"),
    "recipes": ("foundation", "core", "services", "client", "simulation", "program"),
}

BASE, ENV, WIRE, OS = "foundation/base", "foundation/env", "foundation/wire", "foundation/os"
AUTH, SERVING, REGISTRY, MESH = "core/auth", "core/serving", "services/registry", "services/mesh"
HTTP, WATCHES, UNDO = "foundation/http", "services/watches", "services/undo"
CONNECTION, LIBRARY, SIM, VERIFY = "client/connection", "client/library", "simulation/sim", "simulation/verify"
CLI, SETTINGS, SERVER, MAIN = "program/cli", "program/settings", "program/server", "program/main"

# The subfolders of a recipe that are parts of other modules, and follow the rules of those modules.
RECIPE_PARTS = {"library": LIBRARY, "commands": CLI, "sim": SIM, "verify": VERIFY}


def headers(module, *names):
    return tuple(f"{module}/{name}.h" for name in names)


BELOW_API = (BASE, ENV, WIRE, AUTH)
API_USES = (*BELOW_API, "foundation/proto", SERVING)
# The client interface of node: client.h, and the headers of the types in it.
NODE_CLIENT = headers("core/node", "client", "state_client", "caller", "requester", "outcome", "change_listener",
                      "member_change", "member_progress", "member_status")
API_SEES = (
    *NODE_CLIENT,
    *headers("core/store", "command", "types", "acl", "feature_level", "lease_holder", "range_index"),
)
STATE_SEES = tuple(name for name in API_SEES if name != "core/node/client.h")
CATALOG = (REGISTRY, "services/discovery")
CONSUL_SERVICES = (*CATALOG, MESH, "services/checks", "services/dns")
HTTP_ON_LOOP = headers(HTTP, "exchange", "browser_guard")  # the other headers of http block
SERVER_REPORT = "core/node/founding/server_report.h"
INVENTORY = "services/inventory"
RECIPE_KEYS = headers(INVENTORY, "recipe_keys")
RAFT_TYPES = headers("core/raft", "types", "message")
RECIPE_USES = (BASE, ENV, WIRE, CONNECTION)
RECIPES = ("recipes/messaging", "recipes/tasks", "recipes/configuration")

MODULES = {
    "witan": Module(),
    BASE: Module((), ("witan/result.h",), ("isal", "openssl", "utfcpp")),
    ENV: Module((BASE,)),
    "foundation/env/testing": Module((BASE, ENV)),
    WIRE: Module((BASE,), libraries=("protobuf", "nghttp2", "beast", "json", "url", "ldns", "zlib")),
    "foundation/proto": Module(),
    OS: Module((BASE, ENV), libraries=("asio", "openssl", "spdlog", "prometheus", "posix")),
    HTTP: Module((BASE, ENV, WIRE, OS)),
    "core/raft": Module((BASE,)),
    AUTH: Module((BASE,), libraries=("openssl", "crypt")),
    "core/store": Module((BASE, AUTH), libraries=("protobuf", "zstd")),
    "core/wal": Module((BASE, ENV), RAFT_TYPES, ("zstd",)),
    "core/peer": Module((BASE, ENV, WIRE), RAFT_TYPES, ("protobuf",)),
    "core/node": Module((BASE, ENV, WIRE, AUTH, "core/raft", "core/store", "core/wal", "core/peer")),
    SERVING: Module(BELOW_API, API_SEES),
    "services/status": Module((BASE, ENV, WIRE), headers("core/node", "member_progress")),
    INVENTORY: Module((BASE, WIRE), ("core/store/quota_limits.h",)),
    REGISTRY: Module((BASE, ENV, WIRE)),
    MESH: Module((BASE, AUTH, WIRE), libraries=("openssl",)),
    "services/proxy": Module((BASE, ENV, WIRE, MESH), HTTP_ON_LOOP),
    "services/discovery": Module(
        (*BELOW_API, REGISTRY), (*STATE_SEES, *headers(SERVING, "answer_memory", "member_keys")), ("re2",)
    ),
    "services/checks": Module((*BELOW_API, *CATALOG), (*STATE_SEES, *HTTP_ON_LOOP)),
    "services/dns": Module(
        (*BELOW_API, *CATALOG), headers(SERVING, "connection_table", "front_end", "request_metrics")
    ),
    UNDO: Module(
        (BASE, WIRE, AUTH),
        (*API_SEES, *headers("core/store", "past", "path"),
         *headers(SERVING, "member_keys"), "services/discovery/rows.h", *RECIPE_KEYS),
    ),
    WATCHES: Module((BASE, ENV, WIRE, OS, HTTP), ("services/discovery/filter.h",)),
    "api/etcd": Module(
        (*API_USES, UNDO, REGISTRY, "services/status"),
        (*API_SEES, *headers("core/store", "path")),
        ("protobuf", "json"),
    ),
    "api/zookeeper": Module(
        API_USES, (*API_SEES, *headers("core/store", "znode_events", "path")), ("json", "gssapi", "re2")
    ),
    "api/consul": Module(
        (*API_USES, *CONSUL_SERVICES), (*API_SEES, *HTTP_ON_LOOP, "core/store/accounting.h", SERVER_REPORT), ("re2",)
    ),
    "api/agent": Module((*BELOW_API, *CONSUL_SERVICES, SERVING, "api/consul"), (*STATE_SEES, "core/store/store.h")),
    "api/console": Module(
        (*BELOW_API, *CATALOG, SERVING, "services/status", MESH, UNDO, INVENTORY), (*API_SEES, *HTTP_ON_LOOP)
    ),
    CONNECTION: Module((BASE, ENV, WIRE, REGISTRY), RECIPE_KEYS),
    **dict.fromkeys((*RECIPES, "recipes/mirror"), Module(RECIPE_USES, RECIPE_KEYS)),
    "recipes/placement": Module((*RECIPE_USES, "recipes/messaging"), RECIPE_KEYS),
    LIBRARY: Module(
        ("witan", BASE, ENV, OS, REGISTRY, CONNECTION, *RECIPES, "recipes/placement"), headers(WIRE, "json"), ("posix",)
    ),
    VERIFY: Module((BASE,)),
    SIM: Module((ANYTHING,), libraries=("protobuf",)),
    "program/migrate/zookeeper": Module(
        (BASE, ENV, WIRE), headers("core/store", "acl", "builder", "past", "path", "store"), ("zlib", "snappy")
    ),
    "program/migrate/etcd": Module(
        (BASE, ENV, AUTH, "foundation/proto"),
        (*headers("core/store", "history_builder", "path", "store"), "api/etcd/snapshot_container.h"), ("protobuf",)
    ),
    "program/archive": Module(
        (BASE, ENV, WIRE, AUTH, "foundation/proto"),
        headers("core/store", "snapshot", "stamp_lead", "store"),
        ("protobuf", "zstd"),
    ),
    "program/buckets": Module((BASE, ENV, WIRE, OS), libraries=("curl", "pugixml", "posix")),
    CLI: Module((ANYTHING,), libraries=("protobuf", "posix")),
    SETTINGS: Module((ANYTHING,), libraries=("toml++", "re2", "yaml")),
    SERVER: Module((ANYTHING,)),
    MAIN: Module((ANYTHING,), libraries=("cli11",)),
}
# The folders of node's three loops, and the folder of the messages between them. A file in one of these may include,
# of node, only its own folder and NODE_SHARED.
NODE_FOLDERS = ("core/node/api/", "core/node/state/", "core/node/consensus/", "core/node/ports/")
NODE_SHARED = ("core/node/ports/", *NODE_CLIENT, SERVER_REPORT,
               *headers("core/node", "calls", "membership", "observer"))
# Exceptions from ANYTHING
NEVER = {
    SIM: (OS, LIBRARY, CLI, SETTINGS, SERVER, MAIN),
    CLI: (SIM, SERVER, MAIN),
    SETTINGS: (SIM, CLI, SERVER, MAIN),
    SERVER: (SIM, CLI, MAIN),
    MAIN: (SIM,),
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
    "curl/": "curl",
    "pugixml": "pugixml",
    "gssapi/": "gssapi",
    "ldns/": "ldns",
    "re2/": "re2",
    "openssl/": "openssl",
    "spdlog/": "spdlog",
    "prometheus/": "prometheus",
    "CLI/": "cli11",
    "toml++/": "toml++",
    "yaml.h": "yaml",
    "utf8cpp/": "utfcpp",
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
    "link.h": "posix",
    "dirent.h": "posix",
    "sched.h": "posix",
    "spawn.h": "posix",
    "pwd.h": "posix",
    "fcntl.h": "posix",
    "ifaddrs.h": "posix",
    "netdb.h": "posix",
    "resolv.h": "posix",
    "poll.h": "posix",
    "signal.h": "posix",
    "pthread.h": "posix",
    "termios.h": "posix",
    "malloc.h": "posix",
    "strings.h": "posix",
}
COMMON_LIBRARIES = ("fmt", "absl")

# Libraries that are slow to compile or define macros: included only in .cc files.
HEAVY = ("asio", "beast", "json", "url", "protobuf", "nghttp2", "openssl", "spdlog", "utfcpp")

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
# of cli call these functions while they wait for signals. Each watch blocks a thread while its handler runs.
# The threads of an archiver share one bucket.
THREADED = (OS, LIBRARY, CLI, WATCHES, "program/buckets")

# Standard headers with access to the system, and the modules that may include them.
SYSTEM_HEADERS = {
    **dict.fromkeys(("thread", "mutex", "shared_mutex", "condition_variable", "future"), THREADED),
    **dict.fromkeys(("semaphore", "latch", "barrier", "stop_token"), (*THREADED, HTTP, "witan")),
    **dict.fromkeys(("fstream", "filesystem", "iostream", "csignal"), (OS, SERVER, MAIN, CLI)),
    "ctime": (*THREADED, SERVER, MAIN),
    **dict.fromkeys(("random", "coroutine"), ()),
}

# (pattern, reason, modules that may use it)
FORBIDDEN_PATTERNS = (
    (r"\b\w*_clock::now\b", "a clock: pass the time as an argument", (OS,)),
    (r"\brandom_device\b|(?<![\w.>])s?rand(?:om)?\s*\(|\bmt19937\w*", "randomness: use base::Rng", (OS,)),
    (r"\bstd::shuffle\b|\bstd::\w+_distribution\b", "its result differs between compilers: use base::Rng", ()),
    (r"\bstd::(?:j?thread|this_thread|async|launch)\b", "a thread: only os starts threads", THREADED),
    (r"\bstd::(?:\w*mutex|condition_variable)\b|\babsl::Mutex\w*", "a lock: post a value instead", THREADED),
    (r"\b(?:u|nano)?sleep(?:_for|_until)?\s*\(", "sleeping: wait for an event or a timer", (OS,)),
    (r"\b(?:secure_)?getenv\s*\(", "the environment: pass the configuration as a value", (SERVER, MAIN, CLI)),
    (r"\bco_(?:await|return|yield)\b", "a coroutine: write a state machine, whose states tests can reach", ()),
    (r"\benable_shared_from_this\b", "shared ownership: address the object by id and generation", ()),
    (r"\bassert\s*\(", "assert: use CHECK, which is always active", ()),
    (r"\bthread_local\b", "state of a thread: keep state in the node", (OS,)),
    (r"(?:map|set)\s*<\s*(?:const\s+)?[\w:]+\s*\*", "a key that is a pointer: its order changes between runs", (OS,)),
)

# Deliberate bugs: the files that declare and describe them, the modules that may switch them on, and the maximum number
# of places in the product that may contain one bug.
BUG_FILES = ("src/foundation/base/planted.h", "src/foundation/base/planted.cc")
BUG_SWITCH = "WITAN_PLANTED_BUGS"
BUG_TESTERS = (SIM, VERIFY)
BUG_PLACES = 3

FUNCTION_LINES = 70
FILE_LINES = {".cc": 1000, ".h": 400}
LINE_COLUMNS = 120

# Directories in which the rules for comments hold (STYLE.md, tidy_comments.py).
COMMENTS_CHECKED = ("src/", "tests/", "tools/", "bench/", "fuzz/", "cmake/")

# Documents of other projects that comments may cite by name: the gRPC specification.
FOREIGN_DOCUMENTS = ("PROTOCOL-HTTP2.md", "compression.md", "health-checking.md")
