#!/usr/bin/env bash
# Prints the version of Rust that release-tools.txt pins.
set -euo pipefail

grep '^# rust==' "$(dirname "$0")/release-tools.txt" | cut -d = -f 3
