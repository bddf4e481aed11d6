# Builds two images, with the targets `coordinator` and `agent`. Run this in the repository root:
# docker build -f deploy/docker/Dockerfile --target coordinator -t vigilmon-coordinator .

FROM rust:1.95-trixie AS build
WORKDIR /src
COPY Cargo.toml Cargo.lock ./
COPY common common
COPY coordinator coordinator
COPY probe-agent probe-agent
COPY proto proto
COPY tests tests
RUN cargo build --locked --profile dist --workspace \
    --bin vigilmon --bin vigilmon-coordinator --bin vigilmon-agent

FROM debian:trixie-slim AS base
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --uid 10001 --user-group --no-create-home --shell /usr/sbin/nologin vigilmon \
    && install -d -o vigilmon -g vigilmon -m 0700 /var/lib/vigilmon /agents

FROM base AS coordinator
COPY --from=build /src/target/dist/vigilmon /src/target/dist/vigilmon-coordinator /usr/local/bin/
ENV VIGILMON_DATA=/var/lib/vigilmon \
    VIGILMON_HTTP=0.0.0.0:8440 \
    VIGILMON_GRPC=0.0.0.0:8441 \
    VIGILMON_CONTEXT=/var/lib/vigilmon/context.toml
VOLUME /var/lib/vigilmon
EXPOSE 8440 8441
USER 10001:10001
HEALTHCHECK --interval=30s --timeout=10s --start-period=60s --start-interval=1s \
    CMD ["vigilmon-coordinator", "--health"]
ENTRYPOINT ["vigilmon-coordinator"]

FROM base AS agent
COPY --from=build /src/target/dist/vigilmon-agent /usr/local/bin/
ENV VIGILMON_METRICS=127.0.0.1:9464
USER 10001:10001
HEALTHCHECK --interval=30s --timeout=10s --start-period=30s --start-interval=1s \
    CMD ["vigilmon-agent", "--health"]
ENTRYPOINT ["vigilmon-agent"]
