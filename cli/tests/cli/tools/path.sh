#!/usr/bin/env bash
# Connects two network namespaces by a faulty path and runs one node of a scenario in each.
#
# Usage: path.sh veth|tun LOSS DUP STORMGLASS DIR MESSAGES ARGUMENT...    (LOSS and DUP are percentages)
#
# veth: a veth pair. nftables drops incoming packets and duplicates outgoing packets.
# tun:  a user-space router that drops, duplicates and delays packets. See tunrouter.py.
#
# `{i}` in an ARGUMENT expands to the node ID.
# Run the script in new namespaces (unshare -nmpf --mount-proc), so that it needs no cleanup. It stops the nodes once both
# have delivered MESSAGES messages. If it cannot set up the path, it prints the reason and fails.
set -uo pipefail
kind=$1 loss=$2 dup=$3 stormglass=$4 dir=$5 messages=$6
shift 6

fail() { echo "$*"; exit 1; }

mount -t tmpfs tmpfs /run && mkdir /run/netns || fail "no mount namespace"
for i in 0 1; do
  ip netns add "h$i" 2>"$dir/ip" || fail "ip netns add: $(cat "$dir/ip")"
  ip -n "h$i" link set lo up
done

case $kind in
veth)
  ip link add e0 netns h0 type veth peer name e0 netns h1 2>"$dir/ip" || fail "veth: $(cat "$dir/ip")"
  for i in 0 1; do
    ip -n "h$i" addr add "10.98.0.$((i + 1))/24" dev e0 && ip -n "h$i" link set e0 up || fail "veth: no address"
    ip netns exec "h$i" nft -f - 2>"$dir/nft" <<RULES || fail "nft: $(head -1 "$dir/nft")"
table inet lossy {
  chain in { type filter hook input priority 0; udp dport 9000 numgen random mod 100 < $loss counter drop; }
}
table netdev doubling {
  chain out { type filter hook egress device "e0" priority 0; udp dport 9000 numgen random mod 100 < $dup counter dup to "e0"; }
}
RULES
  done
  ;;
tun)
  [ -r /dev/net/tun ] && [ -w /dev/net/tun ] || fail "no access to /dev/net/tun"
  here=$(dirname "$0")
  fraction() { printf '%d.%02d' $(($1 / 100)) $(($1 % 100)); }
  python3 "$here/tunrouter.py" h0 10.98.0.1 h1 10.98.0.2 1 "$(fraction "$loss")" "$(fraction "$dup")" 0.002 0.002 \
    >"$dir/router" 2>&1 &
  router=$!
  for _ in $(seq 100); do grep -qs ready "$dir/router" && break; sleep 0.05; done
  grep -qs ready "$dir/router" || fail "tun: $(tail -1 "$dir/router")"
  ;;
esac

nodes=()
for i in 0 1; do
  ip netns exec "h$i" "$stormglass" udp node "${@//\{i\}/$i}" --id "$i" --quiet --fresh --drain 10s -o "$dir/n$i" >"$dir/said-$i" 2>&1 &
  nodes+=($!)
done

# Each node appends a line of metrics every second. Wait until both have delivered all messages or the scenario ends.
delivered() { tail -qn 1 "$dir/n$1/n$1.metrics.jsonl" 2>/dev/null | grep -q "\"indications\":$messages,"; }
while kill -0 "${nodes[@]}" 2>/dev/null && ! { delivered 0 && delivered 1; }; do sleep 0.2; done
# Allow time for duplicates to arrive.
sleep 1
kill "${nodes[@]}" 2>/dev/null
status=0
for node in "${nodes[@]}"; do
  wait "$node"
  code=$?
  # Exit code 143 means that the node was stopped by SIGTERM.
  [ $code = 143 ] || [ $code = 0 ] || status=1
done
case $kind in
veth) for i in 0 1; do ip netns exec "h$i" nft list ruleset | grep counter | sed "s/^[ \t]*/h$i /" >>"$dir/path"; done ;;
tun) kill "$router"; wait "$router"; tail -1 "$dir/router" >"$dir/path" ;;
esac
exit $status
