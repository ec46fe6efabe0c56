# The last release's tests that fail with today's build. Each new version begins with an empty list.
# DESIGN.md explains the fields.
since: 0.12.0
changes:
  - file: test/cli/kms/key.slow.test.ts
    test: a command gives Node.js no CA, with which it would parse its public roots
    failure: BEGIN CERTIFICATE
    reason: corrected
    why: >-
      The test spies on the options of tls.connect, which no script sees. Commands bypassed
      OpenSSL's verification of the server, and now pass it the CA.
