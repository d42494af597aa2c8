#!/usr/bin/env bash
# Starts, stops and queries a Witan server that uses a ZooKeeper configuration file. It has the commands, variables and
# output of ZooKeeper's script of the same name, so that existing scripts can use it. It runs the `witan` in its own
# directory (WITAN_BIN names another one).
#
#   zkServer.sh [--config DIR] {start|start-foreground|stop|restart|status|version|print-cmd} [FILE]
#
# FILE is a path, or a name in the configuration directory (--config, ZOOCFGDIR; default: ../conf beside the script,
# otherwise /etc/zookeeper/conf); without it zoo.cfg (ZOOCFG). -D properties are taken from SERVER_JVMFLAGS and
# JVMFLAGS. The pid is stored in dataDir/zookeeper_server.pid (ZOOPIDFILE), the server's output in
# zookeeper-$USER-server-$HOSTNAME.out in ZOO_LOG_DIR (default: dataDir). `status` takes the stores for
# secureClientPort from CLIENT_JVMFLAGS and JVMFLAGS. The files zookeeper-env.sh and java.env of the configuration
# directory run first, and may set these variables.
set -u

here="$(cd -P "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")" && pwd)"
witan="${WITAN_BIN:-$here/witan}"
stop_within_s=30

usage() {
  echo "Usage: $0 [--config <conf-dir>] {start|start-foreground|stop|version|restart|status|print-cmd} [<file>]" >&2
  exit 1
}

fail() {
  echo "$*"
  exit 1
}

# Prints a file as the server reads it: without byte order marks, and with line feeds as line ends.
text_of() {
  tr '\r' '\n' 2>/dev/null < "$1" | LC_ALL=C sed -e $'s/^\xef\xbb\xbf//'
}

# The last value of a key of a configuration file, without blanks around it.
value_of() {
  text_of "$2" | sed -n -e "s/^[[:space:]]*$1[[:space:]]*[=:][[:space:]]*//p" | tail -n 1 | sed -e 's/[[:space:]]*$//'
}

find_config() {
  config="${1:-${ZOOCFG:-zoo.cfg}}"
  case "$config" in
    */*) ;;
    *) config="$config_directory/$config" ;;
  esac
  echo "Using config: $config" >&2
  [ -r "$config" ] || fail "$config cannot be read"
  data_dir="$(value_of dataDir "$config")"
  [ -n "$data_dir" ] || fail "$config does not say where dataDir is"
  pid_file="${ZOOPIDFILE:-$data_dir/zookeeper_server.pid}"
  local user="${USER:-$(id -un 2>/dev/null || true)}" # without a name, id prints the number and fails
  log_file="${ZOO_LOG_DIR:-$data_dir}/zookeeper-$user-server-${HOSTNAME:-$(uname -n)}.out"
}

# Sets `command` to the command line. Of the JVM flags only properties are used.
make_command() {
  command=("$witan" zookeeper "$config")
  local flag
  # shellcheck disable=SC2086  # flags are words
  for flag in ${SERVER_JVMFLAGS:-} ${JVMFLAGS:-}; do
    case "$flag" in
      -Dzookeeper.log.* | -Dzookeeper.root.logger=* | -Dlog4j.* | -Dlogback.* | -Djava.awt.* | -Dfile.encoding=* | \
        -Dcom.sun.*) ;;
      -D*) command+=("$flag") ;;
    esac
  done
}

# Whether the process in the pid file exists and is a Witan server: pids are reused.
is_running() {
  local pid
  pid="$(cat "$pid_file" 2>/dev/null)" || return 1
  [[ "$pid" =~ ^[0-9]+$ ]] && kill -0 "$pid" 2>/dev/null && tr '\0' '\n' < "/proc/$pid/cmdline" 2>/dev/null |
    grep -qx zookeeper
}

start() {
  echo -n "Starting zookeeper ... "
  if is_running; then fail "already running as process $(cat "$pid_file")."; fi
  mkdir -p "$data_dir" "$(dirname "$pid_file")" "$(dirname "$log_file")" || exit 1
  make_command
  nohup "${command[@]}" > "$log_file" 2>&1 < /dev/null &
  local pid=$!
  echo -n "$pid" > "$pid_file" || { kill "$pid"; fail "FAILED TO WRITE PID"; }
  sleep 1
  if ! kill -0 "$pid" 2>/dev/null; then
    rm -f "$pid_file"
    echo "FAILED TO START"
    tail -n 1 "$log_file"
    exit 1
  fi
  echo STARTED
}

stop() {
  echo -n "Stopping zookeeper ... "
  if [ ! -f "$pid_file" ]; then
    echo "no zookeeper to stop (could not find file $pid_file)"
    return 0
  fi
  if is_running; then
    local pid step
    pid="$(cat "$pid_file")"
    kill "$pid"
    for ((step = 0; step < stop_within_s * 10; ++step)); do
      kill -0 "$pid" 2>/dev/null || break
      sleep 0.1
    done
    if kill -0 "$pid" 2>/dev/null; then fail "process $pid is still there after $stop_within_s s"; fi
  fi
  rm -f "$pid_file"
  echo STOPPED
}

# Sets `address`, `port` and `secure` to the client address of this server. A port without TLS comes first.
find_client_port() {
  address="$(value_of clientPortAddress "$config")"
  port="$(value_of clientPort "$config")"
  secure=false
  [ "${port:-0}" != 0 ] || {
    local servers="$config" id line
    [ -z "$(value_of dynamicConfigFile "$config")" ] || servers="$(value_of dynamicConfigFile "$config")"
    id="$(text_of "$data_dir/myid" | tr -d '[:space:]')"
    line="$(value_of "server\\.${id:-[0-9]*}" "$servers")"
    case "$line" in
      *\;?*) port="${line##*;}" ;;
      *)
        secure=true
        address="$(value_of secureClientPortAddress "$config")"
        port="$(value_of secureClientPort "$config")"
        ;;
    esac
    [ -n "$port" ] || fail "Client port not found in $config."
    if [ "${port%:*}" != "$port" ]; then
      address="${port%:*}"
      port="${port##*:}"
    fi
  }
  address="${address#[}"
  address="${address%]}"
  case "$address" in "" | 0.0.0.0 | ::) address=localhost ;; esac
}

status() {
  local address port secure answer flag properties=()
  find_client_port
  echo "Client port found: $port. Client address: $address. Client SSL: $secure."
  # shellcheck disable=SC2086  # flags are words
  for flag in ${CLIENT_JVMFLAGS:-} ${JVMFLAGS:-} "-Dzookeeper.client.secure=$secure"; do
    case "$flag" in -D*) properties+=("$flag") ;; esac
  done
  case "$address" in *:*) address="[$address]" ;; esac
  answer="$("$witan" zookeeper-word srvr "$address:$port" "${properties[@]}" | grep '^Mode: ')"
  [ -n "$answer" ] || fail "Error contacting service. It is probably not running."
  echo "$answer"
}

if [ "${1:-}" = --config ]; then
  [ -n "${2:-}" ] || usage
  ZOOCFGDIR="$2"
  shift 2
fi
[ $# -ge 1 ] && [ $# -le 2 ] || usage

if [ -z "${ZOOCFGDIR:-}" ]; then
  ZOOCFGDIR="$here/../conf"
  [ -d "$ZOOCFGDIR" ] || ZOOCFGDIR=/etc/zookeeper/conf
fi
config_directory="$ZOOCFGDIR"

# The operator's files expect ZOOCFGDIR, and may read unset variables. In a function, their `declare` would be local.
set +u
# shellcheck disable=SC1090
for variable_file in "$config_directory/zookeeper-env.sh" "$config_directory/java.env"; do
  [ -f "$variable_file" ] || continue
  if LC_ALL=C grep -qs -e $'^\xef\xbb\xbf' -e $'\r$' "$variable_file"; then
    # The shell would skip lines with these marks of Windows, and the server would lack their security settings.
    . <(LC_ALL=C sed -e $'s/^\xef\xbb\xbf//' -e $'s/\r$//' "$variable_file")
  else
    . "$variable_file"
  fi
done
set -u

case "$1" in
  start) find_config "${2:-}" && start ;;
  start-foreground)
    find_config "${2:-}"
    make_command
    exec "${command[@]}"
    ;;
  stop) find_config "${2:-}" && stop ;;
  restart) find_config "${2:-}" && stop && start ;;
  status) find_config "${2:-}" && status ;;
  version) exec "$witan" version ;;
  print-cmd)
    find_config "${2:-}"
    make_command
    printf '%q ' "${command[@]}"
    echo
    ;;
  *) usage ;;
esac
