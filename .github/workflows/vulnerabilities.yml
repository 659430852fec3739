name: vulnerabilities
on:
  schedule:
    - cron: "17 5 * * 1"
  pull_request:
    paths: [go.mod, go.sum]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  govulncheck:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: bash .ci/vulnerabilities
