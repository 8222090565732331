#!/bin/bash
# Runs three nodes behind a router that drops 20% of the packets and partitions node 2. Run it in new namespaces.
#
# Usage: three_hosts.sh STORMGLASS, in a directory with scenario.ron and peers.ron. The router's packet capture is
# written to capture.txt.
set -euo pipefail
stormglass=$1
faketime=$(echo /usr/lib/*/faketime/libfaketime.so.1)
[ -f "$faketime" ]

wait_for() { timeout 60 sh -c 'until grep -qs "$0" "$1"; do sleep 0.02; done' "$@"; }

mount -t tmpfs none /run
echo 1 > /proc/sys/net/ipv4/ip_forward
for i in 0 1 2; do
  ip netns add "host$i"
  ip link add "port$i" type veth peer name eth0 netns "host$i"
  ip address add "10.99.$i.1/24" dev "port$i"
  ip link set "port$i" up
  ip -n "host$i" address add "10.99.$i.2/24" dev eth0
  ip -n "host$i" link set eth0 up
  ip -n "host$i" route add default via "10.99.$i.1"
done
nft -f - <<'RULES'
table ip router {
  chain loss { type filter hook forward priority 0; numgen random mod 100 < 20 drop; }
  chain partition { type filter hook forward priority 1; }
}
RULES
tcpdump -i any -Z root --immediate-mode -s 1500 -l -n -q -tt -A udp > capture.txt 2> capture.log &
capture=$!
wait_for listening capture.log

# Each host has a different wall clock and a different monotonic clock.
nodes=()
for i in 2 0 1; do
  ip netns exec "host$i" unshare --time --monotonic "$((i * 1000))" \
    env LD_PRELOAD="$faketime" FAKETIME="+${i}h" FAKETIME_DONT_FAKE_MONOTONIC=1 \
    "$stormglass" udp node scenario.ron --peers peers.ron --id "$i" --fresh -o out > "node$i.log" 2>&1 &
  nodes+=($!)
  sleep 1.5
done

wait_for '"before"' node2.log
nft add rule ip router partition ip daddr 10.99.2.2 drop
nft add rule ip router partition ip saddr 10.99.2.2 drop
wait_for '"during"' node1.log
sleep 2
nft flush chain ip router partition
wait_for '"during"' node2.log

kill "${nodes[@]}"
wait "${nodes[@]}" || true
sleep 0.5
kill "$capture"
wait "$capture"
