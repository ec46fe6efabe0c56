#!/usr/bin/env bash
# A runbook for an AWS CloudHSM cluster that backs a KMS key store. docs/tutorials/a-key-store-runbook.md explains it.
# It needs Linux, the AWS CLI, cloudhsm-cli, configure-cli, openssl and jq, and runbook.sh and compare-clusters.sh beside it.
case ${BASH_VERSION:-0.0} in
  [0-3].* | 4.[0-3].*) echo "key-store-runbook.sh needs bash 4.4 or newer, but runs under ${BASH_VERSION:-another shell}." >&2 && exit 2 ;;
esac
set -Eeuo pipefail
shopt -s inherit_errexit

USAGE='Usage: AWS_REGION=… bash key-store-runbook.sh STAGE…

stage    needs                                  does
ca       CA_PASSPHRASE                          creates a root CA and an issuing CA
cluster  SUBNETS AWS_ROOT MANUFACTURER_ROOT     creates, verifies, initializes and activates a cluster
admins   ADMINS                                 creates more admins, and requires two approvals for each change
store    STORE_NAME                             creates kmsuser and the key store, and connects the store
keys     KEYS                                   creates a KMS key and an alias for each name
restore  CLUSTER [BACKUP] [SUBNETS]             creates a new cluster from a backup
prepare  the same as move                       copies what the new cluster lacks, and tries a move up to its outage
move     CLUSTER STORE [NEW_CLUSTER] [ACCEPT]   does the same, and then moves the key store to the new cluster
         [GIVE_UP_KEYS]
gate     CLUSTER [NEW_CLUSTER] [ACCEPT]         says whether the old cluster may go
retire   CLUSTER [NEW_CLUSTER] [ACCEPT]         DELETES the old cluster, if the gate says yes
recover  CLUSTER BACKUP [STORE] [REFERENCES]    copies lost key material from a backup into the cluster

Run all stages in one folder, where they keep keys, certificates and ids. After an interruption, run the same stage again.
To call off a replacement, run retire with the two clusters swapped.
The script asks for the passwords that it needs, unless you export PASSWORD_OF_NAME, with the name in capitals.
The exit code is 0 for success, 1 if a comparison says no, and 2 after an error.'
STAGES=' ca cluster admins store keys restore prepare move gate retire recover '
SIGNALS=(INT TERM HUP QUIT PIPE)
# for how many seconds KMS may show a key store's earlier state
STALE_TIME=300
# After a move, the script tries at most this many keys until one works.
KEYS_TO_TRY=25

stop() {
  printf '%s\n' "$@" >&2
  exit 2
}
if [[ $* == --help ]]; then echo "$USAGE" && exit; fi
(($# > 0)) || stop "$USAGE"
for stage; do
  [[ $stage =~ ^[a-z]+$ && $STAGES == *" $stage "* ]] || stop "There is no stage $stage." '' "$USAGE"
done
[[ -n ${AWS_REGION:-} ]] || stop 'Export AWS_REGION, with the region of the cluster.'
SCRIPTS=$(dirname "${BASH_SOURCE[0]}")
for script in runbook.sh compare-clusters.sh; do
  [[ -f $SCRIPTS/$script ]] || stop "Copy $script into $SCRIPTS, beside this script."
done

# shellcheck source=SCRIPTDIR/runbook.sh
source "$SCRIPTS/runbook.sh"
declare -F runbook_classify > /dev/null || stop "$SCRIPTS/runbook.sh is older than this script. Copy both from the same release."
# Exit code 1 is reserved for a comparison that says no.
fail() { stop "$@"; }
# Older versions of the AWS CLI ignore these two variables.
aws() { command aws "$@" --region "$AWS_REGION" ${AWS_ENDPOINT_URL:+--endpoint-url "$AWS_ENDPOINT_URL"}; }

# read_aws WORD…: for a request that changes nothing, and can therefore always be repeated
read_aws() { runbook_retry aws "$@"; }
# find_result STATUS: classifies the request whose errors are in $WORK/errors
find_result() { runbook_classify "$1" "$(< "$WORK/errors")"; }
# step TEXT: says what the script is doing, for the message of a stop. A file carries it out of subshells.
step() { echo "$1" > "$WORK/step"; }
# note_result KIND TEXT: adds a line to what the stage prepare lists as "proved" or "untested"
note_result() { echo "  - $2" >> "$WORK/$1"; }

# Input

# need VARIABLE MEANING
need() { [[ -n ${!1:-} ]] || fail "The stage $STAGE needs $1: $2."; }
require_programs() {
  local program
  for program; do
    type -P "$program" > /dev/null || fail "$program is not on the PATH."
  done
}
# check_format VARIABLE PATTERN DESCRIPTION
check_format() { [[ ${!1:-} =~ ^($2)?$ ]] || fail "$1 must be $3."; }
check_variables() {
  check_format CLUSTER 'cluster-[a-z0-9]+' "a cluster's id"
  check_format NEW_CLUSTER 'cluster-[a-z0-9]+' "a cluster's id"
  check_format BACKUP 'backup-[a-z0-9]+' "a backup's id"
  check_format STORE 'cks-[a-z0-9]+' "a key store's id"
  check_format SUBNETS 'subnet-[a-z0-9]+( +subnet-[a-z0-9]+)+' 'the ids of at least two subnets, separated by spaces'
  check_format ADMINS '[a-z0-9_]+( +[a-z0-9_]+)+' 'at least two names of lower-case letters, digits and _, separated by spaces'
  check_format STORE_NAME '[A-Za-z0-9_-]+' 'a name of letters, digits, - and _'
  check_format KEYS '[A-Za-z0-9_-]+( +[A-Za-z0-9_-]+)*' 'names of letters, digits, - and _, separated by spaces'
  check_format REFERENCES '0x[0-9a-f]+( +0x[0-9a-f]+)*' "keys' references, separated by spaces"
  check_format VERIFY_HSM 'yes|no' 'yes or no'
  check_format ALLOW_SHORT_CERTIFICATE 'yes|no' 'yes or no'
  check_format ALLOW_LONG_CHAIN 'yes|no' 'yes or no'
}
# The AWS CLI wants file:// before a file's name, so operators write it in these variables too.
strip_file_schemes() {
  local variable
  for variable in CLUSTER_CA AWS_ROOT MANUFACTURER_ROOT; do
    if [[ ${!variable:-} =~ ^fileb?://(.+) ]]; then printf -v "$variable" %s "${BASH_REMATCH[1]/#\~\//${HOME:-}/}"; fi
  done
}
# need_file VARIABLE MEANING [ADVICE…]
need_file() { [[ -f ${!1:-} ]] || fail "The stage $STAGE needs $1: $2.${!1:+ There is no file ${!1}.}" "${@:3}"; }
# remember FILE TEXT: an interruption leaves either the whole text or none
remember() {
  printf '%s\n' "$2" > "$1.part"
  mv "$1.part" "$1"
}
# recall VARIABLE FILE: reads the variable from the file, unless it is set
recall() { if [[ -z ${!1:-} && -f $2 ]]; then read -r "${1?}" < "$2"; fi; }

# Passwords

# AWS has no endpoint without TLS.
is_rehearsal() { [[ ${AWS_ENDPOINT_URL:-} =~ ^http://(127\.0\.0\.1|localhost|\[::1\]):[0-9]+/?$ ]]; }
# need_secret VARIABLE: asks twice, because a typing error could lock a user, or set a password that nobody knows
need_secret() {
  local first second
  if [[ -z ${!1:-} ]]; then
    [[ -t 0 ]] || fail "The stage $STAGE needs $1. Export it, or run the stage at a terminal."
    IFS= read -rsp "$1: " first && echo >&2
    IFS= read -rsp "$1 again: " second && echo >&2
    [[ -n $first && $first == "$second" ]] || fail 'The two entries differ, or are empty.'
    printf -v "$1" %s "$first"
  fi
  export "${1?}"
}
# need_new_secret VARIABLE: for a secret that the stage sets
need_new_secret() {
  need_secret "$1"
  local secret=${!1}
  [[ ${secret,,} != *rehears* ]] || is_rehearsal || fail "$1 is a rehearsal's password, which anyone can read in the tutorial. Choose your own."
}
need_new_password() {
  local variable=PASSWORD_OF_${1^^}
  need_new_secret "$variable"
  [[ ${!variable} =~ ^[^:]{8,32}$ ]] || fail "$variable must have 8 to 32 characters, and no colon."
  warn_of_quoting "$variable"
}
needs_quoting() { [[ ! $1 =~ ^[A-Za-z0-9][A-Za-z0-9_-]*$ ]]; }
# warn_of_quoting VARIABLE: warns only once
warn_of_quoting() {
  if [[ -e $WORK/warned-of-$1 ]] || ! needs_quoting "${!1}"; then return 0; fi
  touch "$WORK/warned-of-$1"
  echo "Warning: $1 has characters that need quotes in cloudhsm-cli interactive, and AWS does not document quoting there." >&2
  echo 'A password that is read wrongly can lock its user. Prefer letters, digits, _ and -, beginning with a letter or digit.' >&2
}
# name_password USER: a restored cluster has the passwords of its backup, so it can have variables of its own
name_password() {
  local usual=PASSWORD_OF_${1^^} special=''
  if [[ $CLUSTER == "${NEW_CLUSTER:-}" ]]; then special=NEW_$usual; fi
  if [[ $CLUSTER == "${CLONE:-}" ]]; then special=BACKUP_$usual; fi
  if [[ -n $special && -n ${!special:-} ]]; then echo "$special"; else echo "$usual"; fi
}
# explain_login USER: for an error that may be a refused login
explain_login() {
  local variable
  variable=$(name_password "$1")
  echo "If the login has failed, check $variable first, because wrong passwords lock a user."
  [[ $variable == PASSWORD_OF_* ]] || return 0
  if [[ $CLUSTER == "${NEW_CLUSTER:-}" ]]; then echo "$CLUSTER has the passwords of its backup. If this one differs, export NEW_$variable."; fi
  if [[ $CLUSTER == "${CLONE:-}" ]]; then echo "$CLUSTER has the passwords of its backup. If this one differs, export BACKUP_$variable."; fi
}
# This replaces the function of runbook.sh, so that no stage has a built-in password.
password() {
  local variable
  variable=$(name_password "$1")
  printf '%s\n' "${!variable}"
}
# password_option PASSWORD: for a line of an interactive session, where the list of processes does not show it
password_option() {
  if needs_quoting "$1"; then echo "--password='${1//\'/\'\\\'\'}'"; else echo "--password $1"; fi
}

# Clusters. As in runbook.sh, the functions work on $CLUSTER.

# on CLUSTER COMMAND…: runs the command for another cluster
on() {
  local CLUSTER=$1
  "${@:2}"
}
# read_cluster: describes the cluster for `field`. The description is null if AWS does not list the cluster.
read_cluster() { read_aws cloudhsmv2 describe-clusters --filters clusterIds="$CLUSTER" --output json --query 'Clusters[0]' > "$WORK/$CLUSTER"; }
field() { jq -r "$1" "$WORK/$CLUSTER"; }
count_hsms() { field '.Hsms // [] | length'; }
count_active_hsms() { field '[.Hsms[]? | select(.State == "ACTIVE")] | length'; }
list_active_zones() { field '[.Hsms[]? | select(.State == "ACTIVE").AvailabilityZone] | unique[]'; }
is_gone() { [[ $(field .State) =~ ^(null|DELETED)$ ]]; }
require_cluster() {
  read_cluster
  if is_gone; then fail "$CLUSTER is deleted, or is not in $AWS_REGION."; fi
}
# An HSM that is joining would miss a change to users for ever.
await_hsms() {
  read_cluster
  [[ $(field 'any(.Hsms[]?; .State | endswith("IN_PROGRESS"))') == true ]] || return 0
  await "the HSMs of $CLUSTER" 0 cluster "length(Hsms[?ends_with(State, 'IN_PROGRESS')])"
  read_cluster
}
# Prints an active HSM without which the cluster still has active HSMs in two zones, or nothing.
find_spare_hsm() {
  field '[.Hsms[]? | select(.State == "ACTIVE")] | select(length > 2) | group_by(.AvailabilityZone) | max_by(length)[-1].HsmId'
}
explain_quota() {
  local id
  read_cluster
  echo 'If you have reached your quota of HSMs, ask AWS to raise it, or make room. Then repeat the stage.'
  id=$(find_spare_hsm)
  if [[ -n $id ]]; then
    echo "$CLUSTER keeps working without this HSM:"
  else
    id=$(field 'first(.Hsms[]? | select(.State == "DEGRADED")).HsmId')
    if [[ -z $id ]]; then echo "$CLUSTER has no HSM to spare. Run delete-hsm for another cluster." && return 0; fi
    echo 'This HSM is degraded. If you delete it, any key that is on no other HSM and in no backup is lost for good:'
  fi
  echo "  aws cloudhsmv2 delete-hsm --region $AWS_REGION --cluster-id $CLUSTER --hsm-id $id"
}
add_hsm_in() {
  local id
  step "adding an HSM to $CLUSTER"
  echo "Adding an HSM to $CLUSTER in $1. Each HSM is billed by the hour."
  if ! id=$(query Hsm.HsmId cloudhsmv2 create-hsm --cluster-id "$CLUSTER" --availability-zone "$1"); then
    # AWS does not document its error for the quota.
    if [[ $STAGE == restore ]]; then on "$OLD_CLUSTER" explain_quota >&2; fi
    fail "Could not add an HSM to $CLUSTER."
  fi
  await "$id" ACTIVE cluster "Hsms[?HsmId=='$id'].State"
  read_cluster
}
# Prints the command that adds an HSM to CLUSTER, if possible in a zone that has no active one. AWS then takes a backup too.
print_hsm_command() {
  local zone
  zone=$(field '(.SubnetMapping | keys) - [.Hsms[]? | select(.State == "ACTIVE").AvailabilityZone] + (.SubnetMapping | keys) | .[0]')
  echo "aws cloudhsmv2 create-hsm --region $AWS_REGION --cluster-id $CLUSTER --availability-zone $zone"
}
# ensure_zones COUNT: adds HSMs until that many zones have an active one
ensure_zones() {
  local zone
  await_hsms
  for zone in $(field '(.SubnetMapping | keys) - [.Hsms[].AvailabilityZone] | .[]'); do
    if (($(list_active_zones | wc -l) < $1)); then add_hsm_in "$zone"; fi
  done
  (($(list_active_zones | wc -l) >= $1)) || fail "$CLUSTER needs active HSMs in $1 zones. Replace its degraded HSMs."
}
# CreateCluster has no idempotency token. A tag lets a repeated stage find the cluster, even if AWS's answer was lost.
TAG=key-store-runbook
# find_tagged PURPOSE: prints the newest cluster with that tag, and with the BACKUP and SUBNETS that are set
find_tagged() {
  read_aws cloudhsmv2 describe-clusters --output json |
    jq -r --arg key "$TAG" --arg purpose "$1" --arg backup "${BACKUP:-}" --arg subnets "${SUBNETS:-}" '.Clusters | map(select(
      (.State | startswith("DELETE") | not) and any(.TagList[]?; .Key == $key and .Value == $purpose)
      and ($backup == "" or .SourceBackupId == $backup)
      and ($subnets == "" or ([.SubnetMapping[]] | sort) == ([$subnets | splits(" +")] | sort))
    )) | max_by(.CreateTimestamp).ClusterId // ""'
}
# create_tagged PURPOSE TAGS MODE OPTION…: prints the id of a new cluster in SUBNETS
create_tagged() {
  local subnets tags
  read -ra subnets <<< "$SUBNETS"
  # AWS sets its own tags, and refuses them in a request.
  tags=$(jq -c --arg key "$TAG" --arg purpose "$1" \
    'map(select(.Key != $key and (.Key | startswith("aws:") | not)) | .Value //= "") + [{Key: $key, Value: $purpose}]' <<< "$2")
  query Cluster.ClusterId cloudhsmv2 create-cluster --hsm-type hsm2m.medium --mode "$3" --subnet-ids "${subnets[@]}" --tag-list "$tags" "${@:4}" ||
    fail 'Could not create the cluster. If the AWS CLI does not know the option --mode, it is too old.'
}

# The CloudHSM CLI

CLI_CONFIG=$(dirname "$(type -P configure-cli)")/../etc/cloudhsm-cli.cfg
needs_sudo() { [[ -e $CLI_CONFIG && ! -w $CLI_CONFIG ]]; }
configure_cli() { if needs_sudo; then sudo "$(type -P configure-cli)" "$@"; else configure-cli "$@"; fi; }
format_configure_cli() { if needs_sudo; then echo "sudo $(type -P configure-cli)"; else echo configure-cli; fi; }
call_hsm() { cloudhsm-cli "$@" --cluster-id "$CLUSTER" > "$WORK/answer" 2> "$WORK/errors" && grep -q '"error_code": *0' "$WORK/answer"; }
# hsm WORD…: prints the data of the answer. It tries twice, unless it logs in, because a failed login counts toward a lockout.
hsm() {
  if ! call_hsm "$@" && { [[ -n ${CLOUDHSM_PIN:-} ]] || ! { sleep 1 && call_hsm "$@"; }; }; then
    fail "$(cat "$WORK/answer" "$WORK/errors")" "cloudhsm-cli $1 $2 has failed in $CLUSTER." ${CLOUDHSM_PIN:+"$(explain_login "${CLOUDHSM_PIN%%:*}")"}
  fi
  jq .data "$WORK/answer"
}
# Sets CLUSTER_CA to the file with the cluster's trust anchor.
need_trust_anchor() {
  if [[ -z ${CLUSTER_CA:-} && ! -f customerCA.crt && -s $WORK/store ]]; then
    remember customerCA.crt "$(store_field .TrustAnchorCertificate)"
  fi
  CLUSTER_CA=${CLUSTER_CA:-customerCA.crt}
  need_file CLUSTER_CA "the file of the cluster's trust anchor" 'For a new cluster, run the stage ca.'
  CLUSTER_CA=$(realpath "$CLUSTER_CA")
}
# Adds the cluster to the CLI's configuration, unless the CLI reaches it already.
reach() {
  local subcommand=(add-cluster)
  step "connecting cloudhsm-cli to $CLUSTER"
  if call_hsm user list < /dev/null; then return 0; fi
  need_trust_anchor
  # A new installation has a placeholder, which the first cluster must replace.
  if grep -qs %%HSM_IP_ADDRESS%% "$CLI_CONFIG"; then subcommand=(); fi
  # This fails if the cluster is configured already, and only the first call was lost.
  configure_cli "${subcommand[@]}" --cluster-id "$CLUSTER" --region "$AWS_REGION" --hsm-ca-cert "$CLUSTER_CA" || true
  if ! call_hsm user list < /dev/null; then
    fail "$(cat "$WORK/answer" "$WORK/errors")" \
      "cloudhsm-cli cannot reach $CLUSTER. Add this machine to the security group $(field .SecurityGroup), and repeat the stage." \
      "Also check that $CLUSTER_CA is the cluster's trust anchor. If the cluster enforces mutual TLS, configure a client certificate."
  fi
}
# The CLI lists and copies keys only if they are on two HSMs, unless that check is off.
reach_keys() {
  reach
  (($(count_active_hsms) < 2)) || return 0
  configure_cli --cluster-id "$CLUSTER" --region "$AWS_REGION" --disable-key-availability-check ||
    fail 'Could not turn off the key availability check. Add a second HSM instead:' "  $(print_hsm_command)"
  echo "$CLUSTER has only one active HSM, so the key availability check of this machine's cloudhsm-cli is now off for it, and stays off."
  echo 'When the cluster has two HSMs, turn it on again:'
  echo "  $(format_configure_cli) --cluster-id $CLUSTER --region $AWS_REGION --enable-key-availability-check"
}

# Users and approvals

# list_users CONDITION: prints the names of the users that meet a jq condition
list_users() { hsm user list | jq -r ".users[] | select($1) | .username"; }
# has_user NAME ROLE
has_user() {
  local found
  found=$(list_users "(.username | ascii_downcase) == \"$1\" and .role == \"$2\"") || exit 2
  [[ -n $found ]]
}
quorum_value() { hsm quorum token-sign list-quorum-values | jq -r ".$1"; }
require_consistency() {
  local names
  names=$(list_users 'any(.. | strings; . == "inconsistent")')
  [[ -z $names ]] || fail "The HSMs of $CLUSTER disagree about these users. Repair them, and repeat the stage." "$names"
}
# Sets ADMIN to an admin as whom the script can log in, or to nothing.
find_admin() {
  local names variable
  names=$(list_users '.role == "admin" and (.locked | tostring) == "false" and all(.mfa[]?; .status == "disabled")')
  for ADMIN in $names; do
    variable=$(name_password "$ADMIN")
    if [[ -n ${!variable:-} ]]; then return 0; fi
  done
  ADMIN=''
  [[ -n $names && -t 0 ]] || return 0
  read -rp "Log in to $CLUSTER as which admin (${names//$'\n'/, }), or press Enter for none? " ADMIN
  [[ -n $ADMIN ]] || return 0
  grep -qxF -- "$ADMIN" <<< "$names" || fail "$ADMIN is not one of these admins."
  need_secret "$(name_password "$ADMIN")"
}
need_admin() {
  find_admin
  [[ -n $ADMIN ]] ||
    fail "The stage $STAGE needs PASSWORD_OF_NAME, such as PASSWORD_OF_ADMIN, for an unlocked admin of $CLUSTER who has no second factor."
}
open_cluster_session() {
  # An interrupted run can have left these pipes.
  if [[ -p questions ]]; then rm questions; fi
  if [[ -p answers ]]; then rm answers; fi
  open_session --cluster-id "$CLUSTER"
}
log_in_to_cluster() {
  warn_of_quoting "$(name_password "$1")"
  open_cluster_session
  try_to_ask "login --username $1 --role admin $(password_option "$(password "$1")")" || abort_session "$(explain_login "$1")"
}
# sign_token KEY TOKEN: the token is already a SHA-256 digest
sign_token() { openssl base64 -d -A <<< "$2" | openssl pkeyutl -sign -inkey "$1" -pkeyopt digest:sha256 | openssl base64 -A; }
# edit_json FILE JQ_ARGUMENT…
edit_json() {
  local edited
  edited=$(jq "${@:2}" "$1")
  remember "$1" "$edited"
}
# new_key FILE BITS [OPTION…]: never replaces a key
new_key() {
  [[ ! -f $1 ]] || return 0
  (umask 077 && openssl genrsa "${@:3}" -out "$1.part" "$2")
  mv "$1.part" "$1"
}
register_approval_key() {
  local token signature
  new_key "$1.key" 2048
  openssl pkey -in "$1.key" -pubout -out "$1.pem"
  log_in_to_cluster "$1"
  ask 'quorum token-sign generate --service registration --token registration.json'
  for token in $(jq -r '.tokens[].unsigned' registration.json); do
    signature=$(sign_token "$1.key" "$token")
    # shellcheck disable=SC2016 # these are jq's variables
    edit_json registration.json --arg token "$token" --arg signature "$signature" '(.tokens[] | select(.unsigned == $token)).signed = $signature'
  done
  ask "user change-quorum token-sign register --public-key $1.pem --signed-token registration.json"
  log_out
}
count_signatures() { jq '.signatures | length' approval.json; }
# add_signature NAME SIGNATURE: replaces an earlier signature of that admin
add_signature() {
  # shellcheck disable=SC2016 # these are jq's variables
  edit_json approval.json --arg name "$1" --arg signature "$2" \
    '.signatures |= map(select(.username != $name)) + [{username: $name, role: "admin", signature: $signature}]'
}
# explain_signing COUNT APPROVER…
explain_signing() {
  echo "Within ten minutes, $1 of these admins must approve: ${*:2}. Each runs this beside their key, with their name as NAME:"
  echo "  echo NAME \$(echo $(jq -r .token approval.json) | openssl base64 -d -A |"
  echo '    openssl pkeyutl -sign -inkey NAME.key -pkeyopt digest:sha256 | openssl base64 -A)'
}
# ask_for_signature APPROVER…
ask_for_signature() {
  local name signature
  read -rp "Paste the line that one admin has got, or press Enter if they have signed $PWD/approval.json itself: " name signature
  if [[ " $* " == *" $name "* && $signature =~ ^[A-Za-z0-9+/]{342}==$ ]]; then
    add_signature "$name" "$signature"
  elif [[ -n $name ]]; then
    echo "The line must have one of these names, and then a signature of 344 characters: $*." >&2
  fi
}
# collect_approvals COUNT APPROVER…: signs with the keys in this folder, and waits for the other approvers
collect_approvals() {
  local name signature
  for name in "${@:2}"; do
    if [[ ! -f $name.key ]] || (($(count_signatures) >= $1)); then continue; fi
    signature=$(sign_token "$name.key" "$(jq -r .token approval.json)")
    add_signature "$name" "$signature"
  done
  (($(count_signatures) < $1)) || return 0
  [[ -t 0 ]] || abort_session "The stage $STAGE needs the approval of $1 of these admins: ${*:2}." \
    'Run it at a terminal, where it waits for their signatures, or put their keys into this folder as NAME.key.'
  IS_PASTED=yes
  explain_signing "$@" >&2
  while (($(count_signatures) < $1)); do ask_for_signature "${@:2}"; done
}
# An admin can have only one token for a service, and an interrupted run can have left one.
# AWS does not document the answer if there is none, so a refusal does not end the session.
discard_tokens() (
  # shellcheck disable=SC2317,SC2329 # ask calls it
  abort_session() { exit 0; }
  ask 'quorum token-sign delete --scope user'
)
# Like ask, but a refusal does not end the session.
try_to_ask() (
  # shellcheck disable=SC2317,SC2329 # ask calls it
  abort_session() { printf '%s\n' "$@" >&2 && exit 1; }
  ask "$@"
)
# ask_with_approvals SERVICE COMMAND COUNT APPROVER…: a person's mistake gets two more tries, because it must not prolong an outage
ask_with_approvals() {
  local tries IS_PASTED
  for tries in 2 1 0; do
    IS_PASTED=''
    discard_tokens
    ask "quorum token-sign generate --service $1 --token approval.json"
    collect_approvals "${@:3}"
    if [[ -z $IS_PASTED ]] || ((tries == 0)); then break; fi
    if try_to_ask "$2"; then return 0; fi
    echo 'A signature may be wrong or too old, or may have the wrong name. The admins must sign a new token.' >&2
  done
  ask "$2"
}
# administer SERVICE COMMAND [PASSWORD]: runs the command as ADMIN, with approvals if its service needs them
administer() {
  local needed approvers option
  needed=$(quorum_value "$1")
  [[ $needed =~ ^[0-9]+$ ]] || fail "The HSMs of $CLUSTER disagree about the quorum value of the service $1."
  approvers=$(list_users '.role == "admin" and any(.quorum[]?; .status == "enabled")')
  log_in_to_cluster "$ADMIN"
  option=${3:+ $(password_option "$3")}
  if ((needed > 1)); then
    # shellcheck disable=SC2086 # one word for each name
    ask_with_approvals "$1" "$2 --approval approval.json$option" "$needed" $approvers
  else
    ask "$2$option"
  fi
  log_out
}

# Copying keys

# list_keys ADMIN: prints a line of "REFERENCE LABEL" for each key. The label is in JSON.
list_keys() {
  # A cluster has at most 16,666 keys.
  as admin "$1" hsm key list --max-items 16666 | jq -r '
    if (.matched_keys | length) != .total_key_count then error("key list has not returned every key") else . end
    | .matched_keys[] | "\(."key-reference") \(.attributes["label"] // "" | tojson)"'
}
# find_missing_keys: writes $WORK/missing, with the keys of SOURCE that TARGET lacks
find_missing_keys() {
  on "$SOURCE" list_keys "$SOURCE_ADMIN" | LC_ALL=C sort > "$WORK/source-keys"
  on "$TARGET" list_keys "$TARGET_ADMIN" | LC_ALL=C sort > "$WORK/target-keys"
  LC_ALL=C comm -23 "$WORK/source-keys" "$WORK/target-keys" > "$WORK/missing"
}
# replicate DESCRIPTION WORD…: copies a key or user from SOURCE to TARGET. Call find_missing_keys first, which stops at a wrong password.
replicate() {
  local answer
  if answer=$(DESTINATION_CLOUDHSM_ROLE=admin DESTINATION_CLOUDHSM_PIN=$TARGET_ADMIN:$(on "$TARGET" password "$TARGET_ADMIN") \
    on "$SOURCE" as admin "$SOURCE_ADMIN" cloudhsm-cli "${@:2}" --source-cluster-id "$SOURCE" --destination-cluster-id "$TARGET" < /dev/null) &&
    grep -q '"error_code": *0' <<< "$answer"; then
    echo "Copied $1 to $TARGET."
    echo "$2" >> "$WORK/copied"
  else
    printf '%s\n' "$answer" "Could not copy $1 to $TARGET."
    echo "$1" >> "$WORK/failed-copies"
    return 1
  fi
}
explain_backups() {
  echo 'AWS takes one every 24 hours, and whenever an HSM is added or deleted. An added HSM is billed by the hour, and counts'
  echo 'toward your quota, so delete it when the backup is ready. At the quota, delete a spare HSM of this cluster instead.'
}
# Call it after each round of copies. It sends no request, because it also runs during an outage.
warn_of_copies() {
  [[ -s $WORK/copied ]] || return 0
  if grep -qx key "$WORK/copied"; then touch "$WORK/has-copied-key"; fi
  rm "$WORK/copied"
  touch "copied-to-$TARGET"
  echo "No backup of $TARGET has these copies yet."
  explain_backups
  echo 'To get a backup, run this when the stage has ended:'
  echo "  $(on "$TARGET" print_hsm_command)"
}
copy_key() { replicate "the key $1" key replicate --filter key-reference="$1"; }
list_roles() { hsm user list | jq -r '.users[] | select(.role | startswith("internal") | not) | "\(.username) \(.role)"' | LC_ALL=C sort; }
copy_once() {
  local name role reference quorum
  : > "$WORK/failed-copies"
  find_missing_keys
  on "$SOURCE" list_roles > "$WORK/source-users"
  on "$TARGET" list_roles > "$WORK/target-users"
  quorum=$(on "$TARGET" quorum_value user)
  while read -r name role; do
    if [[ $quorum == 1 ]]; then
      replicate "the $role $name" user replicate --username "$name" --role "$role" || true
    else
      echo "$TARGET lacks the $role $name. Run user create with --approval there, because user replicate has no such option."
    fi
  done < <(LC_ALL=C comm -23 "$WORK/source-users" "$WORK/target-users")
  while read -r reference _; do copy_key "$reference" || true; done < "$WORK/missing"
}
# A failed copy may have worked, so the second round lists everything again. It goes on after that, because the comparisons decide.
copy_missing() {
  [[ -n $SOURCE_ADMIN ]] || return 0
  step "copying keys and users to $TARGET"
  copy_once
  if [[ -s $WORK/failed-copies ]]; then
    echo 'Trying again.'
    sleep 1
    copy_once
  fi
  warn_of_copies
}
# compare ARGUMENT…: ends the script unless the answer is yes
compare() { bash "$SCRIPTS/compare-clusters.sh" "$@" || exit "$(($? == 1 ? 1 : 2))"; }

# The key store

# find_store FIELD VALUE: describes that key store for `store_field`, and fails if there is none
find_store() {
  read_aws kms describe-custom-key-stores --output json > "$WORK/stores" || exit 2
  jq --arg field "$1" --arg value "$2" '.CustomKeyStores[] | select(.[$field] == $value)' "$WORK/stores" > "$WORK/store" || exit 2
  [[ -s $WORK/store ]]
}
store_field() { jq -r "$1" "$WORK/store"; }
store_state() { store_field .ConnectionState; }

# KMS is eventually consistent, so a description can show an earlier state. These files in $WORK hold what the script knows better:
#   sent-ACTION      the results of the requests that have or may have changed the store
#   store-before     the description from before the disconnection. Seeing it again proves nothing
#   disconnected     the script has seen its disconnection, or an earlier run may have made one
read_store() {
  find_store CustomKeyStoreId "$STORE" || fail "There is no key store $STORE in $AWS_REGION."
  if [[ -e $WORK/sent-disconnect && $(store_state) == DISCONNECT* ]]; then mv "$WORK/sent-disconnect" "$WORK/disconnected"; fi
}
may_be_disconnected() { [[ -e $WORK/sent-disconnect || -e $WORK/disconnected ]]; }
# await_store [RESULT]: waits until the store is neither connecting nor disconnecting, and meets the jq condition RESULT
await_store() {
  local deadline=$((SECONDS + WAIT_TIMEOUT)) changing=$SECONDS
  while true; do
    read_store
    if [[ $(store_state) == *ING ]]; then
      changing=$SECONDS
    elif [[ $(store_field "${1:-true}") == true ]]; then
      return 0
    fi
    ((SECONDS < deadline && SECONDS < changing + STALE_TIME)) ||
      fail "Gave up waiting for $STORE, which KMS still lists as $(store_state) on $(store_field .CloudHsmClusterId)."
    sleep "$POLL"
  done
}
# send_change ACTION [OPTION…]: a signal waits for the answer, or the request could take effect after the script's last look at the store
send_change() (
  local status=0 result
  trap '' "${SIGNALS[@]}"
  aws kms "$1-custom-key-store" --custom-key-store-id "$STORE" "${@:2}" > /dev/null 2> "$WORK/errors" || status=$?
  result=$(find_result "$status")
  [[ $result == refused* ]] || echo "$result" >> "$WORK/sent-$1"
  cat "$WORK/errors" >&2
  return "$status"
)
# try_change RESULT ACTION [OPTION…]: the jq condition RESULT shows that the change has happened, although its request has failed
try_change() {
  if send_change "${@:2}"; then return 0; fi
  # Look after any error, because the CLI repeats a request by itself, and may then be refused because its first attempt has worked.
  read_store
  [[ $(store_field "$1") == true ]] || return 1
  [[ ! -e $WORK/store-before || $(< "$WORK/store") != "$(< "$WORK/store-before")" ]] || return 1
  echo "The request to $2 $STORE has taken effect anyway." >&2
}
# change_store RESULT ACTION [OPTION…]: if KMS objects to a state that it has just shown, one of its two answers is out of date
change_store() { RUNBOOK_UNSURE_CODE=CustomKeyStoreInvalidStateException runbook_retry try_change "$@"; }
disconnect_store() {
  [[ $(store_state) != DISCONNECTED ]] || return 0
  step "disconnecting $STORE"
  cp "$WORK/store" "$WORK/store-before"
  change_store '.ConnectionState | startswith("DISCONNECT")' disconnect
  await_store '.ConnectionState == "DISCONNECTED"'
}
# KMS replaces this password when it connects, so nobody needs to know it. A file keeps it out of the list of processes.
renew_kms_user() {
  local secret action=create
  step "giving kmsuser a new password in $CLUSTER"
  secret=$(openssl rand -hex 16)
  printf %s "$secret" > "$WORK/kmsuser"
  if has_user kmsuser crypto-user; then action=change-password; fi
  administer user "user $action --username kmsuser --role crypto-user" "$secret"
  require_consistency
}
# Nothing shows whether a password has arrived, but it does no harm to send it again.
update_password() {
  step "updating the password of $STORE"
  change_store false update --key-store-password "file://$WORK/kmsuser"
}
is_on_cluster() { echo ".CloudHsmClusterId == \"$CLUSTER\""; }
# Points the store to CLUSTER.
switch_cluster() {
  step "updating $STORE to use $CLUSTER"
  change_store "$(is_on_cluster)" update --key-store-password "file://$WORK/kmsuser" --cloud-hsm-cluster-id "$CLUSTER"
}
# Connects the store, whose cluster is CLUSTER. KMS accepts that request for a connected store too, so it is sent whenever there is doubt.
connect_store() {
  local connecting
  connecting="$(is_on_cluster) and (.ConnectionState | startswith(\"DISCONNECT\") | not)"
  step "connecting $STORE to $CLUSTER"
  await_store "$(is_on_cluster)"
  if [[ $(store_state) != CONNECTED ]]; then repair_store; fi
  if [[ $(store_state) != CONNECTED ]] || may_be_disconnected; then
    step "connecting $STORE to $CLUSTER"
    echo "Connecting $STORE. On AWS, this can take 20 minutes."
    change_store "$connecting" connect
    await_store "$connecting"
  fi
  [[ $(store_state) == CONNECTED ]] || fail "$STORE is $(store_state) with $(store_field .ConnectionErrorCode), so none of its keys works."
  # A request that was throttled each time has left nothing to show.
  if grep -qsv Throttl "$WORK/sent-disconnect"; then
    fail "KMS has agreed to connect $STORE, and lists it as connected. It never showed the disconnection, so that may be out of date."
  fi
  rm -f "$WORK"/{sent-*,store-before,disconnected}
  echo "$STORE is connected to $CLUSTER."
}
# A failed store must be disconnected before it can connect again.
repair_store() {
  local error
  error=$(store_field .ConnectionErrorCode)
  disconnect_store
  [[ $error =~ ^(INVALID_CREDENTIALS|USER_LOCKED_OUT|USER_NOT_FOUND|USER_LOGGED_IN)$ ]] || return 0
  await_hsms
  reach
  need_admin
  renew_kms_user
  update_password
}
# describe_kms_key ID: prints the key's metadata, or nothing if the key does not exist or you may not describe it
describe_kms_key() { runbook_retry describe_kms_key_once "$1"; }
describe_kms_key_once() {
  aws kms describe-key --key-id "$1" --output json --query KeyMetadata 2> "$WORK/errors" ||
    [[ $(find_result $?) =~ ^refused\ (NotFound|AccessDenied)Exception$ ]] || fail "$(cat "$WORK/errors")"
}

# ca

# new_certificate FILE DAYS EXTENSIONS OPTION…: signs the request on standard input
new_certificate() {
  printf '%s\n' "$3" subjectKeyIdentifier=hash authorityKeyIdentifier=keyid > "$WORK/extensions"
  openssl x509 -req -days "$2" -extfile "$WORK/extensions" -set_serial "0x$(openssl rand -hex 16)" -passin env:CA_PASSPHRASE \
    -out "$1.part" "${@:4}" 2> "$WORK/errors" || fail "$(cat "$WORK/errors")" "Could not sign $1. Check CA_PASSPHRASE."
  mv "$1.part" "$1"
}
# new_authority NAME DAYS PATH_LENGTH SIGNER_OPTION…
new_authority() {
  [[ ! -f $1.crt ]] || return 0
  new_key "$1.key" 3072 -aes256 -passout env:CA_PASSPHRASE
  openssl req -new -config /dev/null -key "$1.key" -passin env:CA_PASSPHRASE -subj "/CN=CloudHSM $1" |
    new_certificate "$1.crt" "$2" "basicConstraints=critical,CA:TRUE,pathlen:$3"$'\n'keyUsage=critical,keyCertSign,cRLSign "${@:4}"
}
stage_ca() {
  if [[ ! -f customerCA.crt ]]; then
    need_new_secret CA_PASSPHRASE
    step 'creating the CAs'
    # A cluster's certificate cannot be renewed, so both CAs must outlive it.
    new_authority root-ca 9131 1 -signkey root-ca.key
    new_authority issuing-ca 7305 0 -CA root-ca.crt -CAkey root-ca.key
    remember customerCA.crt "$(cat issuing-ca.crt root-ca.crt)"
  fi
  echo 'The trust anchor is customerCA.crt. Keep the keys of its CAs offline.'
}

# cluster

need_roots() {
  local variable
  [[ ${VERIFY_HSM:-} != no ]] || return 0
  for variable in AWS_ROOT MANUFACTURER_ROOT; do
    need_file "$variable" 'the file of a root certificate' \
      "Download it as in \"Verify the identity and authenticity of your cluster's HSM\" in AWS's guide, or set VERIFY_HSM=no."
  done
}
# verify_chain ROOT FIELD
verify_chain() {
  field ".Certificates.$2" > "$WORK/hardware.crt"
  openssl verify -no-CApath -CAfile "$1" -untrusted "$WORK/hardware.crt" "$WORK/hsm.crt" > /dev/null ||
    fail "The HSM's certificate does not lead to $1. If that is the right root, ask AWS's support."
}
has_requested_key() { [[ $(openssl x509 -in "$1" -pubkey -noout) == "$(openssl req -in "$CLUSTER.csr" -pubkey -noout)" ]]; }
verify_hsm() {
  need_roots
  if [[ ${VERIFY_HSM:-} == no ]]; then echo 'The HSM is not verified, because VERIFY_HSM is no.' && return 0; fi
  field .Certificates.HsmCertificate > "$WORK/hsm.crt"
  verify_chain "$AWS_ROOT" AwsHardwareCertificate
  verify_chain "$MANUFACTURER_ROOT" ManufacturerHardwareCertificate
  has_requested_key "$WORK/hsm.crt" || fail "The CSR does not have the HSM's key. Ask AWS's support."
  echo "The HSM's certificate leads to both roots, and has the key of the CSR."
}
print_signing_command() {
  echo "  openssl x509 -req -days 3652 -in $CLUSTER.csr -CA issuing-ca.crt -CAkey issuing-ca.key -CAcreateserial -out $CLUSTER.crt"
}
# OpenSSL's default is 30 days. The hour allows for the time since the certificate was signed.
check_lifetime() {
  local later=$(($(date +%s) + 90 * 86400 - 3600))
  local problem="$CLUSTER.crt or one of its CAs expires within 90 days, and a cluster's certificate cannot be renewed."
  [[ ${ALLOW_SHORT_CERTIFICATE:-} != yes ]] || return 0
  if openssl verify -attime "$later" -no-CApath -CAfile "$CLUSTER_CA" "$CLUSTER.crt" > /dev/null 2>&1; then return 0; fi
  if [[ -z ${ALLOW_SHORT_CERTIFICATE:-} ]] && is_rehearsal; then
    echo "Warning: $problem On AWS, the stage would stop here." >&2
    return 0
  fi
  fail "$problem" 'Sign the CSR again with a CA that lasts, and repeat the stage:' "$(print_signing_command)" \
    'To initialize the cluster anyway, set ALLOW_SHORT_CERTIFICATE=yes.'
}
check_chain_length() {
  local length problem
  length=$(tr -d '\r' < "$CLUSTER_CA" | wc -c)
  ((length > 5000)) || return 0
  problem="$CLUSTER_CA has $length characters, but KMS accepts at most 5,000 as a key store's trust anchor."
  if [[ ${ALLOW_LONG_CHAIN:-} != yes && (-n ${STORE_NAME:-} || $CHOSEN_STAGES == *' store '*) ]]; then
    fail "$problem" "A cluster's trust anchor cannot be changed, so use a shorter chain, and repeat the stage." \
      'To initialize the cluster anyway, set ALLOW_LONG_CHAIN=yes.'
  fi
  echo "Warning: $problem" >&2
}
sign_cluster() {
  if [[ ! -f $CLUSTER.crt ]]; then
    [[ -f issuing-ca.key ]] || fail "Have your CA sign $CLUSTER.csr, save the certificate as $CLUSTER.crt, and repeat the stage." \
      "On the CA's machine, run:" "$(print_signing_command)"
    need_secret CA_PASSPHRASE
    new_certificate "$CLUSTER.crt" 3652 basicConstraints=CA:FALSE -CA issuing-ca.crt -CAkey issuing-ca.key < "$CLUSTER.csr"
  fi
  if ! has_requested_key "$CLUSTER.crt" || ! openssl verify -no-CApath -CAfile "$CLUSTER_CA" "$CLUSTER.crt" > /dev/null; then
    fail "$CLUSTER.crt must have the key of $CLUSTER.csr, and must lead to $CLUSTER_CA. Replace it, and repeat the stage."
  fi
}
initialize() {
  check_chain_length
  ensure_zones 1
  step "verifying the HSM of $CLUSTER, and signing its CSR"
  await "the CSR of $CLUSTER" True cluster 'Certificates | ClusterCsr != null'
  read_cluster
  field .Certificates.ClusterCsr > "$CLUSTER.csr"
  # Initialization cannot be undone, so everything is verified first.
  verify_hsm
  sign_cluster
  check_lifetime
  step "initializing $CLUSTER"
  aws cloudhsmv2 initialize-cluster --cluster-id "$CLUSTER" --signed-cert "file://$CLUSTER.crt" --trust-anchor "file://$CLUSTER_CA" > /dev/null
}
activate() {
  await "$CLUSTER" True cluster "State != 'UNINITIALIZED' && Clusters[0].State != 'INITIALIZE_IN_PROGRESS'"
  reach
  step "activating $CLUSTER"
  if has_user admin unactivated-admin; then
    open_cluster_session
    ask "cluster activate $(password_option "$(password admin)")"
    log_out
  fi
  await "$CLUSTER" ACTIVE cluster State
}
stage_cluster() {
  local purpose
  need_trust_anchor
  need_new_password admin
  recall CLUSTER cluster-id
  if [[ -z ${CLUSTER:-} ]]; then
    need SUBNETS 'the ids of private subnets in at least two zones, separated by spaces'
    need_roots
    step 'creating the cluster'
    [[ -f folder-id ]] || remember folder-id "$(openssl rand -hex 8)"
    purpose="set up by $(< folder-id)"
    CLUSTER=$(BACKUP='' SUBNETS='' find_tagged "$purpose")
    [[ -n $CLUSTER ]] || CLUSTER=$(create_tagged "$purpose" '[]' FIPS)
    remember cluster-id "$CLUSTER"
  fi
  await "$CLUSTER" True cluster "State != 'CREATE_IN_PROGRESS'"
  require_cluster
  if [[ $(field .State) == UNINITIALIZED ]]; then initialize; fi
  if [[ $(field .State) =~ INITIALIZE ]]; then activate; fi
  ensure_zones 2
  echo "$CLUSTER is active, with HSMs in two zones."
}

# admins, store and keys

use_cluster() {
  recall CLUSTER cluster-id
  need CLUSTER "the cluster's id, unless the stage cluster has run in this folder"
  await_hsms
  [[ $(field .State) == ACTIVE ]] || fail "$CLUSTER is not an active cluster in $AWS_REGION. Run the stage cluster first."
}
stage_admins() {
  local name service value
  ADMINS=${ADMINS:-}
  need ADMINS 'the names of at least two admins besides admin, separated by spaces'
  # With a spare approver, one lost key does not block every change for ever.
  (($(tr -s ' ' '\n' <<< "admin $ADMINS" | sort -u | wc -l) >= 3)) || fail 'ADMINS must name two different admins besides admin.'
  for name in admin $ADMINS; do need_new_password "$name"; done
  use_cluster
  reach
  step 'creating the admins'
  require_consistency
  ADMIN='admin'
  for name in $ADMINS; do
    has_user "$name" admin || administer user "user create --username $name --role admin" "$(password "$name")"
  done
  step "registering the admins' approval keys"
  # Before there is a quorum, registering again proves that each admin can log in, and that the registered key is the one here.
  value=$(quorum_value quorum)
  list_users 'any(.quorum[]?; .status == "enabled")' > "$WORK/approvers"
  for name in admin $ADMINS; do
    if [[ $value == 1 ]] || ! grep -qixF "$name" "$WORK/approvers"; then register_approval_key "$name"; fi
  done
  require_consistency
  step 'setting the quorum values'
  # No service's value may exceed that of the service quorum, so that one comes first.
  for service in quorum user cluster; do
    value=$(quorum_value "$service")
    [[ $value =~ ^[2-8]$ ]] || administer quorum "quorum token-sign set-quorum-value --service $service --value 2"
  done
  echo "Changes to the users of $CLUSTER now need approval. Give each admin their NAME.key, and remove it from this folder."
}
stage_store() {
  need STORE_NAME 'a name for the key store'
  use_cluster
  if ! find_store CustomKeyStoreName "$STORE_NAME"; then
    # A new password for kmsuser would break that store.
    if find_store CloudHsmClusterId "$CLUSTER"; then fail "$CLUSTER already backs the key store $(store_field .CustomKeyStoreName)."; fi
    need_trust_anchor
    reach
    need_admin
    renew_kms_user
    step "creating the key store $STORE_NAME"
    aws kms create-custom-key-store --custom-key-store-name "$STORE_NAME" --cloud-hsm-cluster-id "$CLUSTER" \
      --trust-anchor-certificate "file://$CLUSTER_CA" --key-store-password "file://$WORK/kmsuser" > /dev/null
    find_store CustomKeyStoreName "$STORE_NAME" || fail "KMS does not list $STORE_NAME yet. Repeat the stage."
  fi
  [[ $(store_field .CloudHsmClusterId) == "$CLUSTER" ]] || fail "The key store $STORE_NAME exists, but does not use $CLUSTER."
  STORE=$(store_field .CustomKeyStoreId)
  remember store-id "$STORE"
  connect_store
}
# find_kms_key DESCRIPTION: finds the key of a run that was interrupted before it created the alias
find_kms_key() {
  local ids id
  ids=$(runbook_retry query 'Keys[].KeyId' kms list-keys)
  for id in $ids; do
    describe_kms_key "$id" | jq -r --arg store "$STORE" --arg description "$1" \
      'select(.CustomKeyStoreId == $store and .Description == $description and .KeyState != "PendingDeletion").KeyId'
  done | sed -n 1p
}
ensure_kms_key() {
  local description="$1, created by $TAG" found id=''
  step "creating alias/$1"
  found=$(describe_kms_key "alias/$1")
  if [[ -n $found ]]; then
    [[ $(jq -r .CustomKeyStoreId <<< "$found") == "$STORE" ]] || fail "alias/$1 already names a key outside $STORE."
    echo "alias/$1 is $(jq -r '.KeyId + ", which is " + .KeyState' <<< "$found")."
    return 0
  fi
  # The search describes every key of the account, so it runs only after an interruption.
  if [[ -f creating-$1 ]]; then id=$(find_kms_key "$description"); fi
  touch "creating-$1"
  [[ -n $id ]] || id=$(query KeyMetadata.KeyId kms create-key --origin AWS_CLOUDHSM --custom-key-store-id "$STORE" --description "$description")
  aws kms create-alias --alias-name "alias/$1" --target-key-id "$id"
  rm "creating-$1"
  echo "alias/$1 is the new key $id."
}
stage_keys() {
  local name
  need KEYS 'a name for each KMS key, separated by spaces'
  recall STORE store-id
  need STORE "the key store's id, unless the stage store has run in this folder"
  for name in $KEYS; do ensure_kms_key "$name"; done
}
# It fails if you may not describe the store and its cluster.
print_hsm_command_of_store() {
  read_store
  CLUSTER=$(store_field .CloudHsmClusterId)
  read_cluster && print_hsm_command
}
advise_backup() {
  local command
  command=$(print_hsm_command_of_store 2> /dev/null) || command='aws cloudhsmv2 create-hsm --cluster-id CLUSTER --availability-zone ZONE'
  echo 'No backup has a new kmsuser or new keys yet.'
  explain_backups
  echo 'To get a backup before you rely on the keys, run:'
  echo "  $command"
}

# restore

# False once an earlier run has added that HSM, or the operator has deleted one.
needs_hsm_for_backup() { [[ ! -f backing-up-$CLUSTER || $(< "backing-up-$CLUSTER") == *" $(count_hsms)" ]]; }
# AWS has no command for a backup, but takes one when an HSM is added or deleted. The HSM stays, because only retire deletes anything.
take_backup() {
  local older
  if [[ ! -f backing-up-$CLUSTER ]]; then
    older=$(newest_backup BackupId clusterIds="$CLUSTER")
    remember "backing-up-$CLUSTER" "$older $(count_hsms)"
  fi
  read -r older _ < "backing-up-$CLUSTER"
  if needs_hsm_for_backup; then add_hsm_in "$(list_active_zones | sed -n 1p)"; fi
  step "waiting for a backup of $CLUSTER"
  await_backup_after "$older"
}
choose_backup() {
  if (($(count_active_hsms) > 0)); then
    take_backup
    return 0
  fi
  BACKUP=$(newest_backup BackupId clusterIds="$CLUSTER")
  [[ $BACKUP != None ]] || fail "$CLUSTER has no active HSM, and no backup in $AWS_REGION. Name a backup in BACKUP."
  echo "$CLUSTER has no active HSM, so its newest backup is used."
}
await_backup() {
  case $(newest_backup BackupState backupIds="$BACKUP") in
    None) fail "There is no backup $BACKUP in $AWS_REGION. If it is in another region, run copy-backup-to-region, and name the copy." ;;
    PENDING_DELETION)
      echo "Cancelling the deletion of $BACKUP."
      aws cloudhsmv2 restore-backup --backup-id "$BACKUP" > /dev/null
      ;;
  esac
  await "$BACKUP" READY newest_backup BackupState backupIds="$BACKUP"
}
# restore_like_cluster PURPOSE: sets RESTORED to a cluster from BACKUP, with the settings of CLUSTER
restore_like_cluster() {
  local BACKUP=${BACKUP:-} SUBNETS=${SUBNETS:-} mode options
  step "choosing a backup of $CLUSTER"
  await_hsms
  RESTORED=$(find_tagged "$1")
  if [[ -n $RESTORED ]]; then
    echo "An earlier run has created $RESTORED."
  else
    if [[ -z $BACKUP ]] && is_gone && [[ $(newest_backup BackupId clusterIds="$CLUSTER") == None ]]; then
      fail "There is no cluster $CLUSTER in $AWS_REGION, and no backup of it. Correct the id, or name a backup in BACKUP."
    fi
    [[ -n $SUBNETS ]] || SUBNETS=$(field '[.SubnetMapping[]?] | join(" ")')
    [[ $SUBNETS == *' '* ]] || fail "The stage $STAGE needs SUBNETS, because $CLUSTER is not in $AWS_REGION, or has only one subnet."
    [[ -n $BACKUP ]] || choose_backup
    await_backup
    step "creating a cluster from $BACKUP"
    mode=$(newest_backup "Mode || 'FIPS'" backupIds="$BACKUP")
    mapfile -t options < <(field '(.BackupRetentionPolicy // empty | "--backup-retention-policy", "Type=DAYS,Value=\(.Value)"),
      (select(.NetworkType == "DUALSTACK") | "--network-type", "DUALSTACK")')
    RESTORED=$(create_tagged "$1" "$(field '.TagList // []')" "$mode" --source-backup-id "$BACKUP" "${options[@]}")
    echo "Creating $RESTORED from $BACKUP."
  fi
  rm -f "backing-up-$CLUSTER"
}
# start_restored ZONES: gives RESTORED an HSM in that many zones
start_restored() {
  step "waiting for $RESTORED"
  await "$RESTORED" ACTIVE on "$RESTORED" cluster State
  on "$RESTORED" ensure_zones "$1"
}
# The quota may have been raised, so this refuses nothing.
announce_hsms() {
  local used restored own needs='In all, this stage needs 2 HSMs for the new cluster.'
  used=$(read_aws cloudhsmv2 describe-clusters --output json | jq '[.Clusters[].Hsms[]?] | length')
  restored=$(find_tagged "replaces $CLUSTER")
  if [[ -n $restored ]]; then
    on "$restored" read_cluster
    own=$(on "$restored" count_hsms)
    needs="$restored already has $own of the 2 HSMs that this stage gives it."
  elif [[ -z ${BACKUP:-} ]] && (($(count_active_hsms) > 0)) && needs_hsm_for_backup; then
    needs="In all, this stage needs 3 HSMs: one that causes a backup of $CLUSTER, and two for the new cluster."
  fi
  echo "$needs You now have $used in $AWS_REGION, where the default quota is 6."
}
# The stage retire deletes the new cluster only if the old one has everything, and its key store works.
explain_calling_off() {
  (($(count_active_hsms) > 0)) || return 0
  echo "The HSMs of $1 are billed by the hour. To call off the replacement, and delete that cluster, run:"
  print_swapped_command "$1" retire
  echo 'If it objects to users or keys that you have deleted since the backup, do not copy them, but name them in ACCEPT.'
}
compare_sizes() {
  local old new
  old=$(< "size-of-$CLUSTER")
  new=$(on "$RESTORED" count_hsms)
  ((new >= old)) || echo "$RESTORED has fewer HSMs than $CLUSTER had: $new instead of $old. Add the others with create-hsm when you have room."
}
stage_restore() {
  need CLUSTER "the old cluster's id"
  OLD_CLUSTER=$CLUSTER
  read_cluster
  [[ -f size-of-$CLUSTER ]] || remember "size-of-$CLUSTER" "$(count_hsms)"
  announce_hsms
  restore_like_cluster "replaces $CLUSTER"
  start_restored 2
  [[ ${NEW_CLUSTER:-$RESTORED} == "$RESTORED" ]] || fail "The restored cluster is $RESTORED. Unset NEW_CLUSTER, and repeat the stage."
  remember "replacement-of-$CLUSTER" "$RESTORED"
  echo "$RESTORED is active, with HSMs in two zones. Add this machine to its security group, $(on "$RESTORED" field .SecurityGroup)."
  compare_sizes
  explain_calling_off "$RESTORED"
}

# prepare and move

require_hsm() {
  (($(count_active_hsms) == 0)) || return 0
  if is_gone; then fail "$CLUSTER is deleted, or is not in $AWS_REGION. Correct NEW_CLUSTER, or run the stage restore."; fi
  fail "$CLUSTER has no active HSM. Add one:" "  $(print_hsm_command)"
}
need_both_clusters() {
  need CLUSTER "the old cluster's id"
  recall NEW_CLUSTER "replacement-of-$CLUSTER"
  need NEW_CLUSTER "the new cluster's id, unless the stage restore has run in this folder"
  [[ $NEW_CLUSTER != "$CLUSTER" ]] || fail 'CLUSTER and NEW_CLUSTER must differ.'
  step 'describing the clusters'
  on "$NEW_CLUSTER" await_hsms
  on "$NEW_CLUSTER" require_hsm
  await_hsms
}
# require_clone OTHER: a cluster keeps its certificate when it is restored
require_clone() {
  if is_gone; then return 0; fi
  [[ $(field .Certificates.ClusterCertificate) == "$(on "$1" field .Certificates.ClusterCertificate)" ]] ||
    fail "$1 and $CLUSTER have different certificates, so they share no backup."
}
# HSMs that hang can still be listed as active. They must not keep a store down, but they are no reason to disconnect one.
reach_source() {
  (($(count_active_hsms) > 0)) || return 1
  if (reach_keys); then return 0; fi
  [[ $(store_state) != CONNECTED ]] || fail \
    "If the store's keys still work, only this machine is cut off. If they fail too, the HSMs have failed. Only in that case," \
    'disconnect the store, which stops all its keys, and repeat the stage:' \
    "  aws kms disconnect-custom-key-store --region $AWS_REGION --custom-key-store-id $STORE"
  return 1
}
prepare_copying() {
  SOURCE=$CLUSTER TARGET=$NEW_CLUSTER ADMIN='' ANSWERING_CLUSTER=''
  if reach_source; then ANSWERING_CLUSTER=$CLUSTER; fi
  if [[ -n $ANSWERING_CLUSTER ]]; then find_admin; fi
  SOURCE_ADMIN=$ADMIN
  [[ -n $ADMIN ]] || echo "Nothing is copied from $CLUSTER, because that needs an HSM that answers, and the password of an unlocked admin."
  on "$TARGET" reach_keys
  on "$TARGET" need_admin
  TARGET_ADMIN=$ADMIN
}

# Whether KMS could connect to CLUSTER. Each check adds what is in the way to $WORK/obstacles.

add_obstacle() { printf '%s\n' "$@" >> "$WORK/obstacles"; }
note_passed() { [[ -s $WORK/obstacles ]] || note_result proved "$1"; }
note_unchecked() {
  echo "Not checked: $1."
  note_result untested "$1"
}
# ask_ec2 KIND FILTER: writes the list to $WORK/network. An EC2 that has stayed unreachable is not asked again, because that takes minutes.
ask_ec2() {
  local status=0
  [[ ! -e $WORK/ec2-is-unreachable ]] || return 1
  read_aws ec2 "describe-$1" --filters "$2" --output json > "$WORK/answer" 2> "$WORK/errors" || status=$?
  cat "$WORK/errors" >&2
  if [[ $(find_result "$status") == unknown ]]; then touch "$WORK/ec2-is-unreachable"; fi
  ((status == 0)) && jq -e '.Subnets // .SecurityGroups | select(length > 0)' "$WORK/answer" > "$WORK/network"
}
describe_network() { ask_ec2 "$@" || { note_unchecked "the ${1/-/ } of $CLUSTER, which EC2 does not show you" && return 1; }; }
check_zones() {
  (($(list_active_zones | wc -l) > 1)) || add_obstacle 'It lacks active HSMs in two zones. Add an HSM:' "  $(print_hsm_command)"
  note_passed "$CLUSTER has active HSMs in two zones"
}
check_subnets() {
  local id free
  describe_network subnets "Name=subnet-id,Values=$(field '[.SubnetMapping[]] | join(",")')" || return 0
  for id in $(field '.SubnetMapping[]'); do
    free=$(jq --arg id "$id" '.[] | select(.SubnetId == $id).AvailableIpAddressCount' "$WORK/network")
    [[ -n $free ]] || add_obstacle "$id is deleted. A cluster keeps its subnets, so only the stage restore, with other SUBNETS, can repair that."
    [[ $free != 0 ]] || add_obstacle "$id has no free address. Free one."
  done
  note_passed "the subnets of $CLUSTER exist, and have free addresses"
}
# check_own_rule GROUP FIELD DIRECTION
check_own_rule() {
  jq -e --arg group "$1" --arg field "$2" '[.[0][$field][]? | select(any(.UserIdGroupPairs[]?; .GroupId == $group))] as $rules
    | all(2223, 2224, 2225; . as $port
      | any($rules[]; .IpProtocol == "-1" or (.IpProtocol | IN("tcp", "6")) and .FromPort <= $port and $port <= .ToPort))' "$WORK/network" > /dev/null ||
    add_obstacle "$1 lacks its own $3 rule. Add the rule:" \
      "  aws ec2 authorize-security-group-$3 --region $AWS_REGION --group-id $1 \\" \
      "    --ip-permissions 'IpProtocol=tcp,FromPort=2223,ToPort=2225,UserIdGroupPairs=[{GroupId=$1}]'"
}
check_security_group() {
  local group
  group=$(field .SecurityGroup)
  describe_network security-groups "Name=group-id,Values=$group" || return 0
  check_own_rule "$group" IpPermissions ingress
  check_own_rule "$group" IpPermissionsEgress egress
  note_passed "the security group of $CLUSTER has the rules that KMS needs"
}
find_obstacles() {
  step "checking whether KMS could connect to $CLUSTER"
  : > "$WORK/obstacles"
  if is_gone; then add_obstacle 'It is deleted.' && return 0; fi
  check_zones
  check_subnets
  check_security_group
}
check_way_forward() {
  find_obstacles
  [[ ! -s $WORK/obstacles ]] || fail "KMS would be unable to connect to $CLUSTER." "$(< "$WORK/obstacles")"
}
# A closed way back stops nothing, because a failing cluster is the usual reason to move.
check_way_back() {
  read_cluster
  find_obstacles
  [[ -n $SOURCE_ADMIN ]] || note_unchecked "a login to $CLUSTER, without which move can neither copy keys nor return the store there"
  [[ -s $WORK/obstacles ]] || return 0
  echo "Warning: the way back is CLOSED. If the move fails, KMS will be unable to connect to $CLUSTER again."
  cat "$WORK/obstacles"
  echo 'This does not stop a move.'
}

# The second check runs during the outage, so it describes only the KMS keys that the first has not seen.
check_move() {
  step "checking whether $NEW_CLUSTER has every KMS key"
  DESCRIBED_KEYS=$WORK/described-keys compare --before-move "$NEW_CLUSTER" "$STORE" ${ANSWERING_CLUSTER:+"$CLUSTER" "$SOURCE_ADMIN"}
}
# Everything that a move does before its outage
prepare_move() {
  if jq -e --arg cluster "$NEW_CLUSTER" 'any(.CustomKeyStores[]; .CloudHsmClusterId == $cluster)' "$WORK/stores" > /dev/null; then
    fail "$NEW_CLUSTER already backs another key store."
  fi
  require_clone "$NEW_CLUSTER"
  on "$NEW_CLUSTER" check_way_forward
  prepare_copying
  copy_missing
  # KMS changes the password whenever it connects, so the backup can have an older one.
  on "$NEW_CLUSTER" renew_kms_user
  check_move
  # This comes last, because the steps above can wait for people.
  check_way_back
}
switch_store() {
  prepare_move
  if [[ $(store_state) == CONNECTED ]]; then touch "disconnected-$STORE"; fi
  OUTAGE=begun
  echo "Disconnecting $STORE. None of its keys works until it is connected again."
  disconnect_store
  echo 'Checking once more, because until now anyone could create a KMS key on the old cluster.'
  copy_missing
  check_move
  on "$NEW_CLUSTER" switch_cluster
}
need_store() {
  recall STORE store-id
  need STORE "the key store's id"
  step "describing $STORE"
  read_store
}
note_copying() {
  if [[ -n $SOURCE_ADMIN ]]; then note_result proved "$SOURCE_ADMIN can log in to $CLUSTER, and list its keys"; fi
  if [[ -e $WORK/has-copied-key ]]; then
    note_result proved 'key replicate copies keys between these clusters'
  else
    note_result untested 'key replicate, because this run has copied no key. If no earlier run has either, create a KMS key, and repeat the stage'
  fi
}
note_way_back() {
  if [[ -s $WORK/obstacles ]]; then
    note_result untested "the way back is CLOSED, for the reasons above"
  else
    note_result proved 'nothing that was checked closes the way back'
  fi
}
# describe_approvals CLUSTER
describe_approvals() {
  local needed
  needed=$(on "$1" quorum_value user)
  if [[ $needed == 1 ]]; then echo 'which needs no approval'; else echo "and $needed admins who can approve a change there"; fi
}
summarize_preparation() {
  local approvals old_approvals='and its approvers'
  step 'reading the quorum values'
  approvals=$(describe_approvals "$NEW_CLUSTER")
  if [[ -n $SOURCE_ADMIN ]]; then old_approvals=$(describe_approvals "$CLUSTER"); fi
  note_copying
  note_way_back
  note_result proved "$TARGET_ADMIN can log in to $NEW_CLUSTER, and set the password of kmsuser there"
  note_result proved 'the comparison says yes, with any exceptions that it names above'
  note_result untested 'only the outage shows whether you may disconnect, update and connect the store'
  note_result untested "only the outage shows whether KMS connects to $NEW_CLUSTER and can use its keys, and how long that takes"
  printf '%s\n' '' "$STORE is unchanged. For this account, the stage has proved:" "$(< "$WORK/proved")" 'Not proved:' "$(< "$WORK/untested")"
  printf '%s\n' 'Have at hand for the stage move:' \
    '  - a terminal that stays open, such as tmux, and time for two connections of up to 20 minutes' \
    "  - the password of an admin of $NEW_CLUSTER, $approvals" \
    "  - for the way back, active HSMs in two zones of $CLUSTER, and the password of an admin, $old_approvals"
  explain_calling_off "$NEW_CLUSTER"
}
stage_prepare() {
  need_store
  OLD_CLUSTER=${CLUSTER:-}
  need_both_clusters
  await_store
  [[ $(store_state) == CONNECTED ]] || echo "$STORE is $(store_state). None of its keys works until the stage move has connected it."
  case $(store_field .CloudHsmClusterId) in
    "$NEW_CLUSTER") echo "$STORE already uses $NEW_CLUSTER, so there is nothing to prepare." && return 0 ;;
    "$CLUSTER") rm -f "$WORK"/{proved,untested} ;;
    *) fail "$STORE uses neither $CLUSTER nor $NEW_CLUSTER." ;;
  esac
  prepare_move
  summarize_preparation
}
stage_move() {
  need_store
  OLD_CLUSTER=${CLUSTER:-}
  if [[ -f disconnected-$STORE ]]; then OUTAGE=inherited && touch "$WORK/disconnected"; fi
  need_both_clusters
  await_store
  [[ $(store_state) == CONNECTED ]] || echo "$STORE is $(store_state). None of its keys works until this stage has connected it."
  case $(store_field .CloudHsmClusterId) in
    "$NEW_CLUSTER") OUTAGE=inherited ;;
    "$CLUSTER") switch_store ;;
    *) fail "$STORE uses neither $CLUSTER nor $NEW_CLUSTER." ;;
  esac
  on "$NEW_CLUSTER" connect_store
  OUTAGE=''
  rm -f "disconnected-$STORE"
  check_keys
  if [[ -s $WORK/failed-copies ]]; then echo "$NEW_CLUSTER lacks these, which could not be copied:" && sed 's/^/  /' "$WORK/failed-copies"; fi
  echo "Now run the stage gate. Point your other clients to $NEW_CLUSTER only when you know that it has their keys."
}

# Trying a key after the move

# While a store is disconnected, its enabled keys are Unavailable.
is_usable_state() { [[ $1 == Enabled || $1 == Unavailable ]]; }
# Prints lines of "ARN [STATE]". A run that has found the store moved already has described no key.
list_candidates() {
  if [[ -e $WORK/described-keys ]]; then cat "$WORK/described-keys" && return 0; fi
  runbook_retry query 'Keys[].[KeyArn]' kms list-keys || true
}
# find_key_state ARN: prints nothing unless the key is known to be in the store
find_key_state() { { (describe_kms_key "$1") || true; } | jq -r --arg store "$STORE" 'select(.CustomKeyStoreId == $store).KeyState'; }
# is_excused ARN: whether the operator has given up or accepted the key
is_excused() {
  local names="${GIVE_UP_KEYS:-} ${ACCEPT:-} "
  [[ " ${names,,}" =~ [[:space:]/]"${1##*/}"[[:space:]] ]]
}
# try_key ARN: if it fails, it adds a line of "ARN RESULT CODE" to $WORK/trials
try_key() {
  local result
  if aws kms generate-data-key-without-plaintext --key-id "$1" --key-spec AES_256 > /dev/null 2> "$WORK/errors"; then return 0; fi
  result=$(find_result 1)
  # A key whose deletion has just been scheduled gets the first error too.
  if [[ $result =~ (KMSInvalidState|KeyUnavailable)Exception && $(find_key_state "$1") != PendingDeletion ]]; then
    result="unusable ${result#* }"
    echo "$1 (${result#* })" >> "$WORK/unusable"
  fi
  echo "$1 $result" >> "$WORK/trials"
  return 1
}
# Stops at the first key that works.
try_keys() {
  local arn state
  : > "$WORK/trials"
  while (($(wc -l < "$WORK/trials") < KEYS_TO_TRY)) && read -ru 5 arn state; do
    if is_excused "$arn" || ! is_usable_state "${state:-$(find_key_state "$arn")}"; then continue; fi
    if try_key "$arn"; then echo "KMS can use $arn on $NEW_CLUSTER. The stage gate tries the other keys." && return 0; fi
  done 5< "$WORK/candidates"
  return 1
}
# The keys of a store that has just connected can still count as unavailable, so that answer is doubted for a while too.
check_keys() {
  local deadline=$((SECONDS + (WAIT_TIMEOUT < 60 ? WAIT_TIMEOUT : 60)))
  step "trying a key of $STORE"
  list_candidates > "$WORK/candidates"
  until try_keys; do
    if ((SECONDS < deadline)) && grep -qE ' (unknown|unusable)' "$WORK/trials"; then sleep 2 && continue; fi
    if [[ -s $WORK/unusable ]]; then report_unusable_keys; fi
    echo "Not checked: whether KMS can use a key on $NEW_CLUSTER. Keys that were tried: $(wc -l < "$WORK/trials"), and none was seen working."
    awk '{ print "  " $1 " (" ($3 ? $3 : "no answer") ")" }' "$WORK/trials"
    return 0
  done
}
report_unusable_keys() {
  {
    echo "The store stays connected to $NEW_CLUSTER. The stage gate says what that cluster lacks. To move the store back, run:"
    print_swapped_command "$NEW_CLUSTER" move
  } > "$WORK/next"
  fail "No key of $STORE was seen working on $NEW_CLUSTER, and KMS says that it cannot use these:" "$(sort -u "$WORK/unusable")"
}

# Ending the outage of a move that has stopped

# isolate COMMAND…: its first error ends the command, but not the script. After "||", bash would ignore the command's errors.
isolate() {
  trap - ERR
  set +e
  (
    set -e
    "$@"
  )
  set -e
}
return_to_old_cluster() {
  local CLUSTER=$OLD_CLUSTER
  # Since an earlier run, the store may have been connected, and may have got keys that the old cluster lacks.
  [[ $OUTAGE == begun ]] || fail "The store does not return to $CLUSTER by itself, because it may have been in use on $NEW_CLUSTER."
  await_hsms
  (($(list_active_zones | wc -l) > 1)) || fail "The store cannot return to $CLUSTER, because KMS needs active HSMs in two zones."
  echo "Returning $STORE to $CLUSTER."
  reach
  need_admin
  # KMS has replaced its password for this cluster with that for the new one.
  renew_kms_user
  disconnect_store
  switch_cluster
  connect_store
}
reconnect_store() {
  step "reconnecting $STORE"
  if grep -qsx succeeded "$WORK/sent-update"; then await_store "$(on "$NEW_CLUSTER" is_on_cluster)"; else await_store; fi
  if [[ $(store_field .CloudHsmClusterId) != "${NEW_CLUSTER:-}" ]]; then
    # A store that was not connected before the move stays so, and a connection that has failed would fail again.
    if [[ -f disconnected-$STORE && $(store_state) != FAILED ]]; then on "$(store_field .CloudHsmClusterId)" connect_store; fi
    return 0
  fi
  if [[ $(store_state) != FAILED ]]; then isolate on "$NEW_CLUSTER" connect_store; fi
  if is_connected; then return 0; fi
  await_store
  if [[ $(store_state) != CONNECTED ]]; then
    echo "$STORE could not connect to $NEW_CLUSTER$(store_field '.ConnectionErrorCode // empty | ": " + .')."
    return_to_old_cluster
  fi
}
is_connected() { [[ $(store_state) == CONNECTED ]] && ! may_be_disconnected; }
# print_command FROM TO STAGE
print_command() { echo "  CLUSTER=$1 NEW_CLUSTER=$2 ${STORE:+STORE=$STORE }AWS_REGION=$AWS_REGION bash $(printf %q "$0") $3"; }
# print_swapped_command NEW STAGE: for the way from that cluster back to the old one
print_swapped_command() {
  print_command "$1" "$OLD_CLUSTER" "$2"
  [[ -z ${!NEW_PASSWORD_OF_*} ]] || echo 'For that command, swap the value of each NEW_PASSWORD_OF_NAME with that of PASSWORD_OF_NAME.'
}
end_outage() {
  date -u '+It is %F %T UTC.'
  RUNBOOK_RETRY_DEADLINE=$((SECONDS + WAIT_TIMEOUT))
  # cloudhsm-cli handles Ctrl-C by itself, so it must leave the terminal's session.
  # shellcheck disable=SC2317,SC2329 # the other functions call it
  if type -P setsid > /dev/null; then cloudhsm-cli() { setsid cloudhsm-cli "$@"; }; fi
  report_step
  isolate reconnect_store
  if is_connected; then
    rm -f "disconnected-$STORE"
    [[ $(store_field .CloudHsmClusterId) != "${NEW_CLUSTER:-}" ]] || echo 'The store has moved, but no key has been tried yet.'
    print_next_command
    return 0
  fi
  echo "The script has stopped again, while $(< "$WORK/step")."
  echo "$STORE was not seen connected, so assume that none of its keys works. Remove the cause, and run:"
  print_command "$OLD_CLUSTER" "${NEW_CLUSTER:-}" move
  echo "To use $OLD_CLUSTER instead, which needs active HSMs and the password of one of its admins, run:"
  print_swapped_command "${NEW_CLUSTER:-}" move
}
# The terminal or the reader of a pipe may be gone. tee then goes on writing to the log, so that no command fails for its output.
end_outage_with_log() {
  local log=move-$STORE.log
  local notice="The move has stopped, so the script reconnects $STORE. It ignores Ctrl-C until then, and writes to $log too."
  if ! (echo "$notice") 2> /dev/null; then
    if (: > /dev/tty) 2> /dev/null; then exec > /dev/tty; else exec >&2; fi
    (echo "$notice") 2> /dev/null
  fi
  end_outage 2>&1 | tee -a "$log" /dev/null 2> /dev/null
}

# gate and retire

run_gate() {
  # The store has the trust anchor, which an empty folder lacks.
  find_store CloudHsmClusterId "$NEW_CLUSTER" || find_store CloudHsmClusterId "$CLUSTER" || true
  if [[ -s $WORK/store && $(store_field '.CloudHsmClusterId + " " + .ConnectionState') != "$NEW_CLUSTER CONNECTED" ]]; then
    echo "The key store is not connected to $NEW_CLUSTER. The stage move connects it."
  fi
  if (($(count_active_hsms) > 0)); then reach_keys; fi
  on "$NEW_CLUSTER" reach_keys
  on "$NEW_CLUSTER" find_admin
  step "comparing $CLUSTER with $NEW_CLUSTER"
  compare "$CLUSTER" "$NEW_CLUSTER" ${STORE:+"$STORE"}
}
stage_gate() {
  need_both_clusters
  run_gate
}
# True if a run that passed the gate has deleted the last HSM. The cluster then holds no key, and cannot be compared again.
is_emptied() { [[ $(count_hsms) == 0 && -f retiring-$CLUSTER && $(< "retiring-$CLUSTER") == "$NEW_CLUSTER" ]]; }
delete_cluster() {
  local id
  if is_emptied; then
    if find_store CloudHsmClusterId "$CLUSTER"; then fail "A key store uses $CLUSTER again."; fi
    if find_store CloudHsmClusterId "$NEW_CLUSTER"; then compare --try "$NEW_CLUSTER"; fi
  else
    rm -f "retiring-$CLUSTER"
    run_gate
    remember "retiring-$CLUSTER" "$NEW_CLUSTER"
  fi
  step "deleting $CLUSTER"
  for id in $(field '.Hsms[].HsmId'); do
    echo "Deleting $id."
    delete_hsm "$id" > /dev/null
  done
  aws cloudhsmv2 delete-cluster --cluster-id "$CLUSTER" > /dev/null
}
# `retire` writes the new cluster's id to cluster-id, so a script that reads CLUSTER from there repeats it with that id.
# In that case, this sets CLUSTER to the cluster that has already been deleted. It never selects one that still exists.
recall_retired() {
  local file
  if [[ -z ${CLUSTER:-} || ${NEW_CLUSTER:-$CLUSTER} != "$CLUSTER" ]]; then return 0; fi
  if [[ -z ${NEW_CLUSTER:-} && -f replacement-of-$CLUSTER ]]; then return 0; fi
  for file in retiring-cluster-*; do
    if grep -qsxF "$CLUSTER" "$file" && on "${file#retiring-}" read_cluster && on "${file#retiring-}" is_gone; then
      NEW_CLUSTER=$CLUSTER
      CLUSTER=${file#retiring-}
      echo "$NEW_CLUSTER has replaced $CLUSTER, and stays."
      return 0
    fi
  done
}
# A backup cannot be modified while it is being created. The cluster is gone by now, so a failure here must not fail the stage.
await_last_backup() {
  [[ $(newest_backup BackupState clusterIds="$CLUSTER") == CREATE_IN_PROGRESS ]] || return 0
  (await "the last backup of $CLUSTER" READY newest_backup BackupState clusterIds="$CLUSTER") || true
}
stage_retire() {
  recall_retired
  need_both_clusters
  [[ $(field .State) != null || -f retiring-$CLUSTER ]] || fail "There is no cluster $CLUSTER in $AWS_REGION."
  if ! is_gone && [[ $(field .State) != DELETE_IN_PROGRESS ]]; then delete_cluster; fi
  await "the deletion of $CLUSTER" True cluster "State == 'DELETED' || Clusters[0] == \`null\`"
  step "cleaning up after $CLUSTER"
  if grep -qsxF "$CLUSTER" cluster-id; then remember cluster-id "$NEW_CLUSTER"; fi
  # The CLI must not keep the addresses of HSMs that are gone.
  if grep -qsF "$CLUSTER" "$CLI_CONFIG"; then configure_cli remove-cluster --cluster-id "$CLUSTER"; fi
  if [[ -f copied-to-$NEW_CLUSTER ]]; then
    echo "Only a backup of $NEW_CLUSTER that is newer than its copied keys has them. To cause one, add an HSM:"
    echo "  $(on "$NEW_CLUSTER" print_hsm_command)"
  fi
  await_last_backup
  echo "$CLUSTER is deleted. Its backups expire with its retention policy. To keep the last one, run:"
  echo "  aws cloudhsmv2 modify-backup-attributes --region $AWS_REGION --never-expires --backup-id $(newest_backup BackupId clusterIds="$CLUSTER")"
}

# recover

# is_wanted REFERENCE LABEL: a key may have been deleted on purpose, so only named keys and those of the store's KMS keys come back
is_wanted() {
  local found
  if [[ " ${REFERENCES:-} " == *" $1 "* ]]; then return 0; fi
  [[ -n ${STORE:-} && $2 =~ ^\"(arn:[a-z-]+:kms:$AWS_REGION:[0-9]+:key/[a-z0-9-]+)\"$ ]] || return 1
  found=$(describe_kms_key "${BASH_REMATCH[1]}" < /dev/null) || exit 2
  [[ $(jq -r .CustomKeyStoreId <<< "$found") == "$STORE" ]]
}
copy_lost_keys() {
  local reference label
  step "copying keys to $TARGET"
  find_missing_keys
  for reference in ${REFERENCES:-}; do
    grep -q "^$reference " "$WORK/source-keys" || fail "$BACKUP has no key $reference."
  done
  while read -r reference label; do
    if is_wanted "$reference" "$label"; then
      copy_key "$reference" || fail "Its owner and the users who share it must exist in $TARGET."
    else
      echo "Not copied: the key $reference $(jq -a . <<< "$label"). To copy it, add its reference to REFERENCES."
    fi
  done < "$WORK/missing"
  warn_of_copies
}
# If NEW_CLUSTER names the same cluster, STORE has yet to move there, and lacks keys without which it cannot.
find_recovered_store() {
  if find_store CloudHsmClusterId "$CLUSTER"; then
    STORE=${STORE:-$(store_field .CustomKeyStoreId)}
  elif [[ -n ${STORE:-} && ${NEW_CLUSTER:-} == "$CLUSTER" ]]; then
    read_store
  fi
  [[ ${STORE:-} == "$(store_field .CustomKeyStoreId)" ]] || fail "$STORE does not use $CLUSTER."
}
stage_recover() {
  need CLUSTER 'the id of the cluster that has lost keys'
  need BACKUP 'the id of a backup from a time when the keys existed'
  require_cluster
  find_recovered_store
  reach_keys
  need_admin
  TARGET=$CLUSTER TARGET_ADMIN=$ADMIN
  # A wrong password should show before any HSM is billed.
  list_keys "$ADMIN" > /dev/null
  restore_like_cluster "recovers $CLUSTER"
  CLONE=$RESTORED SOURCE=$RESTORED
  echo "$CLONE is temporary, and is billed until you delete it. When your keys work again, run:"
  echo "  CLUSTER=$CLONE NEW_CLUSTER=$CLUSTER bash $0 retire"
  start_restored 1
  require_clone "$CLONE"
  on "$CLONE" reach_keys
  on "$CLONE" need_admin
  SOURCE_ADMIN=$ADMIN
  copy_lost_keys
  [[ -n ${STORE:-} ]] || return 0
  step "trying the keys of $STORE"
  if [[ $(store_field .CloudHsmClusterId) == "$CLUSTER" ]]; then compare --try "$CLUSTER" "$STORE"; else echo 'Now repeat the stage move.'; fi
}

# The end of the script

report_step() { echo "The stage $STAGE has stopped while $(< "$WORK/step")."; }
# Prints the variables that the operator has set, apart from secrets, as the start of a command.
format_variables() {
  local variable
  for variable in AWS_REGION CLUSTER NEW_CLUSTER STORE BACKUP SUBNETS ADMINS STORE_NAME KEYS REFERENCES ACCEPT GIVE_UP_KEYS \
    CLUSTER_CA AWS_ROOT MANUFACTURER_ROOT VERIFY_HSM ALLOW_SHORT_CERTIFICATE ALLOW_LONG_CHAIN; do
    if [[ -n ${!variable:-} ]]; then printf '%s=%q ' "$variable" "${!variable}"; fi
  done
}
print_next_command() {
  if [[ -e $WORK/next ]]; then cat "$WORK/next" && return 0; fi
  if [[ $STAGE =~ ^(prepare|move)$ && -s $WORK/store && $(store_state) == DISCONNECTED ]]; then
    echo "$STORE is disconnected, so none of its keys works. To connect it to $(store_field .CloudHsmClusterId) again, run:"
    echo "  aws kms connect-custom-key-store --region $AWS_REGION --custom-key-store-id $STORE"
  fi
  echo 'Remove any cause that is named above, and repeat the stage:'
  echo "  ${GIVEN_VARIABLES}bash $(printf %q "$0") ${REMAINING_STAGES[*]}"
}
finish() {
  local status=$?
  trap '' "${SIGNALS[@]}"
  trap - ERR
  set +e
  # A signal can arrive while a function's output is redirected, or during a login.
  exec 1>&"$OWN_OUTPUT" 2>&"$OWN_ERRORS" 3>&- 4<&-
  unset CLOUDHSM_ROLE CLOUDHSM_PIN
  rm -f "$WORK/kmsuser"
  if [[ -n $OUTAGE ]]; then
    end_outage_with_log
  # A gate that says no has given its answer, and has not stopped.
  elif [[ $status != 0 && ! "$STAGE $status" =~ ^(gate|retire)\ 1$ ]]; then
    report_step >&2
    print_next_command >&2
  fi
  rm -rf "$WORK"
  exit "$status"
}

check_variables
GIVEN_VARIABLES=$(format_variables)
strip_file_schemes
# The stage ca can run on a machine that has nothing but openssl.
if [[ $* == ca ]]; then require_programs openssl; else require_programs aws cloudhsm-cli configure-cli jq openssl; fi
WORK=$(mktemp -d)
CHOSEN_STAGES=" $* "
REMAINING_STAGES=("$@")
STAGE=$1
# While a move may leave the store down: "begun" if this run has disconnected it from the old cluster, and otherwise "inherited".
OUTAGE=''
exec {OWN_OUTPUT}>&1 {OWN_ERRORS}>&2
trap finish EXIT
trap 'trap "" "${SIGNALS[@]}"; exit 2' "${SIGNALS[@]}"
trap 'exit 2' ERR
for STAGE; do
  step 'checking its input'
  say "$STAGE"
  "stage_$STAGE"
  ((${#REMAINING_STAGES[@]} == 1)) || REMAINING_STAGES=("${REMAINING_STAGES[@]:1}")
done
if [[ $STAGE == store || $STAGE == keys ]]; then advise_backup; fi
