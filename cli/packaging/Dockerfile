# Build from the top of the tree: docker build -f cli/packaging/Dockerfile -t shoal .
# The build stage runs on the builder's architecture and cross-compiles, so another --platform needs no binfmt handler.
ARG BASE=docker.io/library/debian:12

FROM --platform=$BUILDPLATFORM $BASE AS build
ARG TARGETARCH
RUN dpkg --add-architecture "$TARGETARCH" && apt-get update && \
    packages='gcc make dpkg-dev cmake ninja-build file ca-certificates uthash-dev libjs-chart.js protobuf-c-compiler' && \
    for name in pkgconf libc6-dev libsodium-dev libuv1-dev liblmdb-dev libisal-dev libc-ares-dev libcbor-dev \
        libjansson-dev libbsd-dev libcurl4-openssl-dev libmicrohttpd-dev libssl-dev libexpat1-dev libzstd-dev \
        libutf8proc-dev libfuse3-dev libarchive-dev libldns-dev libnghttp2-dev libprotobuf-c-dev \
        libminiupnpc-dev libnatpmp-dev; do \
        packages="$packages $name:$TARGETARCH"; done && \
    case $(dpkg --print-architecture):$TARGETARCH in \
        amd64:arm64) packages="$packages gcc-aarch64-linux-gnu qemu-user" ;; \
        arm64:amd64) packages="$packages gcc-x86-64-linux-gnu qemu-user" ;; \
    esac && \
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends $packages

COPY . /src
WORKDIR /src
ARG CMAKE_OPTIONS
ARG SHOAL_COMMIT
RUN eval "$(dpkg-architecture --host-arch "$TARGETARCH" --print-set)" && \
    if [ "$DEB_HOST_ARCH" != "$DEB_BUILD_ARCH" ]; then \
        export CC="$DEB_HOST_GNU_TYPE-gcc" PKG_CONFIG="$DEB_HOST_GNU_TYPE-pkg-config" && \
        set -- -DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR="$DEB_HOST_GNU_CPU" \
            -DCMAKE_CROSSCOMPILING_EMULATOR="qemu-$DEB_HOST_GNU_CPU"; \
    fi && \
    cmake --preset release -DSHOAL_PARTS=ON "$@" $CMAKE_OPTIONS && cmake --build build/release --target product shoal-portable
ARG EXTRA_PACKAGES
RUN dpkg-architecture --host-arch "$TARGETARCH" --command cmake --build build/release --target package && \
    sh cli/packaging/stage_image.sh build/release/shoal_*.deb /image

FROM scratch AS packages
COPY --from=build /src/build/release/*.deb /src/build/release/*.tar.gz /

FROM scratch
LABEL org.opencontainers.image.title=Shoal org.opencontainers.image.licenses=MIT
COPY --from=build /image /
ENV PATH=/usr/bin:/bin container=oci SHOAL_DATA=/data \
    SHOAL_S3_LISTEN=[::]:3900 SHOAL_WEB_LISTEN=[::]:3901 SHOAL_PROBE_LISTEN=[::]:3903
USER 10001:10001
VOLUME /data
EXPOSE 3900 3901 3903 7440
HEALTHCHECK --interval=10s --timeout=5s --start-period=1m CMD ["shoal", "serve", "check"]
ENTRYPOINT ["shoal"]
CMD ["serve"]
