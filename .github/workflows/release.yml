# Builds the packages and the container image for every platform, and attaches them to the release
# of a version tag. A manual run on a branch only keeps them as artifacts.
name: release

on:
  push:
    tags: ["v*"]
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
      - uses: actions/checkout@v5
      - uses: actions/setup-python@v6
        with:
          python-version: "3.12"
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - run: pip install maturin wheel ziglang
      - run: cargo xtask dist --target ${{ matrix.target }} --out dist
      - run: .ci/packages.sh dist
      - uses: actions/upload-artifact@v4
        with:
          name: squall-packages-${{ matrix.target }}
          path: dist
          if-no-files-found: error
          overwrite: true

  image:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-24.04, platform: linux-x64 }
          - { runner: ubuntu-24.04-arm, platform: linux-arm64 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
      # The generated Compose files refer to the image by this tag.
      - run: docker build --tag squall --file deploy/Dockerfile .
      - run: docker run --rm squall test -w broadcast --nemesis partition --seed 1 --store /data/store
      - name: Save the image
        # An explicit shell enables pipefail.
        shell: bash
        run: |
          version=$(docker run --rm squall --version)
          mkdir dist
          docker save squall | gzip >"dist/squall-${version#squall }-$PLATFORM-image.tgz"
        env:
          PLATFORM: ${{ matrix.platform }}
      - uses: actions/upload-artifact@v4
        with:
          name: squall-image-${{ matrix.platform }}
          path: dist
          if-no-files-found: error
          overwrite: true

  # Runs even if some builds failed. Rerunning the failed jobs adds their files to the release.
  publish:
    if: ${{ !cancelled() && github.ref_type == 'tag' }}
    needs: [packages, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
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
