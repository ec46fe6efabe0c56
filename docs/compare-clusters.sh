#!/usr/bin/env bash
# May the old cluster go? Compares two AWS CloudHSM clusters, and tries each KMS key of their key store.
# "Comparing two clusters" in Keyspan's docs/guides/review-a-cluster.md explains it.
#
#     bash compare-clusters.sh OLD NEW [STORE]              may OLD go?
#     bash compare-clusters.sh --before-move NEW STORE      may the key store move to NEW?
#     bash compare-clusters.sh --try CLUSTER [STORE]        does each KMS key work on CLUSTER?
#
# The exit code is 0 for yes, 1 for no, and 2 after an error. The script changes nothing in AWS, and writes key-trials.json here.
# It needs Linux, jq, the AWS CLI, and a cloudhsm-cli that is configured for the clusters.
#
# Export PASSWORD_OF_NAME for an admin and for each crypto-user, with the name in capitals. If a user has another password in the
# new cluster, also export NEW_PASSWORD_OF_NAME. The first wrong password stops the script. It never logs in as kmsuser.
set -Eeuo pipefail
export AWS_PAGER=
unset CLOUDHSM_ROLE CLOUDHSM_PIN
# in seconds, for each call of aws or cloudhsm-cli
CALL_TIMEOUT=${CALL_TIMEOUT:-300}
PAGE_SIZE=${PAGE_SIZE:-100}

stop() {
  printf '%s\n' "$@" 'Stopped without an answer.' >&2
  exit 2
}
trap 'stop "Line $LINENO of the script has failed."' ERR

# object MESSAGE: reports something that makes the answer no
object() {
  printf '%s\n' "$1"
  ANSWER=no
}

# Calling AWS's tools

# attempt COMMAND…: leaves the command's output in $WORK/output, and its errors in $WORK/errors
attempt() {
  local status=0
  timeout --foreground --kill-after 5 "$CALL_TIMEOUT" "$@" < /dev/null > "$WORK/output" 2> "$WORK/errors" || status=$?
  ((status != 124)) || stop "$1 $2 $3 did not answer within $CALL_TIMEOUT seconds."
  return "$status"
}
stop_after_call() { stop "$(cat "$WORK/output" "$WORK/errors")" "$@"; }
# Older versions of the AWS CLI ignore these two variables.
attempt_aws() {
  attempt aws "$@" --output json ${AWS_REGION:+--region "$AWS_REGION"} ${AWS_ENDPOINT_URL:+--endpoint-url "$AWS_ENDPOINT_URL"}
}
call_aws() { attempt_aws "$@" || stop_after_call "aws $* has failed."; }
aws_error_code() { sed -n 's/.*An error occurred (\([A-Za-z0-9.]*\)).*/\1/p' "$WORK/errors"; }
attempt_hsm() { attempt cloudhsm-cli "$@" && grep -q '"error_code": *0' "$WORK/output"; }
call_hsm() { attempt_hsm "$@" || stop_after_call "cloudhsm-cli $* has failed."; }
# call_hsm_as CLUSTER ROLE USER WORD…
call_hsm_as() {
  local variable
  variable=$(name_password "$1" "$3")
  CLOUDHSM_ROLE=$2 CLOUDHSM_PIN=$3:${!variable} attempt_hsm "${@:4}" --cluster-id "$1" || stop_after_call \
    "cloudhsm-cli $4 $5 has failed for $3 in $1." \
    "If the login has failed, check $variable before you try again, because wrong passwords lock a user."
}
# read_output FILTER: unlike plain jq, it fails if the output is empty
read_output() { jq -rn "input | $1" "$WORK/output"; }

# Users

# read_cluster CLUSTER: if the cluster has an active HSM, writes $WORK/CLUSTER.users, with lines of "NAME ROLE STATE"
read_cluster() {
  call_aws cloudhsmv2 describe-clusters --filters clusterIds="$1"
  read_output '.Clusters[] | select(any(.Hsms[]; .State == "ACTIVE")) | .HsmType' > "$WORK/$1.type"
  [[ -s $WORK/$1.type ]] || return 0
  call_hsm user list --cluster-id "$1"
  read_output '.data.users[] | select(.role | startswith("internal") | not) | [
    (.username | if test("^[A-Za-z0-9_]+$") then . else error("unexpected user name") end),
    .role,
    if (.locked | tostring) != "false" then "is locked"
    elif .role == "inconsistent" or ."cluster-coverage" == "inconsistent" then "is inconsistent"
    elif any(.mfa[]?; .status != "disabled") then "needs a second factor"
    else "ready" end
  ] | join(" ")' > "$WORK/$1.users"
  [[ -s $WORK/$1.users ]] || stop "user list shows no user in $1."
}
is_running() { [[ -e $WORK/$1.users ]]; }
# has_user CLUSTER NAME ROLE
has_user() { grep -qi "^$2 $3 " "$WORK/$1.users"; }
# name_password CLUSTER USER: prints the name of the variable that has the password
name_password() {
  local usual=PASSWORD_OF_${2^^}
  local special=NEW_$usual
  if [[ $1 == "$NEW" && -n ${!special:-} ]]; then echo "$special"; else echo "$usual"; fi
}
# find_obstacle CLUSTER USER: prints why the script cannot log in, or nothing
find_obstacle() {
  local state variable
  state=$(grep -i "^$2 " "$WORK/$1.users" | cut -d ' ' -f 3-)
  variable=$(name_password "$1" "$2")
  if [[ ${2,,} == kmsuser ]]; then
    echo 'only KMS may log in as this user'
  elif [[ $state != ready ]]; then
    echo "the user $state in $1"
  elif [[ -z ${!variable:-} ]]; then
    echo "$variable is not exported"
  fi
}
# find_admin CLUSTER: prints an admin as whom the script can log in, or nothing
find_admin() {
  local name role obstacle
  is_running "$1" || return 0
  while read -r name role _; do
    obstacle=$(find_obstacle "$1" "$name")
    if [[ $role == admin && -z $obstacle ]]; then
      echo "$name"
      return
    fi
  done < "$WORK/$1.users"
}
# format_login CLUSTER ROLE USER [PREFIX]
format_login() { echo "${4:-}CLOUDHSM_ROLE=$2 ${4:-}CLOUDHSM_PIN=$3:\"\${$(name_password "$1" "$3"):?}\""; }
# advise_copy ROLE OLD_USER NEW_USER WORD…: notes a command that copies a user or a key
advise_copy() {
  echo "  $(format_login "$OLD" "$1" "$2") $(format_login "$NEW" "$1" "$3" DESTINATION_) cloudhsm-cli$(printf ' %q' "${@:4}")" \
    "--source-cluster-id $OLD --destination-cluster-id $NEW" >> "$WORK/commands"
}
# advise_user NAME ROLE STATE
advise_user() {
  local quorum
  call_hsm quorum token-sign list-quorum-values --cluster-id "$NEW"
  quorum=$(read_output .data.user)
  if [[ $quorum != 1 ]]; then
    echo "  Run user create with --approval in $NEW, whose quorum value is $quorum. user replicate has no such option."
  elif [[ -n $OLD_ADMIN && -n $NEW_ADMIN && $3 == ready ]]; then
    advise_copy admin "$OLD_ADMIN" "$NEW_ADMIN" user replicate --username "$1" --role "$2"
  else
    echo "  Run user create in $NEW, or user replicate as an admin of both clusters."
  fi
}
compare_users() {
  local name role state
  while read -r name role state; do
    if has_user "$NEW" "$name" "$role"; then continue; fi
    object "Missing: the $role $name."
    advise_user "$name" "$role" "$state"
  done < "$WORK/$OLD.users"
  while read -r name role _; do
    has_user "$OLD" "$name" "$role" || echo "Only in the new cluster: the $role $name."
  done < "$WORK/$NEW.users"
}

# The keys of applications

# list_keys CLUSTER ROLE USER [OPTION…]: writes the keys of all pages to $WORK/CLUSTER.keys, as one array
list_keys() {
  local token='' page
  : > "$WORK/pages"
  # A cluster has at most 16,666 keys.
  for ((page = 0; page * PAGE_SIZE < 20000; page++)); do
    call_hsm_as "$1" "$2" "$3" key list "${@:4}" --max-items "$PAGE_SIZE" ${token:+--starting-token "$token"}
    cat "$WORK/output" >> "$WORK/pages"
    token=$(read_output '.data.next_token // ""')
    [[ -n $token ]] || break
  done
  jq -es '([.[].data.matched_keys[]] | unique_by(."key-reference")) as $keys
    | select(all(.[]; .data.total_key_count == ($keys | length))) | $keys' "$WORK/pages" > "$WORK/$1.keys" ||
    stop "The pages of key list for $3 in $1 do not add up to total_key_count. Stop all changes to keys, and try again."
}
# Labels are not unique, and two clusters can give one reference to different keys. So a key must keep both its reference and
# its attributes, which include its check value and its public key. Prints lines of "VERDICT REFERENCE DESCRIPTION".
match_keys() {
  jq -rn --arg user "${1,,}" --slurpfile old "$WORK/$OLD.keys" --slurpfile new "$WORK/$NEW.keys" '
    def owned: map(select(any(."key-info"."key-owners"[]; .username | ascii_downcase == $user)));
    def by_reference: owned | map({key: ."key-reference", value: .}) | from_entries;
    def traits: .attributes + {"shared-users": [."key-info"."shared-users"[]?.username] | sort};
    def name: "\(."key-reference") \(.attributes["label"] | tojson) of \($user)";
    ($old[0] | by_reference) as $originals | ($new[0] | by_reference) as $copies
    | ($originals[] | $copies[."key-reference"] as $copy
      | if $copy == null then "missing \(name)"
        else [(traits | to_entries[] | select(.value != ($copy | traits)[.key]) | .key),
              ($copy."key-info" | select(."cluster-coverage" != "full") | "cluster-coverage")] as $differences
          | if $differences == [] then "same \(name)" else "different \(name), in \($differences | join(", "))" end
        end),
      ($copies[] | select($originals[."key-reference"] == null) | "added \(name)")'
}
compare_keys() {
  local user=$1 obstacle verdict reference description same=0
  obstacle=$(find_obstacle "$OLD" "$user")
  if [[ -z $obstacle ]] && has_user "$NEW" "$user" crypto-user; then obstacle=$(find_obstacle "$NEW" "$user"); fi
  if [[ -n $obstacle ]]; then
    object "Not seen: the keys of $user, because $obstacle."
    return
  fi
  list_keys "$OLD" crypto-user "$user" --verbose
  echo '[]' > "$WORK/$NEW.keys"
  if has_user "$NEW" "$user" crypto-user; then list_keys "$NEW" crypto-user "$user" --verbose; fi
  match_keys "$user" > "$WORK/verdicts"
  while read -r verdict reference description; do
    case $verdict in
      same) same=$((same + 1)) ;;
      added) echo "Only in the new cluster: the key $reference $description." ;;
      different) object "Different: the key $reference $description." ;;
      *)
        object "Missing: the key $reference $description."
        advise_copy crypto-user "$user" "$user" key replicate --filter "key-reference=$reference"
        ;;
    esac
  done < "$WORK/verdicts"
  echo "Keys of $user that both clusters have: $same."
}
compare_clusters() {
  local name role
  if ! is_running "$OLD"; then
    object "Not seen: the users and keys of $OLD, which has no active HSM or is not in this region. Keep its backups."
    return
  fi
  compare_users
  while read -r name role _; do
    if [[ $role != admin && ${name,,} != kmsuser ]]; then compare_keys "$name"; fi
  done < "$WORK/$OLD.users"
}

# The key store

# Sets STORE, STORE_CLUSTER and STORE_STATE, which are empty if there is no store.
find_store() {
  local named=$STORE found
  call_aws kms describe-custom-key-stores
  found=$(jq -rn --arg store "$named" --arg old "$OLD" --arg new "$NEW" 'input | .CustomKeyStores[]
    | select(.CustomKeyStoreId == $store or .CloudHsmClusterId == $old or .CloudHsmClusterId == $new)
    | "\(.CustomKeyStoreId) \(.CloudHsmClusterId) \(.ConnectionState)"' "$WORK/output")
  [[ $found != *$'\n'* ]] || stop 'These clusters have different key stores:' "$found"
  read -r STORE STORE_CLUSTER STORE_STATE <<< "$found"
  [[ -z $named || $STORE == "$named" ]] || stop "The key store $named was not found."
}
# Writes $WORK/kms-keys, with lines of "ARN STATE". A key that may not be described could be in the store too.
list_kms_keys() {
  local arn
  call_aws kms list-keys
  read_output '.Keys[].KeyArn' > "$WORK/arns"
  while read -r arn; do
    if attempt_aws kms describe-key --key-id "$arn"; then
      read_output ".KeyMetadata | select(.CustomKeyStoreId == \"$STORE\") | .Arn + \" \" + .KeyState"
    elif [[ $(aws_error_code) == AccessDeniedException ]]; then
      echo "$arn AccessDeniedException"
    else
      stop_after_call "aws kms describe-key has failed for $arn."
    fi
  done < "$WORK/arns" > "$WORK/kms-keys"
}
# list_material CLUSTER ADMIN: writes $WORK/CLUSTER.material, with lines of "ARN REFERENCE", unless ADMIN is empty.
# KMS labels each key's material with its ARN. AWS's page on filters requires a crypto-user, so this lists all keys.
list_material() {
  [[ -n $2 ]] || return 0
  list_keys "$1" admin "$2"
  jq -r '.[] | select(.attributes["label"] // "" | test("^arn:[a-z-]+:kms:[!-~]+$")) | .attributes["label"] + " " + ."key-reference"' \
    "$WORK/$1.keys" > "$WORK/$1.material"
}
is_listed() { [[ -e $WORK/$1.material ]]; }
# find_material CLUSTER ARN: prints the references that have this label
find_material() { if is_listed "$1"; then awk -v arn="$2" '$1 == arn { print $2 }' "$WORK/$1.material"; fi; }
# Any key can have an ARN as its label, so the reference must be that in the old cluster, if that is known.
lacks_material() {
  local originals copies
  is_listed "$NEW" || return 1
  originals=$(find_material "$OLD" "$1")
  copies=$(find_material "$NEW" "$1")
  [[ -z $copies ]] || { [[ -n $originals ]] && grep -qvxF "$copies" <<< "$originals"; }
}
report_missing_material() {
  local reference
  object "Missing: the material of $1."
  for reference in $(find_material "$OLD" "$1"); do
    advise_copy admin "$OLD_ADMIN" "$NEW_ADMIN" key replicate --filter "key-reference=$reference"
  done
}
# try_kms_key ARN STATE: adds a line of "ARN RESULT [REASON]" to $WORK/trials
try_kms_key() {
  local arn=$1 reason=$2
  if [[ $reason == Enabled ]]; then
    if attempt_aws kms generate-data-key-without-plaintext --key-id "$arn" --key-spec AES_256 && grep -q CiphertextBlob "$WORK/output"; then
      echo "$arn working" >> "$WORK/trials"
      return
    fi
    reason=$(aws_error_code)
    [[ -n $reason ]] || stop_after_call "aws kms generate-data-key-without-plaintext has failed for $arn."
  fi
  # Without its material, a key fails with this error, and later becomes Unavailable. Both have other causes too.
  if [[ $reason == KMSInvalidStateException || $reason == Unavailable ]] && lacks_material "$arn"; then
    echo "$arn missing" >> "$WORK/trials"
  else
    echo "$arn untried $reason" >> "$WORK/trials"
    object "Not seen working: $arn ($reason)."
  fi
  if [[ $2 != AccessDeniedException ]] && lacks_material "$arn"; then report_missing_material "$arn"; fi
}
try_kms_keys() {
  local arn state
  : > "$WORK/trials"
  while read -r arn state; do try_kms_key "$arn" "$state"; done < "$WORK/kms-keys"
  jq -Rn --arg store "$STORE" --arg cluster "$NEW" '{KeyStoreTrials: [{CustomKeyStoreId: $store, CloudHsmClusterId: $cluster,
    Keys: [inputs | split(" ") | {KeyArn: .[0], Result: .[1], Reason: .[2]}]}]}' "$WORK/trials" > key-trials.json
  echo "KMS keys of $STORE that work: $(grep -c ' working$' "$WORK/trials" || true). Add key-trials.json to the evidence of a review."
}
# Until the store has moved, only an admin's list shows whether its keys would work.
check_material() {
  local arn state
  is_listed "$NEW" || object "Not seen: the material in $NEW. Export the password of an unlocked admin who has no second factor."
  while read -r arn state; do
    if ! lacks_material "$arn"; then
      [[ $state == Enabled || $state == Unavailable ]] || echo "Note: $arn cannot be tried ($state)."
    elif [[ $state == AccessDeniedException ]]; then
      object "Not seen: whether $arn is in the store ($state)."
    else
      report_missing_material "$arn"
    fi
  done < "$WORK/kms-keys"
}
check_kms_user() {
  grep -qix 'kmsuser crypto-user ready' "$WORK/$NEW.users" ||
    object "KMS could not log in to $NEW, whose kmsuser is missing, locked or inconsistent, or needs a second factor."
}
check_enforcement() {
  local level
  [[ -n $NEW_ADMIN && $(< "$WORK/$NEW.type") != hsm1.medium ]] || return 0
  call_hsm_as "$NEW" admin "$NEW_ADMIN" cluster mtls get-enforcement
  level=$(read_output '.data."mtls-enforcement-level"')
  [[ $level == none ]] || object "$NEW enforces mutual TLS, which KMS cannot use. Have the user admin set the level to none."
}
# The store may be on a third cluster, so the lack of one does not show that no KMS key depends on the old cluster.
check_without_store() {
  local arn
  if [[ $QUESTION == try ]]; then stop "No key store uses $NEW."; fi
  if ! is_running "$OLD" || ! has_user "$OLD" kmsuser crypto-user; then return; fi
  list_material "$OLD" "$OLD_ADMIN"
  if ! is_listed "$OLD"; then
    object "Not seen: the keys of kmsuser. Export the password of an admin of $OLD, or name the key store."
    return
  fi
  while read -r arn _; do
    object "Not seen working: $arn, whose material $OLD has. Name its key store as the third argument."
  done < "$WORK/$OLD.material"
}
check_store() {
  list_kms_keys
  list_material "$NEW" "$NEW_ADMIN"
  list_material "$OLD" "$OLD_ADMIN"
  if [[ ! -s $WORK/kms-keys && -s $WORK/$NEW.material ]]; then
    object "Not seen: any KMS key of $STORE, although $NEW has the material of some."
  fi
  if [[ $QUESTION == move ]]; then
    check_material
    check_kms_user
    check_enforcement
  elif [[ $STORE_CLUSTER == "$NEW" && $STORE_STATE == CONNECTED ]]; then
    try_kms_keys
  else
    object "Not tried: the KMS keys of $STORE, which is $STORE_STATE and uses $STORE_CLUSTER. It must be connected to $NEW."
    check_material
  fi
}

# The answer

print_commands() {
  [[ -s $WORK/commands ]] || return 0
  printf '\nThese commands copy what is missing. They stop at the first failure, so that a wrong password locks nobody.\n'
  sed '$!s/$/ \&\&/' "$WORK/commands"
}
print_answer() {
  echo
  [[ $QUESTION != go ]] || echo "AWS's CLI cannot list stored certificates. If you use certificate storage, compare those with PKCS #11."
  case $QUESTION-$ANSWER in
    go-yes) echo "Yes: $OLD may go, because $NEW lacks nothing that was compared. Keep its last backup." ;;
    go-no) echo "No: keep $OLD." ;;
    move-yes) echo "Yes: $STORE may move to $NEW." ;;
    move-no) echo "No: do not move $STORE to $NEW." ;;
    try-yes) echo "Yes: every KMS key of $STORE works on $NEW." ;;
    try-no) echo "No: not every KMS key of $STORE was seen working on $NEW." ;;
  esac
}

USAGE='Usage: compare-clusters.sh OLD NEW [STORE] | --before-move NEW STORE | --try CLUSTER [STORE]'
(($# == 2 || $# == 3)) || stop "$USAGE"
OLD=''
NEW=$2
STORE=${3:-}
case $1 in
  --before-move) QUESTION=move ;;
  --try) QUESTION=try ;;
  *)
    QUESTION=go
    OLD=$1
    [[ $OLD =~ ^cluster-[a-z0-9]+$ && $OLD != "$NEW" ]] || stop "$USAGE"
    ;;
esac
[[ $NEW =~ ^cluster-[a-z0-9]+$ && $STORE =~ ^(cks-[a-z0-9]+)?$ ]] || stop "$USAGE"
[[ $QUESTION != move || -n $STORE ]] || stop "$USAGE"
for setting in CALL_TIMEOUT PAGE_SIZE; do
  [[ ${!setting} =~ ^[1-9][0-9]*$ ]] || stop "$setting must be a whole number above 0."
done
for program in aws cloudhsm-cli jq timeout; do
  type -P "$program" > /dev/null || stop "$program is not on the PATH."
done
WORK=$(mktemp -d)
trap 'rm -rf "$WORK"' EXIT
ANSWER=yes
# A review must not take the result of an earlier run for that of this one.
[[ $QUESTION == move ]] || rm -f key-trials.json

read_cluster "$NEW"
is_running "$NEW" || stop "$NEW has no active HSM, or is not in this region."
if [[ $QUESTION == go ]]; then read_cluster "$OLD"; fi
OLD_ADMIN=$(find_admin "$OLD")
NEW_ADMIN=$(find_admin "$NEW")
find_store
if [[ $QUESTION == go ]]; then compare_clusters; fi
if [[ -n $STORE ]]; then check_store; else check_without_store; fi
print_commands
print_answer
[[ $ANSWER == yes ]] || exit 1
