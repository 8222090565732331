#!/usr/bin/env bash
# Shows, without Stormglass, that a power loss can empty the nodes.conf of a Valkey or Redis cluster.
# Node 1 keeps its files in a disk image. A copy of the image lacks the page cache, as a disk does after a power loss.
# Usage, as root: unshare --mount ./nodes-conf.sh xfs|ext4 [valkey|redis]
# Exits with 1 if the file is empty in the copy.
file_system=$1 name=${2:-valkey}
work=$(mktemp -d)
trap 'umount "$work/1" "$work/after"; rm -rf "$work"' EXIT
cd "$work" || exit 2

cli() { timeout 10 "$name-cli" "$@"; }
# Usage: serve NODE DIRECTORY
serve() {
  timeout 90 "$name-server" --bind 127.0.0.1 --port "1700$1" --dir "$2" --logfile "$work/$1.log" \
    --cluster-enabled yes --cluster-node-timeout 1000 --appendonly yes --appendfsync always &
}
stop() {
  kill -9 "$(cli -p "1700$1" info server | sed -n 's/^process_id:\([0-9]*\).*/\1/p')"
  sleep 0.2
}
state() {
  echo "$1: node 1 is $(cli -p 17001 cluster myid | cut -c 1-8), $(cli -p 17002 cluster info | grep cluster_state | tr -d '\r')"
}

mkdir 1 2 3 after
truncate -s 320M disk
"mkfs.$file_system" -q disk && mount -o loop disk 1 || exit 2
for node in 1 2 3; do serve $node $node; done
sleep 1
cli --cluster create 127.0.0.1:1700{1,2,3} --cluster-yes >/dev/null
sleep 3
sync -f 1

# Node 1 saves nodes.conf when its peer fails, and when that peer returns.
stop 3
sleep 3
serve 3 3
sleep 5
# The sync of the append-only file also commits the rename.
echo "write to node 1: $(cli -p 17001 set b 1)"
state "before the power loss"

stop 1
cp --sparse=always disk copy
options=loop
[ "$file_system" = xfs ] && options=loop,nouuid
mount -o $options copy after || exit 2
size=$(wc -c <after/nodes.conf)
echo "nodes.conf has $(wc -c <1/nodes.conf) bytes in the page cache, and $size on the disk"
serve 1 after
sleep 10
state "10 s after the restart"
echo "read through node 2: $(cli -c -p 17002 get b 2>&1)"
for node in 1 2 3; do stop $node; done
wait
[ "$size" != 0 ]
