# shellcheck shell=bash
# Lists every step, in its group. Sourced by .ci/run; selection.sh defines the words used here.
#
# A group must pass within an hour on two cores, in a new clone and without any other group.
#
#   tools        the sets in tools.sh that it installs
#   builds       run before its steps, so that they do not use up a step's time limit
#   steps        run in this order
#   background   steps that do not depend on real time, and use the CPU that the others leave idle

# ---- the first tier ----

group first
tools linters node go clients browser
steps format first-command tests lesson-sample page-sample client-sample cluster-sample
steps macos-sample project-types
background lock-files python-style shell-style lua-style page-style clippy go-style go-recorder
background node-recorder python-recorder

# ---- the tests and crates ----

group more-tests
tools node go
builds test-build
steps slower-tests all-cases
background origins macos-overlays

group slow-tests
tools node clients postgres strace test-programs
builds test-build release-build
steps ignored-tests:{sweeps,others}

group api
background rustdoc macos

group rust-users
background rust-examples manual-examples peers rust-style

group fuzzing
background fuzz

group arm64
tools arm64
builds arm64-build
steps arm64:{layer,shop,flaky,lesson,runtimes}

# ---- the runtimes ----

group python
builds test-build release-build
steps_for_versions python

group node
tools node browser
builds test-build release-build
steps_for_versions node

group go
builds test-build release-build
steps_for_versions go

# ---- the test bench ----

group servers
tools node clients nginx postgres test-programs
builds test-build release-build
steps ignored-tests:servers server-shims debuggers
background compose-files

group hunts
tools node go
builds release-build
steps planted-bugs:{plans,twins} own-hunts third-party-nodes

group real-programs
tools node go clients postgres servers
builds release-build
steps servers:{examples,matrix} flaky-tests:{hunt,classes} attribution release

# ---- the course ----

group lessons
tools node go
builds release-build
steps lessons:{text,programs,mistakes} rust-lessons launchers simulator-lesson

group solutions
builds release-build
steps mutants tiny-runs

group sessions
tools node clients browser
builds release-build
steps sessions:{early,late,design} page

group database
tools linters node clients docker
builds release-build
steps sessions:database-{early,late,code} database-containers

# ---- the systems and packages ----

group systems
tools node clients strace nginx
builds release-build
steps applications limits generated-scripts aging:{raft-kv,store} nginx operations

group backups
tools clients strace
builds release-build
steps interruptions:{chat,files,poll,queue,raft-kv,store}

group upgrades
tools clients
builds dev-build old-build
steps old-data rolling-upgrade

group deployment
tools node clients docker
builds release-build
steps containers devcontainer packages ray

# ---- the site ----

group site-python
tools node browser
builds release-build site-build
steps site:{python,runtimes} site-style

group site-typescript
tools node browser
builds release-build site-build
steps site:{typescript,page,offline,install,manual}

group site-mistakes
tools node browser
builds release-build site-build
steps site:{mistakes,preparation,help}

group site-starters
tools node browser
builds release-build site-build
steps site:{starters,figures}

group site-browsers
tools node browser other-browsers
builds release-build site-build
steps site:{learner,webkit,versions,debugger}

# ---- steps that run only by name, and belong to no tier ----

# These only repeat other steps with more seeds; see contributing/long-checks.md.
extra sweeps more-rounds more-origins

extra thorough
tools node clients postgres strace test-programs

extra real-histories

extra changed-lessons
tools linters node go clients

# Their results depend on the day.
extra newest:{python,node,go}
tools node browser

extra site-sample
tools node browser
