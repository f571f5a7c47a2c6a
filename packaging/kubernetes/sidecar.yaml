# An application with a client agent as its sidecar. Needs Kubernetes 1.29 or later.
apiVersion: v1
kind: ServiceAccount
metadata: {name: web, namespace: discovery}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: web-service, namespace: discovery}
data:
  web.hcl: |
    service {
      name = "web"
      port = 8080
      check {
        http     = "http://127.0.0.1:8080/"
        interval = "5s"
      }
    }
---
apiVersion: v1
kind: Pod
metadata:
  name: web
  namespace: discovery
  labels: {app: web}
spec:
  serviceAccountName: web
  securityContext:
    runAsNonRoot: true
    runAsUser: 100
    runAsGroup: 1000
    seccompProfile: {type: RuntimeDefault}
  initContainers:
    # With this restart policy the agent starts before the application and stops after it.
    - name: discoveryd
      restartPolicy: Always
      image: discoveryd:local
      args:
        - agent
        - -bind=$(POD_IP)
        - -retry-join=discoveryd-server.discovery.svc
        - -retry-interval=5s
        # A pod that was killed does not come back, so the cluster can forget it early.
        - -hcl=advertise_reconnect_timeout = "15m"
      env:
        - name: POD_IP
          valueFrom:
            fieldRef: {fieldPath: status.podIP}
      # The API is on loopback, where an httpGet probe cannot reach it.
      startupProbe:
        exec:
          command: [sh, -c, "curl -fsS http://127.0.0.1:8500/v1/status/leader | grep -q :"]
        periodSeconds: 2
        timeoutSeconds: 2
        failureThreshold: 150
      resources:
        requests: {cpu: 10m, memory: 32Mi}
        limits: {memory: 128Mi}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      volumeMounts:
        - {name: data, mountPath: /consul/data}
        - {name: config, mountPath: /consul/config, readOnly: true}
  containers:
    # Replace this with your application. It finds the agent at 127.0.0.1:8500.
    - name: web
      image: discoveryd:local
      args: [sh, -c, "mkdir -p /tmp/www && echo hello >/tmp/www/index.html && exec busybox httpd -f -p 8080 -h /tmp/www"]
      ports:
        - {name: http, containerPort: 8080}
      readinessProbe:
        httpGet: {path: /, port: http}
      securityContext:
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
  volumes:
    - name: data
      emptyDir: {}
    - name: config
      projected:
        sources:
          - configMap: {name: web-service}
          # Further configuration, such as tokens, TLS and the gossip key.
          - secret: {name: web-agent-config, optional: true}
