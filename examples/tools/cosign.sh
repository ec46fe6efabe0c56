#!/usr/bin/env bash
# Signs a file with cosign and a KMS key in Keyspan. It does not use Sigstore's public services, so
# the signature is not recorded in a transparency log.
# Run it in an empty folder, after `keyspan up --detach`. It needs jq.
set -euo pipefail -o noclobber
eval "$(keyspan env)"

KEY=awskms:///$(keyspan key create --usage sign --json | jq -r .arn)
echo 'release 1.0' > release.txt
cosign sign-blob --key "$KEY" --use-signing-config=false --tlog-upload=false \
  --bundle release.sigstore.json release.txt
cosign public-key --key "$KEY" > cosign.pub
cosign verify-blob --key cosign.pub --insecure-ignore-tlog \
  --bundle release.sigstore.json release.txt
