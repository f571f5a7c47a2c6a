# For joining. It includes servers that are not ready, because none is ready before they have elected a leader.
apiVersion: v1
kind: Service
metadata: {name: discoveryd-server, namespace: discovery}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: discoveryd-server}
  ports:
    - {name: rpc, port: 8300}
    - {name: serf-tcp, port: 8301}
    - {name: serf-udp, port: 8301, protocol: UDP}
---
# For callers without an agent of their own.
apiVersion: v1
kind: Service
metadata: {name: discoveryd, namespace: discovery}
spec:
  selector: {app: discoveryd-server}
  ports:
    - {name: http, port: 8500}
    - {name: grpc, port: 8502}
    - {name: dns-tcp, port: 53, targetPort: dns-tcp}
    - {name: dns-udp, port: 53, targetPort: dns-udp, protocol: UDP}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: discoveryd-server, namespace: discovery}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: discoveryd-server}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: discoveryd-server, namespace: discovery}
spec:
  serviceName: discoveryd-server
  replicas: 3
  podManagementPolicy: Parallel
  # Lets client agents reconnect before an update stops the next server.
  minReadySeconds: 30
  selector:
    matchLabels: {app: discoveryd-server}
  template:
    metadata:
      labels: {app: discoveryd-server}
    spec:
      serviceAccountName: discoveryd-server
      securityContext:
        runAsNonRoot: true
        runAsUser: 100
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: discoveryd-server}
      containers:
        - name: discoveryd
          image: discoveryd:local
          args:
            - agent
            - -server
            - -bootstrap-expect=3
            - -bind=$(POD_IP)
            - -client=0.0.0.0
            - -grpc-port=8502
            - -ui
            - -retry-join=$(JOIN)
            - -retry-interval=5s
          env:
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - name: JOIN
              value: discoveryd-server.discovery.svc
          ports:
            - {name: rpc, containerPort: 8300}
            - {name: serf-tcp, containerPort: 8301}
            - {name: serf-udp, containerPort: 8301, protocol: UDP}
            - {name: http, containerPort: 8500}
            - {name: grpc, containerPort: 8502}
            - {name: dns-tcp, containerPort: 8600}
            - {name: dns-udp, containerPort: 8600, protocol: UDP}
          # This route needs no token, and returns 200 also without a leader: a restart would not restore a quorum.
          startupProbe:
            httpGet: {path: /v1/status/leader, port: http}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /v1/status/leader, port: http}
            timeoutSeconds: 5
            failureThreshold: 6
          # This route needs no token either. It returns 200 once the server has caught up and votes.
          readinessProbe:
            httpGet: {path: /v1/status/ready, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /consul/data}
            - {name: config, mountPath: /consul/config, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        # Further configuration, such as ACLs, TLS and the gossip key.
        - name: config
          secret: {secretName: discoveryd-server-config, optional: true}
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
