# Runs discoveryd under Consul's Helm chart 1.2.x, the series for Consul 1.16. See docs/operators/containers.md.
global:
  name: consul
  # Servers and client agents. The controllers and consul-dataplane keep HashiCorp's images.
  image: discoveryd:local

server:
  replicas: 3
  # The chart's default limit is a tenth of a CPU. A throttled leader misses heartbeats.
  resources:
    limits:
      cpu: "1"
  # Pods get their DNS records a moment after they start. The default interval is 30s.
  extraConfig: |
    {"retry_interval": "5s"}

# Client agents run only with client.enabled.
client:
  extraConfig: |
    {"retry_interval": "5s"}

ui:
  # discoveryd has no metrics proxy.
  metrics:
    enabled: false

# The chart's default is true, which adds admission webhooks for the whole cluster. Enable it for the service mesh.
connectInject:
  enabled: false
