# Makes the servers find each other through the Kubernetes API instead of DNS:
#   kubectl -n discovery patch statefulset discoveryd-server --patch-file join-by-labels.yaml
spec:
  template:
    spec:
      containers:
        - name: discoveryd
          env:
            - name: JOIN
              value: provider=k8s namespace=discovery label_selector="app=discoveryd-server"
          # The provider skips pods that are not ready, so readiness cannot wait for a vote.
          # The delay gives a server time to rejoin before the disruption budget counts it.
          readinessProbe:
            httpGet: {path: /v1/status/leader, port: http}
            initialDelaySeconds: 20
