# Three servers, a client agent and a web service. There are no ACLs, so ports are published on loopback only.
# Build discoveryd:local first; see docs/operators/containers.md.
name: discovery

x-container: &container
  image: ${DISCOVERYD_IMAGE:-discoveryd:local}
  restart: unless-stopped
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-agent: &agent
  <<: *container
  stop_grace_period: 30s
  healthcheck:
    test: [CMD-SHELL, "curl -fsS http://127.0.0.1:8500/v1/status/leader | grep -q :"]
    interval: 5s
    timeout: 3s
    start_period: 60s

x-server: &server
  <<: *agent
  command: >-
    agent -server -bootstrap-expect=3
    -retry-join=server-1 -retry-join=server-2 -retry-join=server-3 -retry-interval=5s
  environment:
    CONSUL_BIND_INTERFACE: eth0

services:
  # The host name is the node name, which must stay with its volume.
  server-1:
    <<: *server
    hostname: server-1
    volumes: ["server-1:/consul/data"]
  server-2:
    <<: *server
    hostname: server-2
    volumes: ["server-2:/consul/data"]
  server-3:
    <<: *server
    hostname: server-3
    volumes: ["server-3:/consul/data"]

  client:
    <<: *agent
    hostname: client
    command: >-
      agent -client=0.0.0.0 -ui
      -retry-join=server-1 -retry-join=server-2 -retry-join=server-3 -retry-interval=5s
    environment:
      CONSUL_BIND_INTERFACE: eth0
      CONSUL_LOCAL_CONFIG: >-
        {"service": {"name": "web", "port": 8080, "check": {"http": "http://127.0.0.1:8080/", "interval": "5s"}}}
    volumes: ["client:/consul/data"]
    ports:
      - 127.0.0.1:8500:8500
      - 127.0.0.1:8600:8600/tcp
      - 127.0.0.1:8600:8600/udp

  # Replace this with your application. It shares the client's address, and finds the agent on localhost.
  web:
    <<: *container
    command: [sh, -c, "echo hello >/tmp/index.html && exec busybox httpd -f -p 8080 -h /tmp"]
    network_mode: service:client

volumes:
  server-1:
  server-2:
  server-3:
  client:
