# The last release's tests that fail with today's build. Each new version begins with an empty list.
# DESIGN.md explains the fields.
since: 0.11.0
changes:
  - file: test/terminal/denials.slow.test.ts
    test: >-
      the suggested statements allow a request that was denied by >
      the lack of an identity policy
    failure: In a policy for AWS, use the key's ARN on AWS
    reason: wording
    why: >-
      A statement that names a key by its id is now followed by a warning,
      because the key has another id on AWS.
  - file: test/verdicts/runner/failure-reasons.slow.test.ts
    test: a wrong grant token is explained without values
    failure: InvalidGrantToken
    reason: corrected
    why: AWS ignores an unknown grant token if the caller does not need it.
  - file: test/cluster-review/runbook.slow.test.ts
    test: the guide's examples run as printed
    failure: Create a second admin for another person
    reason: wording
    why: Advice that does not fail the review has a fix of one line. --steps prints the earlier text.
