# The configuration of this node. conuredb.yaml(5) describes all keys. To apply a change: systemctl restart conuredb
data_dir: /var/lib/conuredb

# Clients other than root on this machine need an access token: conure-repl --data-dir /var/lib/conuredb token create NAME --all
#http_addr: :8081

# Programs written for etcd use this port.
#etcd_addr: :2379

# conure-launch init writes this file for a cluster with TLS and a token.
# By hand, set these on every machine before its first start. All nodes have the same key and the same seeds.
#node_id: node1
#raft_addr: 10.0.0.1:7001
#cluster_key_file: /etc/conuredb/cluster.key
#seeds: [http://10.0.0.1:8081, http://10.0.0.2:8081, http://10.0.0.3:8081]
