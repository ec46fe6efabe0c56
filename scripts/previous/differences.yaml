# The last release's tests that fail with today's build. DESIGN.md explains the fields.
- file: test/manual/readme.slow.test.ts
  test: the README's commands print what it shows
  failure: CloudHSM check (FIPS mode)
  upgrading: judge by FIPS mode
- file: test/manual/clients/softhsm-page.slow.test.ts
  test: the examples of switch-from-softhsm.md work
  failure: CloudHSM check (FIPS mode)
  upgrading: judge by FIPS mode
- file: test/verdicts/check/waste.slow.test.ts
  test: the guide on checks prints what it shows
  failure: CloudHSM check (FIPS mode)
  upgrading: judge by FIPS mode
- file: test/kits/kits.slow.test.ts
  test: keyspan/testing > isolates tests, undoes their disturbances,
    and reports the refusals of a failed one
  failure: kms:ListKeys in obeys 1 never fired
  upgrading: fails if its fault never fired
- file: test/kits/kits.slow.test.ts
  test: keyspan/testing > joins a surrounding keyspan run
  failure: 'to match object { code: +0 }'
  upgrading: fails if its fault never fired
- file: test/kits/kits.slow.test.ts
  test: the Python kit > ignores new fields in replies
  failure: 'to match object { code: +0 }'
  upgrading: fails if its fault never fired
- file: test/kits/kits.slow.test.ts
  test: the Go kit > ignores new fields in replies
  failure: 'to match object { code: +0 }'
  upgrading: fails if its fault never fired
- file: test/kits/kits.slow.test.ts
  test: the Java kit > ignores new fields in replies
  failure: 'to match object { code: +0 }'
  upgrading: fails if its fault never fired
- file: test/kits/kits.slow.test.ts
  test: the Python kit > serves and reports on fixtures of every scope
  failure: test_ends_before_that never fired
  upgrading: fails if its fault never fired
- file: test/kits/projects.slow.test.ts
  test: a project of uv
  failure: keyspan.config.yaml was not read
  upgrading: The pytest kit fails if it has not read
- file: test/kits/vitest.slow.test.ts
  test: fixtures and reasons work with the oldest vitest
  failure: has a fault that never fires never fired
  upgrading: fails if its fault never fired
- file: test/kits/vitest.slow.test.ts
  test: fixtures and reasons work with the newest vitest
  failure: has a fault that never fires never fired
  upgrading: fails if its fault never fired
- file: test/kits/vitest.slow.test.ts
  test: 'explains the configuration { plugins: [keyspan({ hsm: 2 })] }'
  failure: Keyspan has no option hsm
  upgrading: refuse an unknown option
- file: test/kits/vitest.slow.test.ts
  test: "explains the configuration { plugins: [keyspan()],
    test: { projects: [{ test: { name: 'unit' } }] } }"
  failure: applies to none of the projects
  upgrading: The vitest plugin fails if it applies to none
- file: test/manual/ci-page.slow.test.ts
  test: a program > using Jest shares a cluster with the same setup line
  failure: kms:CreateKey in x never fired
  upgrading: fails if its fault never fired
