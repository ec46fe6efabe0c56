# The last release's tests that fail with today's build. DESIGN.md explains the fields.
- file: test/manual/runbook/key-store-runbook.slow.test.ts
  test: the tutorial passes the check as the role operator, as printed
  failure: Whether it reads CreateCluster's SecurityGroup
  upgrading: The check's JSON has no `reminders`
- file: test/kits/vitest.slow.test.ts
  test: fixtures and reasons work with the oldest vitest
  failure: has an empty account of its own
  upgrading: fails with `KeyspanAccountBypassed`
- file: test/kits/vitest.slow.test.ts
  test: fixtures and reasons work with the newest vitest
  failure: has an empty account of its own
  upgrading: fails with `KeyspanAccountBypassed`
- file: test/kits/vitest.slow.test.ts
  test: >-
    explains the configuration { plugins: [keyspan()],
    test: { projects: [{ test: { name: 'unit' } }] } }
  failure: applies to none of the projects
  upgrading: an inline project gets the root's Keyspan plugin
- file: test/kits/vitest.slow.test.ts
  test: >-
    explains the configuration { plugins: [keyspan()],
    test: { projects: [{ extends: true }, { test: { name: 'unit' } }] } }
  failure: do not get Keyspan
  upgrading: an inline project gets the root's Keyspan plugin
- file: test/manual/ci-page.slow.test.ts
  test: a program > using node:test fails for a fault that never fired, if the test has passed
  failure: kms:Sign in passes never fired
  upgrading: a checkout need Node.js 26
- file: test/verdicts/drill/drill.slow.test.ts
  test: the service of the tutorial fails the drill, and passes once it reconnects
  failure: rows have this cause
  upgrading: Rows with one cause share a block
- file: test/kits/projects.slow.test.ts
  test: a project of uv
  failure: keyspan.config.yaml was not read
  upgrading: reads the `keyspan.config.yaml` in pytest's root folder
- file: test/kits/kits.slow.test.ts
  test: the Python kit > satisfies ruff and mypy
  failure: UP017
  upgrading: The pytest kit needs Python 3.15
- file: test/manual/runbook/runbook.slow.test.ts
  test: the runbook and its second day pass the check and the review, as printed
  failure: Advice fails the review only with --production
  upgrading: The review's last lines do not repeat the number of findings
