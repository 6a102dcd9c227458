name: prepare
description: Installs what .ci/run expects of a Linux machine.

runs:
  using: composite
  steps:
    - uses: actions/setup-python@v7
      with:
        python-version: "3.11"
    - uses: actions/setup-node@v7
      with:
        node-version: 26
    - uses: mamba-org/setup-micromamba@v3
    - name: Install the pinned Rust
      shell: bash
      run: |
        version=$(.ci/rust-version.sh)
        rustup toolchain install "$version" --no-self-update
        rustup default "$version"
    - name: Allow the user namespaces that --cluster needs
      shell: bash
      run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
