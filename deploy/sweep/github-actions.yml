# A sweep as a matrix. Copy this file to .github/workflows/, and edit the `squall test` command.
# The merge job decides the result. To get the saved runs at the paths that its report shows:
#   gh run download RUN_ID --name report
name: sweep

on:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    steps:
      # Add --tag or --rev to pin a version.
      - env:
          SQUALL_GIT_URL: ${{ vars.SQUALL_GIT_URL }}
        run: |
          : "${SQUALL_GIT_URL:?set this repository variable to the URL of your copy of squall}"
          cargo install --locked --git "$SQUALL_GIT_URL" --root . squall
      - uses: actions/upload-artifact@v7
        with:
          name: squall
          path: bin/squall
          overwrite: true

  shard:
    needs: build
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        # One entry per shard, counting from 0. GitHub allows at most 256.
        index: [0, 1, 2, 3, 4, 5, 6, 7]
    steps:
      # Provides the programs for --bin.
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          name: squall
          path: ${{ runner.temp }}
      # Artifacts do not preserve permissions.
      - run: chmod +x "$RUNNER_TEMP/squall"
      - name: Run the shard
        env:
          SHARD: ${{ matrix.index }}/${{ strategy.job-total }}
        run: |
          status=0
          "$RUNNER_TEMP/squall" test --shard "$SHARD" --store "$RUNNER_TEMP/store" \
            lin-kv --impl raft --nemesis partition,kill --seeds 0..200 || status=$?
          # A verdict is a result for the merge job. Any other code is a failure to run.
          case $status in
            0 | 1 | 2 | 76) ;;
            *) exit "$status" ;;
          esac
      # The upload follows links such as `latest`, and would store copies of their targets.
      - run: find "$RUNNER_TEMP/store" -type l -delete
      - uses: actions/upload-artifact@v7
        with:
          name: shard-${{ matrix.index }}
          path: ${{ runner.temp }}/store
          # A job that is run again replaces its shard.
          overwrite: true

  merge:
    needs: [build, shard]
    # Run even if a shard failed: GitHub treats a skipped required check as passed.
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: squall
      - uses: actions/download-artifact@v8
        with:
          pattern: shard-*
          path: shards
      - run: chmod +x squall
      - run: ./squall merge shards --junit sweep.xml
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v7
        with:
          name: report
          path: |
            sweep.xml
            store/
          overwrite: true
