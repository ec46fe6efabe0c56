# The last release's tests that fail with today's build. DESIGN.md explains the fields.
- file: test/verdicts/drill/drill.slow.test.ts
  test: the guide's job fails the drill, because it uses a new key at once
  failure: which may have left a second key
  upgrading: a key that an SDK's retry creates causes no warning
- file: test/verdicts/drill/drill.slow.test.ts
  test: boto3 fails without retries, and passes with them and a grant token
  failure: which may have left a second key
  upgrading: a key that an SDK's retry creates causes no warning
