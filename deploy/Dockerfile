# One static binary and nothing else. Build it in a clone:
#   docker build -t squall -f deploy/Dockerfile .
ARG RUST_VERSION=1
FROM rust:${RUST_VERSION}-alpine AS build
RUN apk add --no-cache musl-dev && mkdir /data /state
WORKDIR /squall
COPY . .
# The commit for `squall --version`, because the build context has no .git.
ARG SQUALL_COMMIT
RUN cargo build --release --locked --package squall

FROM scratch
COPY --from=build /squall/target/release/squall /squall
# A new volume gets the owner of the directory that it hides.
COPY --from=build --chown=65532:65532 /data /data
COPY --from=build --chown=65532:65532 /state /state
USER 65532:65532
ENTRYPOINT ["/squall"]
