#!/usr/bin/env bash
# May the old cluster go? Compares two AWS CloudHSM clusters, and tries each KMS key of their key store.
# "Comparing two clusters" in Keyspan's docs/guides/review-a-cluster.md explains it.
#
#     bash compare-clusters.sh OLD NEW [STORE]                          may OLD go?
#     bash compare-clusters.sh --before-move NEW STORE [OLD [ADMIN]]    may the key store move to NEW?
#     bash compare-clusters.sh --try CLUSTER [STORE]                    does each KMS key work on CLUSTER?
#
# The exit code is 0 for yes, 1 for no, and 2 after an error. The script changes nothing in AWS, and writes key-trials.json here.
# It needs Linux, jq, the AWS CLI, a cloudhsm-cli that is configured for the clusters, and the folder runbook beside it.
# The manual also explains PASSWORD_OF_NAME and ACCEPT. Any state that the script does not know to be sound means no.
case ${BASH_VERSION:-0.0} in
  [0-3].* | 4.[0-3].*) echo "compare-clusters.sh needs bash 4.4 or newer, but runs under ${BASH_VERSION:-another shell}." >&2 && exit 2 ;;
esac
set -Eeuo pipefail
# in seconds, for each call of aws or cloudhsm-cli
CALL_TIMEOUT=${CALL_TIMEOUT:-300}
PAGE_SIZE=${PAGE_SIZE:-100}
ACCEPT=${ACCEPT:-}
GIVE_UP_KEYS=${GIVE_UP_KEYS:-}

# Requests with an unknown answer are repeated for this many seconds.
RETRY_TIME=60
if [[ ${WAIT_TIMEOUT:-} =~ ^[1-5]?[0-9]$ ]]; then RETRY_TIME=$WAIT_TIMEOUT; fi

STEP='reading its arguments'
fail() {
  printf '%s\n' "$@" ${STEP:+"Stopped without an answer, while $STEP. Remove the cause, and repeat the command."} >&2
  exit 2
}
trap 'fail "A command of the script has failed."' ERR
# optionally COMMAND…: where the command would stop the script, it only fails
optionally() (STEP='' && "$@")

# object MESSAGE: reports something that makes the answer no
object() {
  printf '%s\n' "$1"
  ANSWER=no
}

# Definitions for jq. "word" keeps an odd or missing value from shifting the columns of a line. "printable" escapes the characters
# with which a label could control the terminal, or reorder a line.
DEFINITIONS='
  def word: if type == "string" and test("\\A[A-Za-z0-9_().-]+\\z") then . else "unknown" end;
  def hex: (if . >= 16 then . / 16 | floor | hex else "" end) + "0123456789abcdef"[. % 16 : . % 16 + 1];
  def printable: if test("\\A[ -~]*\\z") then . else
    explode | map(if [.] | implode | test("[\\p{C}\\p{Zl}\\p{Zp}]") then "\\u{\(hex)}" else [.] | implode end) | join("") end;
'

for part in answers commands configuration compare-{accepted,calls,users,key-store,differences,backups}; do
  source "$(dirname "${BASH_SOURCE[0]}")/runbook/$part.sh" || fail 'Copy the folder runbook beside this script.'
done

print_commands() {
  [[ -s $WORK/commands ]] || return 0
  printf '\nThese commands copy what is missing. They stop at the first failure, so that a wrong password locks nobody.\n'
  sed '$!s/$/ \&\&/' "$WORK/commands"
}
print_answer() {
  echo
  advise_on_accepting
  if [[ -s $WORK/lost-keys ]]; then advise_on_lost_keys; fi
  [[ -n $STORE || -z $GIVE_UP_KEYS ]] || echo 'Note: GIVE_UP_KEYS has changed nothing, because no key store uses these clusters.'
  [[ $QUESTION != go ]] || echo "AWS's CLI cannot list stored certificates. If you use certificate storage, compare those with PKCS #11."
  case $QUESTION-$ANSWER in
    go-yes) echo "Yes: $OLD may go, because $NEW lacks nothing that was compared$EXCEPTION. Keep its last backup." ;;
    go-no) echo "No: keep $OLD." ;;
    move-yes) echo "Yes: $STORE may move to $NEW$LOSS$EXCEPTION." ;;
    move-no) echo "No: do not move $STORE to $NEW." ;;
    try-yes) echo "Yes: every KMS key of $STORE works on $NEW$LOSS$EXCEPTION." ;;
    try-no) echo "No: not every KMS key of $STORE was seen working on $NEW." ;;
  esac
}

USAGE='Usage: compare-clusters.sh OLD NEW [STORE] | --before-move NEW STORE [OLD [ADMIN]] | --try CLUSTER [STORE]'
(($# == 2 || $# == 3)) || [[ $# =~ ^[45]$ && $1 == --before-move && ${5:-} =~ ^[A-Za-z0-9_]*$ ]] || fail "$USAGE"
OLD=''
NEW=$2
STORE=${3:-}
case $1 in
  --before-move) QUESTION=move OLD=${4:-} ;;
  --try) QUESTION=try ;;
  *) QUESTION=go OLD=$1 ;;
esac
[[ ($QUESTION != go && -z $OLD) || ($OLD =~ ^cluster-[a-z0-9]+$ && $OLD != "$NEW") ]] || fail "$USAGE"
[[ $NEW =~ ^cluster-[a-z0-9]+$ && $STORE =~ ^(cks-[a-z0-9]+)?$ ]] || fail "$USAGE"
[[ $QUESTION != move || -n $STORE ]] || fail "$USAGE"
for setting in CALL_TIMEOUT PAGE_SIZE; do
  [[ ${!setting} =~ ^[1-9][0-9]*$ ]] || fail "$setting must be a whole number above 0."
done
require_programs aws cloudhsm-cli jq timeout
WORK=$(mktemp -d)
trap 'rm -rf "$WORK"' EXIT
# The two checks of one move share this folder with each other, and with the runbook.
SHARED=${RUNBOOK_WORK:-$WORK}
ANSWER=yes
EXCEPTION=''
COULD_ACCEPT=''
LOSS=''
# A review must not take the result of an earlier run for that of this one.
[[ ! -s key-trials.json ]] || grep -q '"Keys"' key-trials.json || fail 'This script writes key-trials.json. Move yours away.'
[[ $QUESTION == move ]] || rm -f key-trials.json

read_accepted
STEP='reading the clusters and their users'
read_users "$NEW"
is_running "$NEW" || fail "$NEW has no active HSM, or is not in this region."
if [[ -n $OLD ]]; then on_old_cluster read_users "$OLD"; fi
if [[ $QUESTION == go ]]; then OLD_ADMIN=$(find_admin "$OLD"); else OLD_ADMIN=${5:-}; fi
NEW_ADMIN=$(find_admin "$NEW")
STEP='looking for the key store'
find_store
STEP='comparing the users and their keys'
if [[ $QUESTION != try ]]; then check_hsms "$NEW"; fi
if [[ $QUESTION == go ]]; then compare_clusters; fi
STEP='checking the KMS keys'
if [[ -n $STORE ]]; then check_store; else check_without_store; fi
STEP='listing the differences'
if [[ $QUESTION == go || ($QUESTION == move && $STORE_CLUSTER != "$NEW") ]]; then print_differences; fi
STEP='checking ACCEPT'
check_accepted
STEP='printing the answer'
print_commands
print_answer
[[ $ANSWER == yes ]] || exit 1
