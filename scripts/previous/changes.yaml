# The last release's tests that fail with today's build. Each new version begins with an empty list.
# CONTRIBUTING.md, "Testing the last release", explains the fields.
since: 0.10.0
changes: []
