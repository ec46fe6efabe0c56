# The last release's tests that fail with today's build. Each new version begins with an empty list.
# DESIGN.md explains the fields.
since: 0.10.0
changes:
  - file: test/cli/clusters/backup.slow.test.ts
    test: >-
      backup > export writes a file that another installation imports with the passphrase, and uses
    failure: The file alone cannot restore KMS keys
    reason: wording
    why: The line now ends with a warning about KMS keys.
  - file: test/verdicts/runner/failure-reasons.slow.test.ts
    test: a failed run gives each of the last reasons once
    failure: this is hexadecimal text
    reason: corrected
    why: A word such as abcd was called encoded text, although it decodes to no ciphertext.
  - file: test/verdicts/runner/failure-reasons.slow.test.ts
    test: a failed check gives each of the last reasons once
    failure: this is hexadecimal text
    reason: corrected
    why: A word such as abcd was called encoded text, although it decodes to no ciphertext.
  - file: test/testing/test-scope.slow.test.ts
    test: a refusal is marked if it may be another worker's
    failure: expected [ false, false, false ] to deeply equal [ false, false, true ]
    reason: corrected
    why: The test's own process sent the request, so it cannot be from another worker.
  - file: test/cluster-review/runbook.slow.test.ts
    test: the runbook and its second day pass the check and the review, as printed
    failure: The review has passed.
    reason: wording
    why: A review now begins with its verdict, above the summary.
  - file: test/cluster-review/runbook.slow.test.ts
    test: the guide's examples run as printed
    failure: The review has passed.
    reason: wording
    why: A review now begins with its verdict, above the summary.
  - file: test/cli/installation/installation.slow.test.ts
    test: hsm > list
    failure: to deeply equal
    reason: corrected
    why: The JSON lacked the cluster that the table shows. All other fields are unchanged.
  - file: test/verdicts/check/whole-reports.slow.test.ts
    test: a failing report, which only a terminal shortens
    failure: its account has enabled the key's region
    reason: wording
    why: The advice now says in whose account the region must be enabled.
  - file: test/cluster-review/combinations.slow.test.ts
    test: "the remedies are safe in combination 0: {\"subnets\":2,\"hsms\":2,\"hasStore\":true,\
      \"hasCopy\":false,\"hasLaterKmsKey\":true,\
      \"mistakes\":[\"lockout by a deleted approver\"],\"advice\":[]}"
    failure: These commands copy what is missing.
    reason: corrected
    why: >-
      The old steps saw only ten keys. The new ones compare the clusters and stop while a key or a
      user is missing. The test chooses steps by their wording, so it skips the copying.
  - file: test/cluster-review/combinations.slow.test.ts
    test: "the remedies are safe in combination 1: {\"subnets\":2,\"hsms\":2,\"hasStore\":true,\
      \"hasCopy\":false,\"hasLaterKmsKey\":true,\
      \"mistakes\":[\"lockout by wrong passwords\"],\"advice\":[]}"
    failure: These commands copy what is missing.
    reason: corrected
    why: >-
      The old steps saw only ten keys. The new ones compare the clusters and stop while a key or a
      user is missing. The test chooses steps by their wording, so it skips the copying.
