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
- file: test/clients/terraform.slow.test.ts
  test: Terraform applies and destroys them all
  failure: The specified KMS key does not exist
  upgrading: what AWS certainly refuses
- file: test/manual/external-key-stores.slow.test.ts
  test: the manual's examples work against the XKS proxy and KMS
  failure: differs in --xks-port
  upgrading: the running installation lacks a setting
- file: test/manual/ci-page.slow.test.ts
  test: a pipeline > can be set up by following the tutorial
  failure: injecting session-lost
  upgrading: A plain drill tries every place
- file: test/verdicts/drill/drill.slow.test.ts
  test: the service of the tutorial fails the drill, and passes once it reconnects
  failure: 3 places passed
  upgrading: name places instead of call numbers
- file: test/verdicts/drill/drill.slow.test.ts
  test: the service of the tutorial fails the drill, and passes once it reconnects
  failure: made no further call
  upgrading: A plain drill tries every place
- file: test/verdicts/drill/drill.slow.test.ts
  test: the guide's job fails the drill, because it uses a new key at once
  failure: 2 places passed
  upgrading: name places instead of call numbers
- file: test/verdicts/drill/drill.slow.test.ts
  test: an HSM takes the session keys of a Python program with it, unless it creates them again
  failure: unknown option
  upgrading: These names are gone
- file: test/verdicts/drill/drill.slow.test.ts
  test: a Java program that only retries survives throttling, but not a lost login
  failure: unknown option
  upgrading: These names are gone
- file: test/verdicts/drill/drill.slow.test.ts
  test: boto3 fails without retries, and passes with them and a grant token
  failure: unknown option
  upgrading: These names are gone
- file: test/verdicts/drill/drill.slow.test.ts
  test: an unavailable key store fails only its own keys, in a new installation
  failure: unknown option
  upgrading: These names are gone
- file: test/verdicts/drill/drill.slow.test.ts
  test: a hung command is ended with its daemons, and a failure that never fired is not a pass
  failure: unknown option
  upgrading: These names are gone
- file: test/verdicts/drill/drill.slow.test.ts
  test: a drill in which no failure strikes fails in every report
  failure: unknown option
  upgrading: These names are gone
- file: test/verdicts/drill/drill.slow.test.ts
  test: the drill stops after the normal run of "echo oops; exit 3"
  failure: unknown option
  upgrading: These names are gone
- file: test/verdicts/drill/drill.slow.test.ts
  test: the drill stops after the normal run of "true"
  failure: unknown option
  upgrading: These names are gone
- file: test/verdicts/drill/drill.slow.test.ts
  test: run --drill npm test is refused
  failure: unknown option
  upgrading: These names are gone
- file: test/verdicts/drill/drill.slow.test.ts
  test: run --drill-junit x -- true is refused
  failure: unknown option
  upgrading: These names are gone
- file: test/verdicts/drill/drill.slow.test.ts
  test: run --drill --check cloudhsm -- true is refused
  failure: unknown option
  upgrading: These names are gone
- file: test/verdicts/drill/drill.slow.test.ts
  test: run --drill --drill-report /nonexistent/x -- true is refused
  failure: unknown option
  upgrading: These names are gone
- file: test/verdicts/drill/drill.slow.test.ts
  test: Ctrl-C ends the command and leaves nothing behind
  failure: the command has started
  upgrading: These names are gone
- file: test/cli/pkcs11/trace.slow.test.ts
  test: '--check-fail fails a command with findings or without calls, but keeps its own exit
    code'
  failure: expected 252
  upgrading: These names are gone
- file: test/cli/pkcs11/trace.slow.test.ts
  test: a suite that sets up its token passes, and with a baseline only new findings fail
  failure: unknown option
  upgrading: These names are gone
- file: test/cli/pkcs11/trace.slow.test.ts
  test: '["--check-fail"] is refused before the command runs'
  failure: unknown option
  upgrading: These names are gone
- file: test/cli/pkcs11/trace.slow.test.ts
  test: '["--check-baseline","package.json"] is refused before the command runs'
  failure: unknown option
  upgrading: These names are gone
- file: test/cli/pkcs11/trace.slow.test.ts
  test: '["--check","cloudhsm","--check-baseline","package.json"] is refused before the command
    runs'
  failure: unknown option
  upgrading: These names are gone
- file: test/cli/pkcs11/trace.slow.test.ts
  test: '["--check","cloudhsm","--check-baseline","/nonexistent/old.json"] is refused before the
    command runs'
  failure: unknown option
  upgrading: These names are gone
- file: test/cli/pkcs11/trace.slow.test.ts
  test: '["--check","cloudhsm","--check-report","/nonexistent/report.json"] is refused before
    the command runs'
  failure: unknown option
  upgrading: These names are gone
- file: test/manual/runbook/runbook.slow.test.ts
  test: the runbook and its second day pass the check and the review, as printed
  failure: 'Rules: 23 passed'
  upgrading: has one more rule
- file: test/examples/xks-proxy.slow.test.ts
  test: the tutorial runs as printed
  failure: 58 clauses passed
  upgrading: has two more clauses
- file: test/manual/differences-page.slow.test.ts
  test: the page on differences prints what it shows
  failure: 'AWS check: 1 finding in 3 AWS requests. No PKCS #11 call arrived.'
  upgrading: 'A check without PKCS #11 calls begins with'
- file: test/verdicts/runner/call-advice.slow.test.ts
  test: run --cloudhsm says how to link the client
  failure: Programs that name /opt/cloudhsm
  upgrading: gets three lines of advice
- file: test/verdicts/runner/call-advice.slow.test.ts
  test: check --cloudhsm says how to link the client
  failure: Programs that name /opt/cloudhsm
  upgrading: gets three lines of advice
