name: Keyspan
description: Runs an emulated CloudHSM cluster and KMS for the steps of a job
inputs:
  options:
    description: Options for `keyspan up`, such as --softhsm or --seed seed.yaml, on one or more lines
    default: ''
  run:
    description: >-
      Commands to run against Keyspan. Keyspan stops afterwards, and its log is shown if they failed. If you
      give no commands, Keyspan keeps running for the steps that follow.
    default: ''
  archive:
    description: The path of an archive of Keyspan, to use instead of downloading the release's
    default: ''
runs:
  using: composite
  steps:
    - name: Install Keyspan
      shell: bash
      env:
        ACTION_PATH: ${{ github.action_path }}
        ARCHIVE: ${{ inputs.archive }}
        REPOSITORY: ${{ github.action_repository }}
      run: '"$ACTION_PATH/scripts/install-action" >> "$GITHUB_PATH"'
    - name: Start Keyspan
      shell: bash
      env:
        OPTIONS: ${{ inputs.options }}
      run: |
        export KEYSPAN_HOME="$RUNNER_TEMP/keyspan"
        # xargs splits words and removes quotes as a shell does, but expands nothing
        printf 'up --detach --ephemeral\n%s\n' "$OPTIONS" | tr -d '\r' |
          sed -e '/^[[:space:]]*#/d' -e 's/\\$//' | xargs keyspan
    - if: inputs.run == ''
      name: Point the following steps at Keyspan
      shell: bash
      run: KEYSPAN_HOME="$RUNNER_TEMP/keyspan" keyspan env --github >> "$GITHUB_ENV"
    - if: inputs.run != ''
      name: Run
      shell: bash
      env:
        COMMANDS: ${{ inputs.run }}
      run: |
        variables=$(KEYSPAN_HOME="$RUNNER_TEMP/keyspan" keyspan env)
        eval "$variables"
        bash -eo pipefail -c "$COMMANDS"
    - if: failure()
      name: Show Keyspan's log
      shell: bash
      run: KEYSPAN_HOME="$RUNNER_TEMP/keyspan" keyspan logs
    - if: always() && inputs.run != ''
      name: Stop Keyspan
      shell: bash
      run: KEYSPAN_HOME="$RUNNER_TEMP/keyspan" keyspan down
