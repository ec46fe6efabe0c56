# A job template for projects that depend on Keyspan (docs/guides/ci.md). It needs a Debian-based Node.js image.
#
#   include: { project: GROUP/keyspan, file: container/gitlab.yml }
#   test:
#     extends: .keyspan
#     script: npm test
.keyspan:
  image: node:26-trixie
  variables:
    KEYSPAN_HOME: /tmp/keyspan
    # options for `keyspan up`, such as --seed seed.yaml
    KEYSPAN_OPTIONS: ''
  cache:
    key:
      files: [package-lock.json]
      prefix: keyspan
    paths: [node_modules]
  before_script:
    - apt-get update && apt-get install -y --no-install-recommends softhsm2
    - '[ -d node_modules ] || npm ci'
    - npx --no keyspan up --detach --ephemeral $KEYSPAN_OPTIONS
    - eval "$(npx --no keyspan env)"
  after_script:
    - '[ "$CI_JOB_STATUS" = success ] || npx --no keyspan logs'
    - npx --no keyspan down
