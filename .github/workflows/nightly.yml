name: Nightly

on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  test:
    name: ${{ matrix.name }}
    runs-on: ubuntu-latest
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        include:
          - { name: Slow tests, script: slow }
          - { name: Published results at full scale, script: release published }
          - { name: Nodes that stay up, script: release endurance }
          - { name: Third-party crates, script: release examples }
          - { name: Fingerprints on aarch64, script: aarch64 }
          - { name: Playground, script: release playground }
          - { name: Course, script: release course }
          - { name: Correct servers, script: release correct }
          - { name: MongoDB and Patroni, script: release clusters }
          - { name: Shipped binaries, script: package }
    steps:
      - uses: actions/checkout@v7
      - run: rustup update stable --no-self-update
      - uses: mamba-org/setup-micromamba@v3
      # Simulated machines need unprivileged user namespaces.
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/${{ matrix.script }}

  soak:
    name: Search for failures
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
      - run: rustup update stable --no-self-update
      - run: .ci/soak 2h "$GITHUB_RUN_NUMBER"
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: minimized-failures
          path: target/soak
