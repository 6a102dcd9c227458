# Publishes the course and the manual on GitHub Pages. The repository's Pages source must be
# "GitHub Actions".
name: course

on:
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: course
  cancel-in-progress: true

jobs:
  export:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      # The lessons' transcripts were recorded with this version.
      - uses: actions/setup-python@v7
        with:
          python-version: "3.11"
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
      - name: Install the pinned Rust
        run: |
          version=$(.ci/rust-version.sh)
          rustup toolchain install "$version" --no-self-update
          rustup default "$version"
      - uses: Swatinem/rust-cache@v2
      - run: cargo xtask site --out target/public
      - name: Solve two lessons in the site
        run: .ci/run site-sample
      - uses: actions/upload-pages-artifact@v5
        with:
          path: target/public

  publish:
    needs: export
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - id: deployment
        uses: actions/deploy-pages@v5
