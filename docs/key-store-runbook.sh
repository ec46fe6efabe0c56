#!/usr/bin/env bash
# A runbook for an AWS CloudHSM cluster that backs a KMS key store. docs/tutorials/a-key-store-runbook.md explains it.
# It needs Linux, the AWS CLI, cloudhsm-cli, configure-cli, openssl and jq, and compare-clusters.sh and the folder runbook beside it.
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
gate     CLUSTER [NEW_CLUSTER] [ACCEPT]         says whether the old cluster may go
retire   CLUSTER [NEW_CLUSTER] [ACCEPT]         DELETES the old cluster, if the gate says yes. It asks for its id first
recover  CLUSTER BACKUP [STORE] [REFERENCES]    copies lost key material from a backup into the cluster

Run all stages in one folder, where they keep keys, certificates and ids. After an interruption, run the same stage again.
The stages from prepare on also take GIVE_UP_KEYS, with the KMS keys whose material is lost for good.
To call off a replacement, run retire with the two clusters swapped. Without a terminal, retire needs the id in DELETE_CLUSTER.
The script asks for the passwords that it needs, unless you export PASSWORD_OF_NAME, with the name in capitals.
The exit code is 0 for success, 1 if a comparison says no, and 2 after an error.'
STAGES=' ca cluster admins store keys restore prepare move gate retire recover '
SIGNALS=(INT TERM HUP QUIT PIPE)
# for how many seconds KMS may show a key store's earlier state
STALE_TIME=300
# After a move, the script tries at most this many keys until one works.
KEYS_TO_TRY=25

# Exit code 1 is reserved for a comparison that says no.
fail() {
  printf '%s\n' "$@" >&2
  exit 2
}
trap 'exit 2' ERR
if [[ $* == --help ]]; then echo "$USAGE" && exit; fi
(($# > 0)) || fail "$USAGE"
for stage; do
  [[ $stage =~ ^[a-z]+$ && $STAGES == *" $stage "* ]] || fail "There is no stage $stage." '' "$USAGE"
done
[[ -n ${AWS_REGION:-} ]] || fail 'Export AWS_REGION, with the region of the cluster.'
SCRIPTS=$(dirname "${BASH_SOURCE[0]}")
[[ -f $SCRIPTS/compare-clusters.sh && -d $SCRIPTS/runbook ]] || fail "Copy compare-clusters.sh and the folder runbook into $SCRIPTS."
for part in commands answers common input clusters configuration hsm-cli copying key-store set-up restore move outage retire recover; do
  source "$SCRIPTS/runbook/$part.sh" || fail "Copy the folder runbook, with all its parts, into $SCRIPTS."
done
# Older versions of the AWS CLI ignore these two variables.
aws() { command aws "$@" --region "$AWS_REGION" ${AWS_ENDPOINT_URL:+--endpoint-url "$AWS_ENDPOINT_URL"}; }

# read_aws WORD…: for a request that changes nothing, and can therefore always be repeated
read_aws() { runbook_retry aws "$@"; }
# find_result STATUS: classifies the request whose errors are in $WORK/errors
find_result() { runbook_classify "$1" "$(< "$WORK/errors")"; }
# step TEXT: says what the script is doing, as a move's progress and for the message of a stop. A file carries it out of subshells.
step() {
  if [[ $STAGE =~ ^(prepare|move)$ ]] && ! grep -qsxF "$1" "$WORK/step"; then date -u "+%T UTC: $1."; fi
  echo "$1" > "$WORK/step"
}
# note_result KIND TEXT: adds a line to what the stage prepare lists as "proved" or "untested"
note_result() { echo "  - $2" >> "$WORK/$1"; }

# The folder's ids and keys mean nothing in another account. Until a stage finds a resource, the credentials may be the wrong ones.
bind_folder() { [[ -f account-id ]] || remember account-id "$CALLER_ACCOUNT" || exit 2; }
announce_stage() {
  local identity caller first=${CLUSTER:-} second=${NEW_CLUSTER:-}
  step 'asking for the account'
  identity=$(runbook_retry query '[Account, Arn]' sts get-caller-identity)
  read -r CALLER_ACCOUNT caller <<< "$identity"
  recall first cluster-id
  recall second "replacement-of-$first"
  echo "Account $CALLER_ACCOUNT, as $caller, in $AWS_REGION, at ${AWS_ENDPOINT_URL:-the endpoint of the AWS CLI}."
  echo "Cluster: ${first:-none yet}.${second:+ New cluster: $second.}"
  [[ ! -f account-id || $(< account-id) == "$CALLER_ACCOUNT" ]] ||
    fail "This folder belongs to the account $(< account-id). The file account-id says so. Use that account's credentials, or another folder."
}
report_step() { echo "The stage $STAGE has stopped while $(< "$WORK/step")."; }
# print_repetition STAGES [NAME=VALUE…]: like print_command, and also offers to give up the keys that a comparison has found lost
print_repetition() {
  print_command "$@"
  [[ -s $WORK/keys-to-give-up ]] || return 0
  echo 'Or give up every KMS key whose material is missing, and go on with the others:'
  print_command "$@" "GIVE_UP_KEYS=${GIVE_UP_KEYS:+$GIVE_UP_KEYS }$(paste -sd ' ' "$WORK/keys-to-give-up")"
}
print_next_command() {
  if [[ -e $WORK/next ]]; then cat "$WORK/next" && return 0; fi
  if [[ $STAGE =~ ^(prepare|move)$ && -s $WORK/store && $(store_state) == DISCONNECTED ]] && ! on "$(store_field .CloudHsmClusterId)" is_known_dead; then
    echo "$STORE is disconnected, so none of its keys works. To connect it to $(store_field .CloudHsmClusterId) again, run:"
    echo "  ${PROFILE}aws kms connect-custom-key-store --region $AWS_REGION --custom-key-store-id $STORE"
  fi
  echo 'Remove any cause that is named above, and repeat the stage:'
  print_repetition "${REMAINING_STAGES[*]}"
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
for STAGE; do
  say "$STAGE"
  if [[ $STAGE != ca ]]; then announce_stage; fi
  step 'checking its input'
  OLD_CLUSTER=${CLUSTER:-}
  "stage_$STAGE"
  ((${#REMAINING_STAGES[@]} == 1)) || REMAINING_STAGES=("${REMAINING_STAGES[@]:1}")
done
if [[ $STAGE == store || $STAGE == keys ]]; then advise_backup; fi
