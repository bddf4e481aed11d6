# The Debian 12 environment of the workflows. `tests/run --install` installs all other dependencies.
ARG RUST_VERSION
FROM rust:${RUST_VERSION}-bookworm
COPY --from=mambaorg/micromamba:2.9.0 /bin/micromamba /usr/local/bin/
COPY --from=node:26-bookworm-slim /usr/local/ /usr/local/
# The checkout belongs to the runner's user.
RUN rustup component add clippy rustfmt && git config --system safe.directory /src
WORKDIR /src
