version: 2
updates:
  - package-ecosystem: gomod
    directories:
      - /
      - /examples/service
      - /integration
      - /schedule/otelquorumlock
      - /schedule/pgxcheckpoint
      - /schedule/promquorumlock
    schedule:
      interval: monthly
    groups:
      libraries:
        patterns: ["*"]
      security:
        applies-to: security-updates
        patterns: ["*"]
    ignore:
      - dependency-name: github.com/quorumlock/* # a release sets these

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ["*"]
