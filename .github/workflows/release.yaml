name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yaml

  release:
    needs: ci
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
      - name: Build the files for amd64 and arm64
        run: make dist REPOSITORY="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" TAG="$GITHUB_REF_NAME"
      - name: Publish them
        run: gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --notes-file dist/release-notes.md
        env:
          GH_TOKEN: ${{ github.token }}
