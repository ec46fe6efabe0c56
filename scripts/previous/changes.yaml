# The last release's tests that fail with today's build. Each new version begins with an empty list.
# CONTRIBUTING.md, "Testing the last release", explains the fields.
since: 0.9.0
changes:
  - file: test/client/envelope-source.test.ts
    test: encryptStream > releases the source if KMS fails
    failure: expected false to be true
    reason: corrected
    why: >-
      Closing the source at once made a retry write an empty file. The source is now released after
      30 seconds, or when the process is idle.

  - file: test/cli/installation/up.slow.test.ts
    test: a running installation > can be stopped after its sockets were deleted
    failure: sockets are gone
    reason: corrected
    why: The daemon creates its sockets again, so `status` and `up` work where they used to fail.

  - file: test/verdicts/check/whole-reports.slow.test.ts
    test: a failing check
    failure: 'In short:'
    reason: wording
    why: In a pipe, the report repeats its failing findings. All earlier lines remain.

  - file: test/verdicts/check/whole-reports.slow.test.ts
    test: a failing report, which only a terminal shortens
    failure: 'In short:'
    reason: wording
    why: In a pipe, the report repeats its failing findings. All earlier lines remain.

  - file: test/verdicts/check/check.slow.test.ts
    test: many findings fit on one screen, with the names of their curves
    failure: to be less than or equal to 40
    reason: wording
    why: The repeated findings make a piped report longer. On a terminal, it still fits one screen.

  - file: test/cli/advice.slow.test.ts
    test: every command that a message names exists, with its options
    failure: cluster recover-lost
    reason: wording
    why: >-
      It looks up the commands in today's messages among those of 0.9.0, which has neither
      `cluster recover-lost` nor `up --recover`.

  - file: test/review/states.slow.test.ts
    test: the review finds each mistake in the life of a cluster
    failure: restoring a backup to a cluster of hsm2m.medium without Mode
    reason: corrected
    why: >-
      The test restores a backup without Mode, and expects an exact list of notes. The rule
      `cluster-mode` was documented, but never raised. It now adds a note, which fails no check.
