#!/usr/bin/env bash
# Takes key-store-runbook.sh through the whole job with mistakes and interruptions. It runs under `keyspan check`,
# as the operator's role, after the tutorial's preparation. Each line with "=>" is an observation.
set -euo pipefail

# This `aws` forwards each request. If the request is AT_REQUEST, it then runs the command THEN.
mkdir shim
cat > shim/aws << EOF
#!/bin/bash
'$(type -P aws)' "\$@" || exit
case \$2 in create-* | delete-* | initialize-* | update-* | *connect-*) echo "\$2" >> '$PWD/requests' ;; esac
if [[ \$2 == "\${AT_REQUEST:-}" ]]; then AT_REQUEST= eval "\$THEN"; fi
EOF
chmod +x shim/aws
PATH=$PWD/shim:$PATH
SCRIPT=$PWD/key-store-runbook.sh
REQUESTS=$PWD/requests
OUTPUT=$PWD/output

# observe TITLE STAGE…: prints the exit code, and the requests that have changed something
observe() {
  local status=0
  : > "$REQUESTS"
  bash -c 'export RUNBOOK=$$; exec bash "$@"' - "$SCRIPT" "${@:2}" > "$OUTPUT" 2>&1 < /dev/null || status=$?
  cat "$OUTPUT"
  echo "=> $1: $status $(xargs < "$REQUESTS")"
}
# interrupt REQUEST STAGE: kills the script when AWS has done the request, but before the script has the answer
interrupt() { AT_REQUEST=$1 THEN='kill -KILL $RUNBOOK; exit 1' observe "$2 killed at $1" "$2"; }
describe_store() { aws kms describe-custom-key-stores --query 'CustomKeyStores[].[CloudHsmClusterId,ConnectionState]' --output text; }
observe_store() { echo "=> the store: $(describe_store | sed "s/$OLD/old/; s/$NEW/new/" | xargs)"; }
empty_folder() { cd "$(mktemp -d -p "$PWD")"; }

export ADMINS='carol dave' STORE_NAME=shop KEYS='orders invoices'
observe 'ca' ca
KEYS_BEFORE=$(cat ./*.key customerCA.crt)
observe 'ca again' ca
[[ $(cat ./*.key customerCA.crt) == "$KEYS_BEFORE" ]]
interrupt create-cluster cluster
interrupt create-hsm cluster
AWS_ROOT=manufacturer-root.crt observe 'cluster with a wrong root' cluster
# The CA is offline, and at first signs the wrong request.
mkdir offline
mv ./*-ca.key offline
observe 'cluster with an offline CA' cluster
sign() { openssl x509 -req -days 3650 -CA issuing-ca.crt -CAkey offline/issuing-ca.key -passin env:CA_PASSPHRASE -set_serial 7; }
openssl req -newkey rsa:2048 -nodes -subj /CN=other -keyout offline/other.key | sign > "$(cat cluster-id).crt"
observe 'cluster with the certificate of another key' cluster
sign < "$(cat cluster-id).csr" > "$(cat cluster-id).crt"
interrupt initialize-cluster cluster
observe 'cluster' cluster
# Dave has brought his public key, and cannot sign without a terminal. That stops the stage after two of the three registrations.
touch dave.pub
observe 'admins stopped half way' admins
rm dave.pub
observe 'admins' admins
interrupt create-custom-key-store store
observe 'store' store
interrupt create-key keys
observe 'keys' keys
observe 'the set-up again' ca cluster admins store keys

SET_UP=$PWD
OLD=$(cat cluster-id)
STORE=$(cat store-id)
export CLUSTER=$OLD STORE
unset SUBNETS
echo "=> quorums: $(cloudhsm-cli quorum token-sign list-quorum-values --cluster-id "$OLD" | jq -cS .data)"
configure-cli remove-cluster --cluster-id "$OLD"
empty_folder
CLUSTER=cluster-aaaaaaaaaaa observe 'restore with a mistyped id' restore
grep '^There is no cluster cluster-aaaaaaaaaaa ' "$OUTPUT"
interrupt create-hsm restore
interrupt create-cluster restore
observe 'restore' restore
NEW=$(cat "replacement-of-$OLD")

observe 'move without approvers' move
cp "$SET_UP"/{carol,dave}.key .
AT_REQUEST=disconnect-custom-key-store THEN='kill -TERM $RUNBOOK' observe 'move terminated' move
grep "^$STORE is connected to $OLD" "$OUTPUT"
interrupt disconnect-custom-key-store move
export DELETE_CLUSTER=$OLD
observe 'retire while the store is down' retire
grep 'The stage move connects it' "$OUTPUT"
PASSWORD_OF_ADMIN=mistyped observe 'move with a wrong password' move
observe_store
# The first check has passed when this key is created, so only a second copy can bring it along.
cat > shim-late << 'EOF'
#!/bin/bash
if [[ $2 == disconnect-custom-key-store ]]; then
  PATH=${PATH#*:} aws kms create-key --origin AWS_CLOUDHSM --custom-key-store-id "$STORE" --query KeyMetadata.Arn --output text > late-key
fi
PATH=${PATH#*:} exec aws "$@"
EOF
mkdir late
install shim-late late/aws
PATH=$PWD/late:$PATH interrupt update-custom-key-store move
LATE=$(cat late-key)
observe 'move' move
observe 'move again' move
observe_store

keyspan aws kms disable-key --key-id "$LATE"
observe 'gate with a key that cannot be tried' gate
observe 'retire with that key' retire
ACCEPT="$LATE nobody" observe 'retire with a mistyped name' retire
ACCEPT=$LATE interrupt delete-hsm retire
observe 'retire without accepting the key again' retire
keyspan aws kms enable-key --key-id "$LATE"
interrupt delete-hsm retire
interrupt delete-hsm retire
observe 'retire' retire
# The advised command must work at once, although the last backup takes time.
KEEP_BACKUP=$(grep ' modify-backup-attributes ' "$OUTPUT")
eval "$KEEP_BACKUP"
observe 'retire again' retire
CLUSTER=$NEW observe 'retire with the id from cluster-id' retire

# Loses the material of one KMS key, as the tutorial on prototyping does, and two other keys.
keyspan key-store disconnect shop
(
  # shellcheck source=/dev/null
  source "$SET_UP/runbook.sh"
  open_session --cluster-id "$NEW"
  ask 'login --username admin --role admin' "$PASSWORD_OF_ADMIN"
  approve user carol dave
  ask 'user change-password --username kmsuser --role crypto-user --approval approval.json' known123 known123
  log_out
)
as_kms_user() { CLOUDHSM_ROLE=crypto-user CLOUDHSM_PIN=kmsuser:known123 cloudhsm-cli "$@" --cluster-id "$NEW"; }
create_key() { as_kms_user key generate-symmetric aes --key-length-bytes 32 --label "$1" | jq -r '.data.key."key-reference"'; }
WANTED=$(create_key wanted)
UNWANTED=$(create_key unwanted)
BACKUP=$(keyspan backup create --cluster "$NEW")
for label in "$LATE" wanted unwanted; do as_kms_user key delete --filter attr.label="$label"; done
CLUSTER=$NEW observe 'store with a password that KMS lacks' store
CLUSTER=$NEW observe 'store repeated' store
try_key() { aws kms generate-data-key-without-plaintext --key-id "$LATE" --key-spec AES_256 > /dev/null && echo works || echo fails; }
echo "=> the key $(try_key)"
empty_folder
export CLUSTER=$NEW BACKUP
interrupt create-cluster recover
REFERENCES=$WANTED observe 'recover' recover
echo "=> the key $(try_key)"
grep "^Not copied: the key $UNWANTED " "$OUTPUT"
LISTED=$(CLOUDHSM_ROLE=admin CLOUDHSM_PIN=admin:$PASSWORD_OF_ADMIN cloudhsm-cli key list --cluster-id "$NEW")
echo "=> the other keys: $(jq -r '.data.matched_keys[].attributes["label"] | select(endswith("wanted"))' <<< "$LISTED" | xargs)"
ADVICE=$(grep ' retire$' "$OUTPUT")
: > "$REQUESTS"
DELETE_CLUSTER=$(grep -o -m 1 'cluster-[a-z0-9]*' <<< "$ADVICE" | sed -n 1p)
eval "$ADVICE"
echo "=> the advised command: $(xargs < "$REQUESTS")"
observe_store
