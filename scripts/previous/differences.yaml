# The last release's tests that fail with today's build. DESIGN.md explains the fields.
- file: test/manual/runbook/key-store-runbook.slow.test.ts
  test: the tutorial passes the check as the role operator, as printed
  failure: Whether it reads CreateCluster's SecurityGroup
  upgrading: The check's JSON has no `reminders`
