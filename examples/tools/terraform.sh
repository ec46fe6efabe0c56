#!/usr/bin/env bash
# Runs Terraform against Keyspan, and leaves your state and your backend alone.
# Run it in your configuration's folder, after `keyspan up --detach`: bash terraform.sh apply
set -euo pipefail

# A saved plan, which is a zip file, has its own backend.
for word; do
  if [[ $word =~ ^--?(out|state|state-out|backup|backend-config|chdir)(=|$) ]] ||
    { [[ -f $word ]] && cmp -s -n 2 "$word" <(echo PK); }; then
    echo "terraform.sh takes no saved plan, other state or other folder. Leave out $word." >&2
    exit 2
  fi
done

variables=$(keyspan env)
eval "$variables"

# These may name your state or your backend.
unset TF_WORKSPACE "${!TF_CLI_ARGS@}"
export TF_DATA_DIR=$PWD/.terraform/keyspan

# The copy lies beside this folder, so that a path such as ../modules still works.
copy=$(mktemp -d "$(cd -P .. && pwd)/.keyspan-XXXXXX")
trap 'rm -rf "$copy"' EXIT
tar -cf - --exclude .git --exclude .terraform --exclude '*.tfstate*' . | tar -xf - -C "$copy"
cd "$copy"

# Terraform merges override files in the order of their names.
cat > zz_keyspan_override.tf <<END
terraform {
  backend "local" { path = "$TF_DATA_DIR/keyspan.tfstate" }
}
provider "aws" {
  region     = "$AWS_REGION"
  access_key = "$AWS_ACCESS_KEY_ID"
  secret_key = "$AWS_SECRET_ACCESS_KEY"
  endpoints {}

  allowed_account_ids = null
}
END
terraform init -input=false -reconfigure > /dev/null

# The host name of S3 Control resolves only through Keyspan.
[[ $AWS_ENDPOINT_URL = https:* ]] || export HTTP_PROXY=$AWS_ENDPOINT_URL
terraform "$@"
