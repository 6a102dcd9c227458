# Builds the packages and the container images for every platform, and attaches them to the release
# of a version tag. Every other run is a rehearsal, which only keeps them as artifacts.
name: release

on:
  push:
    tags: ["v*"]
  pull_request:
    paths:
      - .ci/devcontainer.sh
      - .ci/engine.sh
      - .ci/first-lesson.sh
      - .ci/packages.sh
      - .ci/release-tools.txt
      - .ci/rust-version.sh
      - .devcontainer/**
      - .dockerignore
      - .github/workflows/release.yml
      - "**/build.rs"
      - Cargo.lock
      - deploy/Dockerfile
      - xtask/src/dist.rs
  schedule:
    - cron: "43 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  packages:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-24.04, target: x86_64-unknown-linux-gnu }
          - { runner: ubuntu-24.04-arm, target: aarch64-unknown-linux-gnu }
          - { runner: macos-15-intel, target: x86_64-apple-darwin }
          - { runner: macos-15, target: aarch64-apple-darwin }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: "3.12"
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - name: Install the pinned Rust
        run: |
          version=$(.ci/rust-version.sh)
          rustup toolchain install "$version" --no-self-update
          rustup default "$version"
      - run: pip install --requirement .ci/release-tools.txt
      - run: cargo xtask dist --target ${{ matrix.target }} --out dist
      - run: .ci/packages.sh dist
      - uses: actions/upload-artifact@v7
        with:
          name: squall-packages-${{ matrix.target }}
          path: dist
          if-no-files-found: error
          overwrite: true
          retention-days: 14

  image:
    strategy:
      fail-fast: false
      matrix:
        # The generated Compose files and the manual refer to the images by these tags.
        image: [squall, squall-dev]
        platform: [linux-x64, linux-arm64]
        include:
          - { image: squall, file: deploy/Dockerfile, binary: /squall }
          - { image: squall-dev, file: .devcontainer/Dockerfile, binary: squall }
          - { runner: ubuntu-24.04, platform: linux-x64 }
          - { runner: ubuntu-24.04-arm, platform: linux-arm64 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    env:
      IMAGE: ${{ matrix.image }}
      DOCKERFILE: ${{ matrix.file }}
      BINARY: ${{ matrix.binary }}
      PLATFORM: ${{ matrix.platform }}
    steps:
      - uses: actions/checkout@v7
      - name: Build the image
        run: |
          docker build --tag "$IMAGE" --file "$DOCKERFILE" \
            --build-arg RUST_VERSION="$(.ci/rust-version.sh)" \
            --build-arg SQUALL_COMMIT="${GITHUB_SHA:0:7}" .
      - if: matrix.image == 'squall'
        run: docker run --rm squall test -w broadcast --nemesis partition --seed 1 --store /data/store
      - if: matrix.image == 'squall-dev'
        run: .ci/devcontainer.sh --image squall-dev
      - name: Check the commit, and save the image
        # An explicit shell enables pipefail.
        shell: bash
        run: |
          docker run --rm --entrypoint "$BINARY" "$IMAGE" --version | tee version.txt
          read -r _ version commit <version.txt
          test "$commit" = "(${GITHUB_SHA:0:7})"
          mkdir dist
          docker save "$IMAGE" | gzip >"dist/$IMAGE-$version-$PLATFORM-image.tgz"
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.image }}-image-${{ matrix.platform }}
          path: dist
          if-no-files-found: error
          overwrite: true
          retention-days: 14

  # Runs even if some builds failed. Rerunning the failed jobs adds their files to the release.
  publish:
    if: ${{ !cancelled() && github.ref_type == 'tag' }}
    needs: [packages, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          pattern: squall-*
          path: dist
          merge-multiple: true
      # If every build failed, this step fails, and no empty release is created.
      - run: sha256sum -- * >../SHA256SUMS
        working-directory: dist
      - name: Attach the files to the release
        run: |
          if gh release view "$GITHUB_REF_NAME" >/dev/null; then
            gh release upload "$GITHUB_REF_NAME" --clobber dist/* SHA256SUMS
          else
            gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes dist/* SHA256SUMS
          fi
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
