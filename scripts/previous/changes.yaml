# The last release's tests that fail with today's build. Each new version begins with an empty list.
# DESIGN.md explains the fields.
since: 0.14.0
changes:
  - file: test/verdicts/drill/report-text.slow.test.ts
    test: several later calls are a table, and a row without a run says what to do
    failure: 'Not tried with'
    reason: wording
    why: The report has further lines, which name the places that the drill has not tried.
  - file: test/verdicts/drill/report-text.slow.test.ts
    test: a command that cannot run twice is told why the drill fails
    failure: 'Not tried with'
    reason: wording
    why: The report has further lines, which name the places that the drill has not tried.
  - file: test/verdicts/drill/report-text.slow.test.ts
    test: a program that stops creating keys is told how many it has made
    failure: 'Not tried with'
    reason: wording
    why: The report has further lines, which name the places that the drill has not tried.
  - file: test/verdicts/drill/short-pages.slow.test.ts
    test: over JSON, the first page is empty and later ones have one item
    failure: '0,0,1,1'
    reason: corrected
    why: With one empty page, a program that read only two pages passed.
  - file: test/verdicts/drill/short-pages.slow.test.ts
    test: over CBOR, the first page is empty and later ones have one item
    failure: '0,0,1,1'
    reason: corrected
    why: With one empty page, a program that read only two pages passed.
  - file: test/verdicts/drill/short-pages.slow.test.ts
    test: over the WebSocket, the first page is empty and later ones have one item
    failure: '0,0,1,1'
    reason: corrected
    why: With one empty page, a program that read only two pages passed.
