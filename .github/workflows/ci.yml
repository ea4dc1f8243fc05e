name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  make:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        target: [check, model, test, test SUITE=all]
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # tests build the released versions from their commits
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache-dependency-path: "**/go.sum"
      - name: Install Redis
        if: startsWith(matrix.target, 'test')
        run: sudo apt-get update && sudo apt-get install -y --no-install-recommends redis-server
      - run: make ${{ matrix.target }}
      - name: Keep the traces of failed simulations
        if: failure() && startsWith(matrix.target, 'test')
        uses: actions/upload-artifact@v4
        with:
          name: traces-${{ strategy.job-index }}
          path: /tmp/quorumlock-seed-*.trace
          if-no-files-found: ignore
