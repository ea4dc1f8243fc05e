# Users choose the version of gocron, and we read its private fields. So a new release of gocron can
# break the library without a change here.
name: Latest dependencies

on:
  schedule:
    - cron: "17 5 * * 1" # every Monday
  workflow_dispatch:

permissions:
  contents: read

jobs:
  deps:
    name: make deps
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
      - name: Install Redis
        run: sudo apt-get update && sudo apt-get install -y --no-install-recommends redis-server
      - run: make deps
