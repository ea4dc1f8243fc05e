version: 2
updates:
  # Users get at least the versions in these go.mod files, so they stay at the oldest that work. A
  # limit of 0 allows only security updates. "make deps" tests the newest versions each night.
  - package-ecosystem: gomod
    directories:
      - /
      - /examples/service
      - /schedule/otelquorumlock
      - /schedule/pgxcheckpoint
      - /schedule/promquorumlock
    schedule:
      interval: weekly
    open-pull-requests-limit: 0
    groups:
      security:
        applies-to: security-updates
        patterns: ["*"]

  - package-ecosystem: gomod
    directory: /integration
    schedule:
      interval: monthly
    groups:
      tests:
        patterns: ["*"]
    ignore:
      - dependency-name: github.com/quorumlock/* # a release sets these
      - dependency-name: github.com/go-co-op/gocron/v2 # these two follow the root module
      - dependency-name: github.com/redis/go-redis/v9

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ["*"]
