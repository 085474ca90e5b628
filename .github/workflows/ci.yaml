name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

# The lab needs root and network namespaces, and some tests unpack packages from Debian's mirror.
jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y bzip2 ca-certificates git make python3-venv xz-utils
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Install micromamba, for the single executable and a real kube-apiserver
        uses: mamba-org/setup-micromamba@v3
      - run: .ci/run

  nightly:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y bzip2 ca-certificates git make python3-venv xz-utils
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Install micromamba, for the single executable and a real kube-apiserver
        uses: mamba-org/setup-micromamba@v3
      - run: make --keep-going test-lab test-long
