#!/usr/bin/env bash
# Vault's auto-unseal, with a KMS key in Keyspan.
# Run it in an empty folder, after `keyspan up --detach`. It needs jq.
set -euo pipefail -o noclobber
eval "$(keyspan env)"

KEY=$(keyspan key create --json | jq -r .arn)
cat > vault.hcl <<END
seal "awskms" {
  kms_key_id = "$KEY"
  endpoint   = "$AWS_ENDPOINT_URL"
}
storage "file" { path = "vault-data" }
listener "unix" { address = "vault.sock" }
disable_mlock = true
END
export VAULT_ADDR=unix://vault.sock

vault server -config vault.hcl > vault.log 2>&1 &
# the exit code 2 means running, but sealed
until vault status 2> /dev/null || [ $? = 2 ]; do sleep 1; done > /dev/null
vault operator init > recovery-keys.txt
kill $! && wait $!

# this time, Vault unseals itself with the KMS key
vault server -config vault.hcl >> vault.log 2>&1 &
until vault status > /dev/null 2>&1; do sleep 1; done
vault status
kill $! && wait $!
