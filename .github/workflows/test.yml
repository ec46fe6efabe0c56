name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  # each job installs the packages and the clients that its tests use
  tiers:
    name: ${{ matrix.options || 'default' }}
    runs-on: ubuntu-24.04
    # Ubuntu 24.04's OpenSSL 3.0.13 is reported to crash with its libp11:
    # https://github.com/OpenSC/libp11/pull/554
    container:
      image: node:26-bookworm
      # Tests create namespaces and mount disks. They also wait for killed processes to disappear,
      # which takes an init that reaps them.
      options: --privileged --init
      # Docker's own /dev shows no new loop devices, and its /dev/shm is too small.
      volumes: ['/dev:/dev']
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        options: ['', --slow --shard=1/3, --slow --shard=2/3, --slow --shard=3/3]
    steps:
      - uses: actions/checkout@v7
      # Node.js comes with the image
      - uses: actions/setup-node@v7
        with: { cache: npm }
      # git and pip distrust another user's folders, and a user namespace cannot write to them
      - run: chown root:root . "$HOME"
      # the host's kernel restricts user namespaces, also inside the container
      - run: echo 0 > /proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - uses: actions/setup-java@v6
        with: { distribution: temurin, java-version: 25 }
      - run: ./scripts/test ${{ matrix.options }}
      # the default tier leaves out the rules that need types
      - run: npm run lint
        if: matrix.options == ''

  # these tests need the runner's Docker engine
  containers:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { node-version: 26, cache: npm }
      - run: ./scripts/test --containers
