# Starts one Galera node, or creates its database.
storage="--no-defaults --datadir=/data/db --innodb-use-native-aio=0 --innodb-log-file-size=8M --innodb-buffer-pool-size=16M"
if [ "$1" = setup ]; then
  mariadb-install-db $storage --skip-name-resolve &&
    echo 'create table test.t (k int primary key, v text);' | mariadbd $storage --bootstrap
  exit
fi
export BASH_ENV=/scenario/shims.sh
if [ "$INDEX" = 0 ]; then first=--wsrep-new-cluster; else sleep "$INDEX"; fi
exec mariadbd $storage --skip-grant-tables --socket=/data/socket --binlog-format=row --innodb-autoinc-lock-mode=2 \
  --wsrep-on --wsrep-provider=/usr/lib/galera/libgalera_smm.so --wsrep-provider-options=gcache.size=8M \
  --wsrep-node-address="$ADDRESS" --wsrep-cluster-address="gcomm://$(echo "$SERVERS" | tr ' ' ,)" $first
