# An image in which `etcd` is Witan (docs/move/from-etcd.md). In the root of the checkout:
#   docker build -f deploy/Dockerfile -t witan .
FROM debian:12 AS build
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates
WORKDIR /src
COPY . .
RUN tools/toolchain.sh /toolchain
ENV PATH=/toolchain/bin:$PATH
RUN ./dev package --version 1 --debian-only

FROM debian:12-slim
COPY --from=build /src/build/packages/witan_*.deb /tmp/
# Kubernetes can check runAsNonRoot only for a user with a known number.
RUN groupadd --gid 10001 witan && \
    useradd --uid 10001 --gid 10001 --home-dir /var/lib/witan --shell /usr/sbin/nologin witan && \
    apt-get update && apt-get install --yes --no-install-recommends /tmp/witan_*.deb && \
    rm -rf /tmp/witan_*.deb /var/lib/apt/lists/*
USER 10001:10001
ENV PATH=/usr/libexec/witan:/usr/bin:/bin
# The data is in a folder below the volume, because the root of a new volume may have lost+found.
ENV ETCD_DATA_DIR=/var/lib/witan/data
# The port is open for other machines only with client certificates or access control. To serve them without either, run
# the container with WITAN_INSECURE_CLIENTS=true.
ENV ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379
ENV ETCD_ADVERTISE_CLIENT_URLS=http://127.0.0.1:2379
ENV WITAN_INSECURE_CLIENTS=false
VOLUME /var/lib/witan
EXPOSE 2379 2380
CMD ["etcd"]
