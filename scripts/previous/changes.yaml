# The last release's tests that fail with today's build. Each new version begins with an empty list.
# DESIGN.md explains the fields.
since: 0.15.0
changes: []
