# The last release's tests that fail with today's build. DESIGN.md explains the fields.
- file: test/verdicts/drill/drill.slow.test.ts
  test: the guide's job fails the drill, because it uses a new key at once
  failure: which may have left a second key
  upgrading: a key that an SDK's retry creates causes no warning
- file: test/verdicts/drill/drill.slow.test.ts
  test: boto3 fails without retries, and passes with them and a grant token
  failure: which may have left a second key
  upgrading: a key that an SDK's retry creates causes no warning
- file: test/kits/vitest.slow.test.ts
  test: only the files and tests that a drill needs run with the oldest vitest
  failure: expected '' to match
  upgrading: The plugin for vitest refuses versions before 4.1
- file: test/kits/vitest.slow.test.ts
  test: fixtures and reasons work with the oldest vitest
  failure: results.json
  upgrading: The plugin for vitest refuses versions before 4.1
