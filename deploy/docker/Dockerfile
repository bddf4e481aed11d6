# Builds the Vigilmon images. Run these commands in the repository root:
#
#   docker build -f deploy/docker/Dockerfile -t vigilmon .
#   docker build -f deploy/docker/Dockerfile -t vigilmon-agent --target agent .
#
# Docker needs the Buildx plugin. Only `sources` and the two `build-` stages run commands or need a
# registry. `build-images` replaces those two with a directory of existing binaries, and builds the
# other stages unchanged.

# The Cargo profile. Released images use `dist`, which optimizes all code and builds slowly.
ARG PROFILE=release

FROM rust:1.100-bookworm AS sources
RUN apt-get update \
    && apt-get install -y --no-install-recommends binutils busybox ca-certificates libc6 libgcc-s1
WORKDIR /src
COPY Cargo.toml Cargo.lock LICENSE ./
COPY common common
COPY coordinator coordinator
COPY docs docs
COPY probe-agent probe-agent
COPY proto proto
COPY tests tests
COPY deploy/docker/assemble-files deploy/docker/entrypoint deploy/docker/

# Each image compiles only its own binaries. The locks keep the two stages from compiling concurrently.
# Cargo compares modification times, so a cached build can look newer than changed sources.

FROM sources AS build-agent
ARG CARGO_BUILD_JOBS=default
ARG PROFILE
RUN --mount=type=cache,target=/usr/local/cargo/registry,sharing=locked \
    --mount=type=cache,target=/src/target,sharing=locked \
    find . -path ./target -prune -o -type f -exec touch {} + \
    && cargo build --locked --profile "$PROFILE" --bins --package=vigilmon-agent \
    && deploy/docker/assemble-files "target/$PROFILE" /files agent

FROM sources AS build-coordinator
ARG CARGO_BUILD_JOBS=default
ARG PROFILE
RUN --mount=type=cache,target=/usr/local/cargo/registry,sharing=locked \
    --mount=type=cache,target=/src/target,sharing=locked \
    find . -path ./target -prune -o -type f -exec touch {} + \
    && cargo build --locked --profile "$PROFILE" --bins --package=vigilmon --package=vigilmon-coordinator \
    && deploy/docker/assemble-files "target/$PROFILE" /files coordinator

FROM scratch AS base
ENV PATH=/usr/local/bin:/bin
LABEL org.opencontainers.image.licenses="Apache-2.0"
USER 10001:10001

# State directories belong to group 0, which is the group of `--user UID`. A new volume inherits
# the owner and mode of its mount point.

FROM base AS agent
COPY --from=build-agent /files/base/ /
COPY --from=build-agent --chown=10001:0 /files/agent/state/ /var/lib/
COPY --from=build-agent /files/agent/bin/ /usr/local/bin/
LABEL org.opencontainers.image.title="vigilmon-agent" \
    org.opencontainers.image.description="Vigilmon agent, which runs the checks of one region"
ENV VIGILMON_AGENT_DATA=/var/lib/vigilmon-agent \
    VIGILMON_METRICS=127.0.0.1:9464
VOLUME /var/lib/vigilmon-agent
HEALTHCHECK --interval=10s --timeout=10s --start-period=30s CMD ["vigilmon-agent", "--health"]
ENTRYPOINT ["vigilmon-agent"]

FROM base AS coordinator
COPY --from=build-coordinator /files/base/ /
COPY --from=build-coordinator --chown=10001:0 /files/coordinator/state/ /var/lib/
COPY --from=build-coordinator --chown=10001:0 /files/coordinator/mounts/ /
COPY --from=build-coordinator /files/coordinator/bin/ /usr/local/bin/
LABEL org.opencontainers.image.title="vigilmon-coordinator" \
    org.opencontainers.image.description="Vigilmon coordinator and CLI"
ENV VIGILMON_DATA=/var/lib/vigilmon \
    VIGILMON_HTTP=0.0.0.0:8440 \
    VIGILMON_GRPC=0.0.0.0:8441 \
    VIGILMON_CONTEXT=/var/lib/vigilmon/context.toml
VOLUME /var/lib/vigilmon
EXPOSE 8440 8441
# This also checks `vigilmon up`, which listens on the same address.
HEALTHCHECK --interval=10s --timeout=10s --start-period=60s CMD ["vigilmon-coordinator", "--health"]
ENTRYPOINT ["vigilmon-coordinator"]

# The last stage is the default target.
FROM coordinator AS vigilmon
LABEL org.opencontainers.image.title="vigilmon" \
    org.opencontainers.image.description="Vigilmon uptime monitor: coordinator, built-in agent and CLI"
ENTRYPOINT ["entrypoint"]
CMD ["up"]
