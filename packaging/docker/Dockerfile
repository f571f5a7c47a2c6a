# From the root of the repository:
#   docker build -f packaging/docker/Dockerfile -t discoveryd:local .
ARG BASE=debian:12-slim

FROM ${BASE} AS build
WORKDIR /src
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY --from=mambaorg/micromamba:2 /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY scripts/setup scripts/toolchain scripts/
RUN scripts/toolchain && scripts/setup --daemon
COPY . .
RUN scripts/build release -DDISCOVERY_BUILD_TESTS=OFF -DDISCOVERY_BUILD_BENCH=OFF -DDISCOVERY_BUILD_EXAMPLES=OFF \
      -DDISCOVERY_INSTALL=OFF discoveryd \
 && packaging/docker/stage-daemon.sh build/release/discoveryd /out

# Like Consul's image, this target starts as root, takes over the mounted directories and then drops privileges.
FROM ${BASE} AS root-start
# Volumes and Consul's Helm chart rely on these IDs. Create them before a package can take them.
RUN groupadd --gid 1000 consul \
 && useradd --system --uid 100 --gid consul --home-dir /consul --shell /usr/sbin/nologin consul \
 && install -d -o consul -g consul /consul /consul/config /consul/data
COPY --from=build /out/packages /usr/share/discoveryd/packages
# Probes and script checks that were written for Consul's image expect curl, jq and BusyBox's tools.
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive xargs -a /usr/share/discoveryd/packages apt-get install -y --no-install-recommends \
      busybox ca-certificates curl dumb-init iproute2 iptables jq \
 && apt-get clean \
 && rm -rf /var/lib/apt/lists/* \
 && for tool in nc netstat nslookup ps wget; do ln -s /bin/busybox "/usr/local/bin/$tool"; done \
 && ln -s discoveryd /usr/bin/consul
COPY LICENSE /usr/share/doc/discoveryd/copyright
COPY packaging/docker/docker-entrypoint.sh /usr/local/bin/
COPY --from=build /out/discoveryd /usr/bin/
ENV DISCOVERYD_CLEAN_STOP=1
VOLUME /consul/data
EXPOSE 8300 8301 8301/udp 8302 8302/udp 8500 8600 8600/udp
# The script makes dumb-init PID 1.
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["agent", "-dev", "-client", "0.0.0.0"]

FROM root-start
# Numeric, so that Kubernetes can verify runAsNonRoot.
USER 100:1000
