# The agent's configuration. All *.hcl and *.json files in this directory are read in alphabetical order.
# Check them with `discoveryd validate /etc/discoveryd`, and apply them with `systemctl reload discoveryd`.

# A single server that is reachable from this host only. Its first start founds a cluster: before it
# can join another one, stop it and rename the directory raft in data_dir.
server           = true
bootstrap_expect = 1
bind_addr        = "127.0.0.1"
data_dir         = "/var/lib/discoveryd"
