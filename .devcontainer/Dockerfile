# squall with Python, Node.js and Go, for x86-64 and ARM64. It needs no privileges.
#
# In a clone:   docker build -t squall-dev -f .devcontainer/Dockerfile .
# In a project: docker run --rm -it -v "$PWD:/work" squall-dev squall hunt ...
#
# Useful options of `docker run`:
#   -v squall-home:/home/squall    keeps Go's caches and the packages of `pip install --user`
#   --user "$(id -u):$(id -g)"     on Linux, makes you the owner of new files, instead of root
#   --network host                 makes squall's pages reachable; they listen only on the loopback
#                                  interface, so -p has no effect

ARG RUST_VERSION=1
ARG BUILD_IMAGE=rust:${RUST_VERSION}-slim-trixie
# Debian 13's own Node.js is too old for squall.
ARG BASE_IMAGE=node:26-trixie-slim

FROM ${BUILD_IMAGE} AS build
WORKDIR /squall
COPY . .
# The commit for `squall --version`, because the build context has no .git.
ARG SQUALL_COMMIT
RUN cargo build --release --locked --package squall

FROM ${BASE_IMAGE}
# Go's race detector needs the C compiler.
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
        ca-certificates curl gcc git golang-go libc6-dev procps \
        python-is-python3 python3-pip python3-pytest python3-venv tini \
    && rm -rf /var/lib/apt/lists/*

# With --user, any user ID needs a writable home. `go build` fails if Git distrusts the owner of
# the mounted project.
RUN install -d -m 1777 /home/squall /work && git config --system safe.directory /work
ENV HOME=/home/squall \
    PATH=/home/squall/.local/bin:$PATH \
    LANG=C.UTF-8 \
    PIP_BREAK_SYSTEM_PACKAGES=1 \
    PIP_ROOT_USER_ACTION=ignore

COPY --from=build /squall/target/release/squall /usr/local/bin/squall
WORKDIR /work
# Process 1 must reap orphans, and Ctrl-C does not terminate it by default.
ENTRYPOINT ["tini", "--"]
CMD ["bash"]
