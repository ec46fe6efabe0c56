# The last release's tests that fail with today's build. Each new version begins with an empty list.
# CONTRIBUTING.md, "Testing the last release", explains the fields.
since: 0.10.0
changes:
  - file: test/cli/clusters/backup.slow.test.ts
    test: >-
      backup > export writes a file that another installation imports with the passphrase, and uses
    failure: The file alone cannot restore KMS keys
    reason: wording
    why: The line now ends with a warning about KMS keys.
