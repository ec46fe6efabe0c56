# Runs the cases that the tiers only sample: every week with a new seed, and before each release.
name: Exhaustive

on:
  schedule:
    - cron: '17 3 * * 1'
  workflow_call:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  shards:
    runs-on: ubuntu-24.04
    # test.yml explains the container and the steps that prepare it
    container:
      image: node:24-bookworm
      options: --privileged --init
      volumes: ['/dev:/dev']
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { cache: npm }
      - run: chown root:root . "$HOME"
      - run: echo 0 > /proc/sys/kernel/apparmor_restrict_unprivileged_userns
      # a repeated run keeps its number, and so its seed
      - if: github.event_name == 'schedule'
        name: Choose a new seed
        run: echo "FUZZ_SEED=$((1000 + GITHUB_RUN_NUMBER))" | tee -a "$GITHUB_ENV"
      - run: ./scripts/test --exhaustive --shard=${{ matrix.shard }}/${{ strategy.job-total }}
