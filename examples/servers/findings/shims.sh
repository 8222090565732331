# Stand-ins for two commands that Galera's state transfer needs, and that do not work on a simulated machine.
ps() { kill -0 "$2"; }
ss() { pid=$(cat /data/db/rsync_sst.pid 2>/dev/null) && echo "LISTEN 0 5 0.0.0.0:4444 0.0.0.0:* users:((\"rsync\",pid=$pid,fd=4))"; }
