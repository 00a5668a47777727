# The clients in Go and Python are left out: the manual names the versions whose requests were recorded.
version: 2
updates:
  - package-ecosystem: npm
    directories: [/, /site, /examples/nestjs]
    schedule:
      interval: weekly
    # A broken or malicious release is usually withdrawn within days.
    cooldown:
      default-days: 7
    # Raising a range without need would also raise what users must install.
    versioning-strategy: increase-if-necessary
    commit-message:
      prefix: package
    groups:
      compatible:
        update-types: [minor, patch]
        # The Dockerfile must name the same version, so this update needs an edit by hand.
        exclude-patterns: ['@aws-sdk/client-s3']
    ignore:
      # Tests need this old driver.
      - dependency-name: ioredis-5.2

  - package-ecosystem: github-actions
    directories: [/, /.github/actions/prepare]
    schedule:
      interval: monthly
    commit-message:
      prefix: ci
    groups:
      actions:
        patterns: ['*']

  - package-ecosystem: docker
    directory: /
    schedule:
      interval: monthly
    commit-message:
      prefix: deploy
