#!/usr/bin/env bash
# Installs the missing packages of some groups of cmake/packages.txt: tools/packages.sh build test
#
# The installation must not start services (Debian's etcd-server would take port 2379) and must not stop running ones.
# While apt runs, a policy-rc.d therefore answers 101, "action forbidden", to every service action. Installed packages
# are not upgraded or removed. A service that is installed with a package is disabled, so that it does not start at next
# boot. PostgreSQL's package creates no database cluster.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

policy=/usr/sbin/policy-rc.d
saved=$policy.before-witan
no_cluster=/etc/postgresql-common/createcluster.d/witan-packages.conf
marker="# temporary, by witan's tools/packages.sh"

# Prints the packages of the groups $@ under their names in this release, each on a line with its probe.
listed() {
  local is_12=0
  grep -qsE '^(12|bookworm)' /etc/debian_version && is_12=1
  awk -v groups=" $* " -v is_12=$is_12 '
    /^\[/ { group = substr($0, 2, length($0) - 2) }
    /^[a-z0-9]/ && index(groups, " " group " ") { last = split($1, names, "|"); print names[is_12 ? 1 : last], $2 }
  ' cmake/packages.txt
}

# Succeeds if the system has the program, header, Python module or path $1.
is_present() {
  case $1 in
    '<'*) printf '#if !__has_include(%s)\n#error\n#endif\n' "$1" | "${CXX:-g++}" -E -x c++ - ;;
    py:*) /usr/bin/python3 -c "import ${1#py:}" ;;
    /*) test -e "$1" ;;
    *) command -v "$1" ;;
  esac > /dev/null 2>&1
}

# Prints the packages among $@ that are not installed.
missing() {
  local installed
  installed=$(dpkg-query -W -f='${db:Status-Status} ${Package}\n' "$@" 2> /dev/null |
    awk '$1 == "installed" { print $2 }' || true)
  comm -23 <(printf '%s\n' "$@" | sort -u) <(printf '%s\n' "$installed" | sort)
}

# Reverts forbid_service_actions, also after an earlier run that was killed.
restore_policy() {
  rm -f "$no_cluster"
  if [ -e "$saved" ] || [ -L "$saved" ]; then
    mv -f "$saved" "$policy"
  elif [ -f "$policy" ] && grep -qF "$marker" "$policy"; then
    rm -f "$policy"
  fi
}

forbid_service_actions() {
  restore_policy
  if [ -e "$policy" ] || [ -L "$policy" ]; then mv "$policy" "$saved"; fi
  printf '#!/bin/sh\n%s\nexit 101\n' "$marker" > "$policy"
  chmod 755 "$policy"
  if [[ " ${wanted[*]} " == *" postgresql "* ]]; then
    mkdir -p "${no_cluster%/*}"
    printf '%s\ncreate_main_cluster = false\n' "$marker" > "$no_cluster"
  fi
}

# Installs the packages $@. Waits if another apt is running, because a new machine upgrades itself. Shows progress in
# one changing line on a terminal. The output of apt goes to $log, and is printed only on failure.
install() {
  {
    DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 apt-get install --yes --quiet --no-install-recommends \
      --no-upgrade --no-remove -o Dpkg::Use-Pty=0 \
      -o DPkg::Lock::Timeout=300 -o APT::Status-Fd=3 "$@" 3>&1 > "$log" 2>&1 < /dev/null
  } | show_progress
}

# Reads apt's status lines: "kind:package:percent:description".
show_progress() {
  local kind percent what
  while IFS=: read -r kind _ percent what; do
    if [ -t 1 ] && [[ $kind == ??status ]]; then printf '\r\033[Kdev: %3.0f%% %s' "$percent" "${what:0:60}"; fi
  done
  if [ -t 1 ]; then printf '\r\033[K'; fi
}

# The command goes on, because another system may have a file in another place.
if ! command -v dpkg-query > /dev/null || ! command -v apt-get > /dev/null; then
  listed "$@" | while read -r package probe; do
    is_present "$probe" || echo "dev: $probe is missing, and there is no apt; install the equivalent of $package" >&2
  done
  exit 0
fi
mapfile -t packages < <(listed "$@" | cut -d " " -f 1)
mapfile -t wanted < <(missing "${packages[@]}")
[ ${#wanted[@]} -eq 0 ] && exit 0

if [ "$(id -u)" -ne 0 ]; then
  printf 'dev: packages are missing, and only root can install them. Run\n\n  sudo ./dev packages\n\n' >&2
  printf '(this starts no services), or\n\n  apt-get install --no-install-recommends %s\n\n' "${wanted[*]}" >&2
  exit 1
fi

echo "dev: installing ${#wanted[@]} Debian packages: ${wanted[*]}"
log=$(mktemp)
exec 9> /run/lock/witan-packages.lock
flock 9
trap 'restore_policy; rm -f "$log"' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP
forbid_service_actions

# The package lists are outdated if they lack a package, or name a version that the mirror no longer has. Then update
# them.
if ! apt-cache show --no-all-versions "${wanted[@]}" > /dev/null 2>&1 || ! install "${wanted[@]}"; then
  echo "dev: updating Debian's package lists"
  apt-get update --quiet > "$log" 2>&1 || { cat "$log" >&2; exit 1; }
  if ! install "${wanted[@]}"; then
    cat "$log" >&2
    echo "dev: apt-get could not install the packages; its output is above" >&2
    exit 1
  fi
fi
for pair in etcd-server=etcd.service haproxy=haproxy.service prometheus=prometheus.service \
  patroni=patroni.service postgresql=postgresql.service; do
  package=${pair%=*} service=${pair#*=}
  [[ " ${wanted[*]} " == *" $package "* ]] || continue
  # An earlier PostgreSQL of another version shares the service.
  [[ $package == postgresql && -n $(pg_lsclusters --no-header) ]] && continue
  # Without systemctl, use Debian's helper. It runs only for maintainer scripts, so the variable must be set.
  systemctl disable --no-reload --quiet "$service" 2> /dev/null ||
    DPKG_MAINTSCRIPT_PACKAGE=$package deb-systemd-helper disable "$service" || true
done
