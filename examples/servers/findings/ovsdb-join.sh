#!/usr/bin/env bash
# Shows, without Stormglass, that an ovsdb-server that is killed while it joins a cluster cannot restart.
# Each trial kills the joining server at one of its calls of fsync. Needs strace, and uses only loopback.
# Exits with 1 if some restart fails.
schema=$(realpath "$(dirname "$0")/ovsdb.ovsschema")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Usage: serve NAME WRAPPER...
serve() { exec "${@:2}" ovsdb-server --unixctl="$PWD/$1.ctl" -vsyslog:off "$1.db" 2>>"$1.log"; }

status=0
for call in 1 2 3 4; do
  mkdir "$work/$call" && cd "$work/$call" || exit 2
  ovsdb-tool create-cluster a.db "$schema" tcp:127.0.0.1:16644 || exit 2
  ovsdb-tool join-cluster b.db kv tcp:127.0.0.1:16645 tcp:127.0.0.1:16644
  serve a timeout 10 &
  leader=$!
  sleep 1
  { (serve b timeout 3 strace -f -o /dev/null -e trace=fsync -e inject=fsync:signal=KILL:when=$call); } 2>/dev/null
  (serve b timeout 2)
  if [ $? = 124 ]; then
    echo "killed at fsync $call: the server restarts"
  else
    echo "killed at fsync $call: $(grep -o 'ovsdb error.*' b.log | tail -1)"
    status=1
  fi
  kill $leader
  wait $leader 2>/dev/null
done
exit $status
