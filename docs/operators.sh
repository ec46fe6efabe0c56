#!/usr/bin/env bash
# Common tasks with a cluster's users and keys, using the commands of AWS CloudHSM:
#
#     keyspan up --detach
#     eval "$(keyspan env)"
#     bash docs/operators.sh                         # on the cluster that `up` created
#     ADMIN_PASSWORD=… bash docs/operators.sh ID     # on your own, such as one from docs/ceremony.sh
#
# Files are written to the current folder. docs/guides/hsm-users.md explains each task.
set -euo pipefail

# Use the programs from the package that contains this script, wherever it is installed.
package=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
if [ -f "$package/dist/cli/keyspan.cjs" ]; then
  node=$(command -v "$package/runtime/start-node" || echo node)
  keyspan() { "$node" "$package/dist/cli/keyspan.cjs" "$@"; }
  cloudhsm-cli() { "$node" "$package/dist/cli/cloudhsm-cli.cjs" "$@"; }
fi

for program in aws jq openssl; do
  command -v "$program" > /dev/null || { echo "$program is required but not installed" >&2 && exit 1; }
done
: "${AWS_ENDPOINT_URL:?is not set: run eval \"\$(keyspan env)\" first}"

export AWS_PAGER=
# Versions of the AWS CLI before 2.13 do not read AWS_ENDPOINT_URL
aws() { command aws --endpoint-url "${AWS_ENDPOINT_URL:?}" "$@"; }
# This adds `create-cluster --mode` to versions that lack it
export AWS_DATA_PATH=${AWS_DATA_PATH:+$AWS_DATA_PATH:}$package/native-config/aws-cli
say() { printf '\n# %s\n' "$*"; }
fail() { printf '%s\n' "$*" >&2 && exit 1; }

OWN=$(keyspan status --json | jq -r '.cluster.id // empty')
ID=${1:-$OWN}
ADMIN_PASSWORD=${ADMIN_PASSWORD:-$(keyspan credentials --json | jq -r .admin.password)}
ALICE_PASSWORD=alice-has-this-one
BOB_PASSWORD=bob-has-another
# Both are in seconds. An HSM usually takes five minutes on AWS, but it can take 25.
WAIT_TIMEOUT=${WAIT_TIMEOUT:-3600}
SESSION_TIMEOUT=${SESSION_TIMEOUT:-300}
for limit in WAIT_TIMEOUT SESSION_TIMEOUT; do
  [[ ${!limit} =~ ^(0|[1-9][0-9]*)$ ]] || fail "$limit must be a whole number of seconds."
done

# These run one command as a user. Passwords are passed through the environment and pipes, because
# every user of the machine can read command lines.
admin() { CLOUDHSM_ROLE=admin CLOUDHSM_PIN="admin:$ADMIN_PASSWORD" cloudhsm-cli "$@"; }
alice() { CLOUDHSM_ROLE=crypto-user CLOUDHSM_PIN="alice:$ALICE_PASSWORD" cloudhsm-cli "$@"; }
bob() { CLOUDHSM_ROLE=crypto-user CLOUDHSM_PIN="bob:$BOB_PASSWORD" cloudhsm-cli "$@"; }
on() { "$1" "${@:2}" --cluster-id "$ID"; }

create_user() {
  printf '%s\n%s\n' "$3" "$3" | on admin user create --username "$1" --role "$2"
}

active() { cloudhsm-cli cluster hsm-info --cluster-id "${1:-$ID}" | jq '.data.hsms | length'; }
# await VALUE COMMAND…: repeats the command until it prints the value. It may fail until an HSM is up.
await() {
  local answer
  local deadline=$((SECONDS + WAIT_TIMEOUT))
  until answer=$("${@:2}") && [ "$answer" = "$1" ]; do
    ((SECONDS < deadline)) ||
      fail "Gave up on \"${*:2}\" after $WAIT_TIMEOUT seconds. Expected $1, but got ${answer:-nothing}."
    sleep 0.2
  done
}
await_active() { await "$1" active "${2:-$ID}"; }
describe() {
  aws cloudhsmv2 describe-clusters --filters "clusterIds=$1" --output text --query "$2"
}
# add_hsms CLUSTER COUNT: adds each HSM in a different zone
add_hsms() {
  local zone
  for zone in $(describe "$1" "keys(Clusters[0].SubnetMapping)[:$2]"); do
    aws cloudhsmv2 create-hsm --cluster-id "$1" --availability-zone "$zone"
  done
}

say 'Make sure that the cluster has at least two HSMs, because one is stopped later'
if [ "$(active)" -lt 2 ]; then
  add_hsms "$ID" 2
  await_active 3
fi
HSMS=$(active)

say 'Create two crypto-users'
create_user alice crypto-user "$ALICE_PASSWORD"
create_user bob crypto-user "$BOB_PASSWORD"
cloudhsm-cli user list --cluster-id "$ID" |
  jq -r '.data.users[] | [.username, .role, .["cluster-coverage"]] | @tsv'

say 'Alice creates a key and shares it with Bob, who signs with it'
on alice key generate-asymmetric-pair rsa --modulus-size-bits 2048 --public-exponent 65537 \
  --public-label signing-public --public-attributes verify=true \
  --private-label signing --private-attributes sign=true | jq -c '.data.private_key."key-info"'
on alice key share --filter attr.label=signing --username bob --role crypto-user
printf 'an order for 100 pieces\n' > order.txt
on bob crypto sign rsa-pkcs --key-filter attr.label=signing --hash-function sha256 \
  --data-path order.txt | jq -r .data.signature | openssl base64 -d -A > order.sig

say 'Anyone can verify the signature with OpenSSL'
on alice key generate-file --encoding pem --path signing.pem --filter attr.label=signing-public
openssl dgst -sha256 -verify signing.pem -signature order.sig order.txt

say 'Alice unshares the key, and Bob can no longer see it'
on alice key unshare --filter attr.label=signing --username bob --role crypto-user
seen=$(on bob key list --filter attr.label=signing | jq .data.total_key_count)
[ "$seen" = 0 ] || fail "Bob sees $seen keys"

say 'Export a key that only a trusted key may wrap'
on alice key generate-symmetric aes --label kek --key-length-bytes 32 \
  --attributes wrap=true unwrap=true > kek.json
on alice key generate-symmetric aes --label payload --key-length-bytes 32 \
  --attributes wrap-with-trusted=true > payload.json
wrap() {
  on alice key wrap aes-gcm --tag-length-bits 128 --payload-filter attr.label=payload \
    --wrapping-filter attr.label=kek --path payload.wrapped
}
if wrap; then fail 'wrapping with an untrusted key succeeded'; fi
KEK=$(jq -r '.data.key."key-reference"' kek.json)
on admin key set-attribute --filter "key-reference=$KEK" --name trusted --value true
IV=$(wrap | jq -r .data.iv)

say 'Create a related cluster from a backup: it has the same masking keys'
BACKUP=$(aws cloudhsmv2 describe-backups --filters "clusterIds=$ID,states=READY" \
  --query 'Backups[].[BackupId]' --output text | sed -n 1p)
MODE=$(keyspan backup list --json | jq -r --arg id "$BACKUP" '.[] | select(.id == $id).mode')
RELATED=$(aws cloudhsmv2 create-cluster --hsm-type hsm2m.medium --mode "$MODE" \
  --source-backup-id "$BACKUP" --subnet-ids subnet-0000000000000000a subnet-0000000000000000b \
  --query Cluster.ClusterId --output text)
await ACTIVE describe "$RELATED" 'Clusters[].State'
add_hsms "$RELATED" 2
await_active 2 "$RELATED"

say 'Replicate Alice and the trusted key to it, and unwrap the exported key there'
to_related() {
  DESTINATION_CLOUDHSM_ROLE=admin DESTINATION_CLOUDHSM_PIN="admin:$ADMIN_PASSWORD" \
    admin "$@" --source-cluster-id "$ID" --destination-cluster-id "$RELATED"
}
# Alice is already there if the backup was taken after she was created.
names() { cloudhsm-cli user list --cluster-id "$RELATED" | jq -r '.data.users[].username'; }
if ! names | grep -qx alice; then
  to_related user replicate --username alice --role crypto-user
fi
to_related key replicate --filter "key-reference=$KEK"
alice key unwrap aes-gcm --tag-length-bits 128 --iv "$IV" --filter attr.label=kek \
  --data-path payload.wrapped --label payload --key-type-class aes --cluster-id "$RELATED" \
  > unwrapped.json
check_value() { jq -r '.data.key.attributes."check-value"' "$1"; }
[ "$(check_value payload.json)" = "$(check_value unwrapped.json)" ] || fail 'the unwrapped key differs'

say 'Create a user while an HSM is stopped, so that the HSM misses it'
STOPPED=$(cloudhsm-cli cluster hsm-info --cluster-id "$ID" | jq -r '.data.hsms[-1]."hsm-id"')
coverage() {
  cloudhsm-cli user list --cluster-id "$ID" |
    jq -r --arg user "$1" '.data.users[] | select(.username == $user) | .["cluster-coverage"]'
}
keyspan hsm stop "$STOPPED"
await_active $((HSMS - 1))
create_user erin crypto-user erin-came-later
keyspan hsm start "$STOPPED"
[ "$(coverage erin)" = inconsistent ] || fail 'the stopped HSM has the user'

say 'Repeat the command to repair the user'
create_user erin crypto-user erin-came-later
[ "$(coverage erin)" = full ] || fail 'the user was not repaired'

# Approval tokens are valid only within one login, so these functions drive an interactive session.
abort_session() {
  kill "$SESSION" 2> /dev/null || true
  fail "$@"
}
begin() {
  mkfifo questions answers
  cloudhsm-cli interactive --cluster-id "$ID" < questions > answers &
  SESSION=$!
  exec 3> questions 4< answers
  rm questions answers
  ask "login --username $1 --role admin" "$2"
}
# ask COMMAND [LINE…]: sends a command and the answers to its prompts
ask() {
  local line answer=
  printf '%s\n' "$@" >&3
  while true; do
    IFS= read -r -t "$SESSION_TIMEOUT" line <&4 || abort_session "cloudhsm-cli did not answer: $1"
    answer+=$line$'\n'
    [ "$line" != '}' ] || break
  done
  printf '%s' "$answer"
  [ "$(jq .error_code <<< "$answer")" = 0 ] || abort_session "refused: $1"
}
end() {
  printf 'quit\n' >&3
  exec 3>&- 4<&-
  local deadline=$((SECONDS + SESSION_TIMEOUT))
  while kill -0 "$SESSION" 2> /dev/null; do
    ((SECONDS < deadline)) || abort_session "cloudhsm-cli did not quit within $SESSION_TIMEOUT seconds."
    sleep 0.1
  done
}

# sign USER: signs the token on standard input with that approver's private key
sign() {
  openssl base64 -d -A > token.bin
  openssl pkeyutl -sign -inkey "$1.key" -pkeyopt digest:sha256 -in token.bin | openssl base64 -A
}

say 'Create two more admins, and register an approval key for each'
for user in carol dave; do
  create_user "$user" admin "$user-approves"
  openssl genrsa -out "$user.key" 2048
  openssl rsa -in "$user.key" -pubout -out "$user.pem"
  begin "$user" "$user-approves"
  ask "quorum token-sign generate --service registration --token $user.json"
  # one token for each HSM
  for at in $(jq '.tokens | keys[]' "$user.json"); do
    signed=$(jq -r ".tokens[$at].unsigned" "$user.json" | sign "$user")
    jq ".tokens[$at].signed = \"$signed\"" "$user.json" > next.json
    mv next.json "$user.json"
  done
  ask "user change-quorum token-sign register --public-key $user.pem --signed-token $user.json"
  end
done

# approve FILE USER…: adds each user's signature to the token file
approve() {
  local user
  for user in "${@:2}"; do
    signed=$(jq -r .token "$1" | sign "$user")
    jq ".signatures += [{username: \"$user\", role: \"admin\", signature: \"$signed\"}]" "$1" > next.json
    mv next.json "$1"
  done
}

say 'Require two approvals for user management'
begin admin "$ADMIN_PASSWORD"
ask 'quorum token-sign set-quorum-value --service quorum --value 2'
ask 'quorum token-sign generate --service quorum --token change-quorum.json'
approve change-quorum.json carol dave
ask 'quorum token-sign set-quorum-value --service user --value 2 --approval change-quorum.json'
ask 'quorum token-sign list-quorum-values'

say "Change Bob's password: this fails without approvals, and succeeds with two"
CHANGE='user change-password --username bob --role crypto-user'
if (ask "$CHANGE" bobs-new-password bobs-new-password); then fail 'one admin was enough'; fi
ask 'quorum token-sign generate --service user --token change-password.json'
approve change-password.json carol dave
ask "$CHANGE --approval change-password.json" bobs-new-password bobs-new-password
end
BOB_PASSWORD=bobs-new-password
on bob key list | jq -c .error_code
say 'Done'
