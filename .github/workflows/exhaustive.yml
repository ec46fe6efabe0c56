# Every week and before each release: runs the cases that the tiers only sample, and scans the archive.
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
      image: node:26-bookworm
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
      - uses: actions/setup-java@v6
        with: { distribution: temurin, java-version: 25 }
      # a repeated run keeps its number, and so its seed
      - if: github.event_name == 'schedule'
        name: Choose a new seed
        run: echo "FUZZ_SEED=$((1000 + GITHUB_RUN_NUMBER))" | tee -a "$GITHUB_ENV"
      - run: ./scripts/test --exhaustive --shard=${{ matrix.shard }}/${{ strategy.job-total }}

  # looks for known vulnerabilities in what an archive contains, and its bill of materials names
  scan:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { node-version: 26, check-latest: true }
      - uses: actions/setup-java@v6
        with: { distribution: temurin, java-version: 25 }
      # the steps of release.yml, so that the libraries come from the same system
      - run: scripts/release native "$RUNNER_TEMP/native" glibc
      - run: scripts/release pack "$RUNNER_TEMP/native" "$RUNNER_TEMP/release"
      - run: scripts/release archive "$RUNNER_TEMP/release" glibc
      - run: tar -xzOf "$RUNNER_TEMP"/release/*.tar.gz --wildcards '*/dist/sbom.cdx.json' > sbom.cdx.json
      - uses: anchore/scan-action@v7
        with:
          sbom: sbom.cdx.json
          output-format: table
          only-fixed: true
          severity-cutoff: medium
          fail-build: true
