# The image of gateway-agent: one static program that runs as nobody, and the authorities it trusts when it fetches.
#
#   docker build -t ghcr.io/gateway-agent/gateway-agent:v0.1.0 .
#   docker buildx build --platform linux/amd64,linux/arm64 …
#
# `make image` builds this file. `make release` builds the same image without a container engine: keep
# hack/releasing/oci.py equal to the last stage. `make test-release` compares the two.
FROM --platform=$BUILDPLATFORM rust:1.100-slim-trixie AS rust

FROM --platform=$BUILDPLATFORM python:3.15-slim-trixie AS build
COPY --from=rust /usr/local/rustup /usr/local/rustup
COPY --from=rust /usr/local/cargo /usr/local/cargo
ENV RUSTUP_HOME=/usr/local/rustup CARGO_HOME=/usr/local/cargo PATH=/usr/local/cargo/bin:$PATH
ARG TARGETARCH
WORKDIR /src
RUN apt-get update -qq \
 && apt-get install -y -qq --no-install-recommends make gcc libc6-dev ca-certificates \
 && rm -rf /var/lib/apt/lists/*
COPY . .
# The context has no .git. In a clone, pass --build-arg GATEWAY_COMMIT="$(git log -1 --format='%ct %H %D')".
ARG GATEWAY_COMMIT
RUN --mount=type=cache,target=/usr/local/cargo/registry --mount=type=cache,target=/src/target,sharing=locked \
    hack/static-agent.sh "$TARGETARCH" /gateway-agent \
 && .venv/bin/python hack/releasing/notices.py gateway-agent >/THIRD-PARTY-NOTICES
RUN mkdir -p /root-of-image/tmp /root-of-image/etc && chmod 1777 /root-of-image/tmp \
 && printf 'root:x:0:0::/:/\nnonroot:x:65532:65532::/:/\n' >/root-of-image/etc/passwd

FROM scratch
COPY --from=build /root-of-image /
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=build /gateway-agent /usr/local/bin/gateway-agent
COPY --from=build /THIRD-PARTY-NOTICES /THIRD-PARTY-NOTICES
COPY LICENSE /LICENSE
ENV PATH=/usr/local/bin
USER 65532:65532
ENTRYPOINT ["/usr/local/bin/gateway-agent"]
CMD ["server"]
