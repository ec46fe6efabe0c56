# The last release's tests that fail with today's build. DESIGN.md explains the fields.
[]
