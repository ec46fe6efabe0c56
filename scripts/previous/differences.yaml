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
