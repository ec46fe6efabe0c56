#!/usr/bin/env bash
# Encrypts OpenTofu's state with a KMS key in Keyspan.
# Run it after `keyspan up --detach`. It needs jq, and works in a new folder, `encrypted-state`.
set -euo pipefail -o noclobber
eval "$(keyspan env)"

# These may name your own state or backend.
unset TF_DATA_DIR TF_WORKSPACE "${!TF_CLI_ARGS_@}"
mkdir encrypted-state
cd encrypted-state

KEY=$(keyspan key create --json | jq -r .arn)
cat > main.tf <<END
terraform {
  encryption {
    key_provider "aws_kms" "keyspan" {
      kms_key_id = "$KEY"
      key_spec   = "AES_256"
      region     = "$AWS_REGION"
    }
    method "aes_gcm" "keyspan" { keys = key_provider.aws_kms.keyspan }
    state { method = method.aes_gcm.keyspan }
  }
}
output "password" { value = "swordfish" }
END
tofu init
tofu apply -auto-approve
tofu output password
