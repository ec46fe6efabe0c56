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
    reason: moved
    why: >-
      Advice that does not fail the review has a fix of one line.
      --steps prints the earlier text.
  - file: test/verdicts/runner/failure-reasons.slow.test.ts
    test: a denial whose fix has a condition is explained without values
    failure: kms:ResourceAliases
    reason: corrected
    why: >-
      The suggested statement named the key by an id that does not exist on AWS.
      It now has a condition on the key's alias.
  - file: test/verdicts/permissions/pages.slow.test.ts
    test: the guide works as it says
    failure: kms:ResourceAliases
    reason: corrected
    why: >-
      The suggested statement named the key by an id that does not exist on AWS.
      It now has a condition on the key's alias.
  - file: test/clients/key-stores-page.slow.test.ts
    test: the tutorials run as printed, and each failure of the store can be repaired
    failure: copy the missing keys from there
    reason: wording
    why: The text of key-store show now advises the same repair as the review.
  - file: test/operator/diagnosis/key-stores.slow.test.ts
    test: deleted material comes back from the newest backup that has it
    failure: has a usable copy of the material
    reason: wording
    why: >-
      The test runs the commands in the text of key-store show, which now advises the same repair
      as the review. The JSON keeps the earlier commands in withoutMaterial.commands.
  - file: test/operator/diagnosis/key-stores.slow.test.ts
    test: a cluster from an older backup lacks a key, which the former cluster still has
    failure: to match object
    reason: wording
    why: The test shares its key store with the one before, which has left it unrepaired.
  - file: test/operator/diagnosis/key-stores.slow.test.ts
    test: files vanish from running HSMs, and the damaged cluster is deleted after the recovery
    failure: ENOENT
    reason: wording
    why: The test shares its key store with the ones before, which have left it unrepaired.
  - file: test/operator/diagnosis/key-stores.slow.test.ts
    test: an orphaned key is listed, with the commands that delete it
    failure: has a usable copy of the material
    reason: wording
    why: The test shares its key store with the ones before, which have left it unrepaired.
  - file: test/operator/diagnosis/key-stores.slow.test.ts
    test: the cluster was deleted, and the daemon has restarted since
    failure: keyspan cluster
    reason: wording
    why: >-
      The test shares its key store with the ones before, which have left it unrepaired.
      Depending on the timing, it gets other advice, or may not delete the cluster. It passes alone.
