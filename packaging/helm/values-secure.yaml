# Adds gossip encryption, TLS and ACLs to values.yaml.
global:
  gossipEncryption:
    autoGenerate: true
  tls:
    enabled: true
  acls:
    manageSystemACLs: true
