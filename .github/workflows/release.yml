# A tag publishes a release. Started by hand, this does everything but publish.
name: Release

on:
  push:
    tags: ['v*']
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml

  exhaustive:
    uses: ./.github/workflows/exhaustive.yml

  # the tests that only a release needs
  release-tests:
    name: ${{ matrix.option }}
    strategy:
      fail-fast: false
      matrix:
        option: [--release, --previous]
    runs-on: ubuntu-24.04
    # test.yml explains the container and the steps that prepare it
    container:
      image: node:26-bookworm
      options: --privileged --init
      volumes: ['/dev:/dev']
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        # the last release comes from the history
        with: { fetch-depth: 0 }
      - run: chown root:root . "$HOME"
      - run: echo 0 > /proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - uses: actions/setup-java@v6
        with: { distribution: temurin, java-version: 25 }
      - run: ./scripts/test ${{ matrix.option }}

  native:
    # `scripts/release` decides which platforms a release must have
    continue-on-error: true
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-24.04, libc: glibc }
          - { runner: ubuntu-24.04, libc: musl }
          - { runner: ubuntu-24.04-arm, libc: glibc }
          - { runner: ubuntu-24.04-arm, libc: musl }
          - { runner: macos-15, libc: '' }
          - { runner: macos-15-intel, libc: '' }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { node-version: 26 }
      - if: github.event_name == 'push'
        name: Check the tag
        run: scripts/release notes "$GITHUB_REF_NAME"
      - run: scripts/release native "$RUNNER_TEMP/native" ${{ matrix.libc }}
      - uses: actions/upload-artifact@v7
        with:
          name: native-${{ strategy.job-index }}
          path: ${{ runner.temp }}/native
          if-no-files-found: error

  pack:
    needs: native
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { node-version: 26 }
      - uses: actions/setup-java@v6
        with: { distribution: temurin, java-version: 25 }
      - uses: actions/download-artifact@v8
        with:
          pattern: native-*
          merge-multiple: true
          path: ${{ runner.temp }}/native
      - run: scripts/release pack "$RUNNER_TEMP/native" "$RUNNER_TEMP/release"
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: ${{ runner.temp }}/release

  archive:
    needs: pack
    # `scripts/release` decides which platforms a release must have
    continue-on-error: true
    strategy:
      fail-fast: false
      matrix:
        include:
          - { runner: ubuntu-24.04, libc: glibc }
          - { runner: ubuntu-24.04, libc: musl }
          - { runner: ubuntu-24.04-arm, libc: glibc }
          - { runner: ubuntu-24.04-arm, libc: musl }
          - { runner: macos-15, libc: '' }
          - { runner: macos-15-intel, libc: '' }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { node-version: 26, check-latest: true }
      - if: runner.os == 'macOS'
        run: brew install softhsm
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: ${{ runner.temp }}/release
      - run: scripts/release archive "$RUNNER_TEMP/release" ${{ matrix.libc }}
      - run: scripts/release features "$RUNNER_TEMP/release" ${{ matrix.libc }}
      - uses: actions/upload-artifact@v7
        with:
          name: release-archive-${{ strategy.job-index }}
          path: ${{ runner.temp }}/release/*.tar.gz
          if-no-files-found: error

  kits:
    needs: archive
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { node-version: 26 }
      - uses: actions/setup-java@v6
        with: { distribution: temurin, java-version: 25 }
      - uses: actions/download-artifact@v8
        with:
          pattern: release-archive-*
          merge-multiple: true
          path: ${{ runner.temp }}/release
      - run: scripts/release kits "$RUNNER_TEMP/release"
      - uses: actions/upload-artifact@v7
        with:
          name: release-kits
          path: |
            ${{ runner.temp }}/release/*.whl
            ${{ runner.temp }}/release/maven-*
            ${{ runner.temp }}/release/go-*
          if-no-files-found: error

  try:
    needs: pack
    continue-on-error: ${{ matrix.runner != 'ubuntu-24.04' || contains(matrix.image, 'alpine') }}
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        image: ['node:26-bookworm-slim', 'node:slim', 'node:26-alpine']
        include:
          - { runner: macos-15, image: '' }
          - { runner: macos-15-intel, image: '' }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { node-version: 26 }
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: ${{ runner.temp }}/release
      - run: scripts/release try "$RUNNER_TEMP/release" ${{ matrix.image }}

  publish:
    if: github.event_name == 'push'
    needs: [test, exhaustive, release-tests, archive, kits, try]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          pattern: release*
          merge-multiple: true
          path: ${{ runner.temp }}/release
      - uses: docker/setup-qemu-action@v4
      - uses: docker/setup-buildx-action@v4
      - uses: docker/login-action@v4
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - run: scripts/release publish "$GITHUB_REF_NAME" "$RUNNER_TEMP/release"
        env:
          GH_TOKEN: ${{ github.token }}
