#!/usr/bin/env bash
# May the old cluster go? Compares two AWS CloudHSM clusters, and tries each KMS key of their key store.
# "Comparing two clusters" in Keyspan's docs/guides/review-a-cluster.md explains it.
#
#     bash compare-clusters.sh OLD NEW [STORE]                          may OLD go?
#     bash compare-clusters.sh --before-move NEW STORE [OLD [ADMIN]]    may the key store move to NEW?
#     bash compare-clusters.sh --try CLUSTER [STORE]                    does each KMS key work on CLUSTER?
#
# The exit code is 0 for yes, 1 for no, and 2 after an error. The script changes nothing in AWS, and writes key-trials.json here.
# It needs Linux, jq, the AWS CLI, and a cloudhsm-cli that is configured for the clusters.
#
# Export PASSWORD_OF_NAME for an admin and for each crypto-user, with the name in capitals. If a user has another password in the
# new cluster, also export NEW_PASSWORD_OF_NAME. The first wrong password stops the script. It never logs in as kmsuser.
#
# Any state that the script does not know to be sound means no. Name what is intended in ACCEPT, separated by spaces: KMS keys' ids or
# ARNs, users' names, keys' references and HSMs' ids. Accepting a KMS key waives its trial, but never missing material. Accepting a
# user does not accept that user's keys. A name that matches nothing is an error.
#
# With --before-move, GIVE_UP_KEYS names the KMS keys that may move without their material. They stop working. If you name OLD, the
# script also lists what differs from that cluster. It logs in there only as the ADMIN whom you name.
# shellcheck disable=SC2016 # the variables in single quotes are jq's
case ${BASH_VERSION:-0.0} in
  [0-3].* | 4.[0-3].*) echo "compare-clusters.sh needs bash 4.4 or newer, but runs under ${BASH_VERSION:-another shell}." >&2 && exit 2 ;;
esac
set -Eeuo pipefail
export AWS_PAGER=
unset CLOUDHSM_ROLE CLOUDHSM_PIN
# in seconds, for each call of aws or cloudhsm-cli
CALL_TIMEOUT=${CALL_TIMEOUT:-300}
PAGE_SIZE=${PAGE_SIZE:-100}
ACCEPT=${ACCEPT:-}
GIVE_UP_KEYS=${GIVE_UP_KEYS:-}

# Requests with an unknown answer are repeated for this many seconds.
RETRY_TIME=60
if [[ ${WAIT_TIMEOUT:-} =~ ^[1-5]?[0-9]$ ]]; then RETRY_TIME=$WAIT_TIMEOUT; fi

STEP='reading its arguments'
stop() {
  printf '%s\n' "$@" ${STEP:+"Stopped without an answer, while $STEP. Remove the cause, and repeat the command."} >&2
  exit 2
}
trap 'stop "A command of the script has failed."' ERR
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

# What the operator accepts

# For each name of ACCEPT, in lower case: unmatched, matched or used
declare -A ACCEPTED=()
read_accepted() {
  local name
  read -ra ACCEPTED_NAMES <<< "${ACCEPT//[$'\r\n']/ }"
  for name in "${ACCEPTED_NAMES[@]}"; do
    [[ $name =~ ^[A-Za-z0-9_:/-]+$ ]] || stop "ACCEPT must have only names, separated by spaces, but has $(printf %q "$name")."
    ACCEPTED[${name,,}]=unmatched
  done
}
# mark NAME STATUS: fails unless ACCEPT has the name. A KMS key's ARN also stands for its id.
mark() {
  local name names=("${1,,}") status=1
  if [[ $1 == arn:*:key/?* ]]; then names+=("${names[0]#*:key/}"); fi
  for name in "${names[@]}"; do
    [[ -n ${ACCEPTED[$name]:-} ]] || continue
    [[ ${ACCEPTED[$name]} == used ]] || ACCEPTED[$name]=$2
    status=0
  done
  return "$status"
}
is_accepted() { mark "$1" matched; }
# note_name NAME: notes that something has this name
note_name() { mark "$1" matched || true; }
# object_unless_accepted NAME HEADING TEXT
object_unless_accepted() {
  if mark "$1" used; then
    echo "Accepted (${2,}): $3"
    EXCEPTION=', apart from what you have accepted'
  else
    object "$2: $3"
    COULD_ACCEPT=yes
  fi
}
check_accepted() {
  local name unmatched=() seen="no KMS key, user, HSM or application's key that the script has seen"
  for name in "${ACCEPTED_NAMES[@]}"; do
    case ${ACCEPTED[${name,,}]} in
      unmatched) unmatched+=("$name") ;;
      matched) echo "Note: accepting $name has changed nothing." ;;
    esac
  done
  [[ $QUESTION == go ]] || seen+='. It sees the old cluster, and the keys of applications, only when it compares two clusters'
  ((${#unmatched[@]} == 0)) || stop "Correct or remove these names in ACCEPT: ${unmatched[*]}" "They match $seen."
}

# Reads GIVE_UP_KEYS into GIVEN_UP, whose indexes are ARNs. Call list_kms_keys first.
declare -A GIVEN_UP=()
read_given_up() {
  local names name arn
  read -ra names <<< "${GIVE_UP_KEYS//[$'\r\n']/ }"
  for name in "${names[@]}"; do
    arn=$(awk -F '[/ ]' -v name="${name,,}" '$2 == name || $1 "/" $2 == name { print $1 "/" $2 }' "$WORK/kms-keys")
    [[ -n $arn ]] || stop "GIVE_UP_KEYS has $(printf %q "$name"), which is not the id or ARN of a KMS key in $STORE."
    GIVEN_UP[$arn]=yes
    lacks_material "$arn" || echo "Note: giving up $name has changed nothing."
  done
}

# Calling AWS's tools

# attempt COMMAND…: leaves the command's output in $WORK/output, and its errors in $WORK/errors
attempt() {
  local status=0
  timeout --foreground --kill-after 5 "$CALL_TIMEOUT" "$@" < /dev/null > "$WORK/output" 2> "$WORK/errors" || status=$?
  ((status != 124)) || stop "$1 $2 $3 did not answer within $CALL_TIMEOUT seconds."
  return "$status"
}
stop_after_call() { stop "$(jq -Rr "$DEFINITIONS printable" "$WORK/output" "$WORK/errors")" "$@"; }
# runbook_classify STATUS ERRORS: prints "succeeded", "refused CODE" or "unknown CODE" for a run of the AWS CLI. CODE may be empty.
# A caller's RUNBOOK_UNSURE_CODE counts as unknown too. runbook.sh and compare-clusters.sh can each run alone, so both have this function.
runbook_classify() {
  local codes code='' word='([A-Za-z0-9.]+)' tab=$'\t' escape=$'\e'
  local unsure='Throttl|TooManyRequests|RequestLimitExceeded|Internal|ServiceUnavailable|Timeout|^(Unavailable|408|429|5[0-9][0-9])$'
  local lost='connect to (the endpoint|proxy)|(Connect|Read) timeout on endpoint|Connection (was closed|reset|aborted|broken)|EOF occurred'
  if (($1 == 0)); then echo succeeded && return 0; fi
  # After the colours, these are the CLI's formats: legacy and enhanced, json, yaml, text, and table in its two layouts.
  codes=$(sed -nE -e "s/$escape\[[0-9;]*m//g" \
    -e "s/.*An error occurred \($word\).*/\1/p" \
    -e "s/.*\"Code\": *\"$word\".*/\1/p" \
    -e "s/^Code: '?$word.*/\1/p" \
    -e "s/^$word$tab.*/\1/p" \
    -e "s/^\| *Code *\| *$word *\|\$/\1/p" \
    -e "s/^\| *$word *\|.*\|\$/\1/p" <<< "$2" | grep -vxE 'Code|Message') || true
  # The errors may be those of several requests.
  for code in $codes; do
    if [[ $code =~ $unsure || $code == "${RUNBOOK_UNSURE_CODE:-}" ]]; then echo "unknown $code" && return 0; fi
  done
  if [[ $2 =~ $lost ]]; then echo unknown; else echo "refused${code:+ $code}"; fi
}
# attempt_aws WORD…: repeats the request while its answer is unknown, and sets ERROR_CODE. Requests that fail in a row share one deadline.
attempt_aws() {
  local status result
  while true; do
    status=0
    # Older versions of the AWS CLI ignore these two variables.
    attempt aws "$@" --output json ${AWS_REGION:+--region "$AWS_REGION"} ${AWS_ENDPOINT_URL:+--endpoint-url "$AWS_ENDPOINT_URL"} || status=$?
    read -r result ERROR_CODE <<< "$(runbook_classify "$status" "$(< "$WORK/errors")")"
    if [[ $result != unknown ]]; then RETRY_DEADLINE='' && return "$status"; fi
    RETRY_DEADLINE=${RETRY_DEADLINE:-$((SECONDS + RETRY_TIME))}
    ((SECONDS < RETRY_DEADLINE)) || return "$status"
    echo "aws $1 $2 has failed (${ERROR_CODE:-no answer}). Trying again." >&2
    sleep 2
  done
}
call_aws() { attempt_aws "$@" || stop_after_call "aws $* has failed."; }
attempt_hsm() { attempt cloudhsm-cli "$@" && grep -q '"error_code": *0' "$WORK/output"; }
# call_hsm WORD…: tries twice, because without a login it cannot lock a user
call_hsm() { attempt_hsm "$@" || { sleep 1 && attempt_hsm "$@"; } || stop_after_call "cloudhsm-cli $* has failed."; }
# call_hsm_as CLUSTER ROLE USER WORD…
call_hsm_as() {
  local variable hint=''
  variable=$(name_password "$1" "$3")
  [[ -n ${!variable:-} ]] || stop "$variable is not exported."
  if [[ $1 == "$NEW" && $variable != NEW_* ]]; then hint="If the password differs in $1, export NEW_$variable."; fi
  CLOUDHSM_ROLE=$2 CLOUDHSM_PIN=$3:${!variable} attempt_hsm "${@:4}" --cluster-id "$1" || stop_after_call \
    "cloudhsm-cli $4 $5 has failed for $3 in $1." \
    "If the login has failed, check $variable before you try again, because wrong passwords lock a user." ${hint:+"$hint"}
}
# read_output FILTER [OPTION…]: unlike plain jq, it fails if the output is empty
read_output() { jq -rn "${@:2}" "$DEFINITIONS input | $1" "$WORK/output"; }

# Clusters and their HSMs

# read_cluster CLUSTER: writes $WORK/CLUSTER.state, with "STATE HSM_TYPE", and $WORK/CLUSTER.hsms, with lines of "ID STATE"
read_cluster() {
  local id
  call_aws cloudhsmv2 describe-clusters --filters clusterIds="$1"
  read_output '.Clusters[] | select(.ClusterId == $id) | "\(.State | word) \(.HsmType | word)"' --arg id "$1" > "$WORK/$1.state"
  read_output '.Clusters[] | select(.ClusterId == $id) | .Hsms[] | "\(.HsmId | word) \(.State | word)"' --arg id "$1" > "$WORK/$1.hsms"
  while read -r id _; do note_name "$id"; done < "$WORK/$1.hsms"
}
has_active_hsm() { grep -q ' ACTIVE$' "$WORK/$1.hsms"; }
# AWS does not synchronize users, so an HSM that is out of service may have users and keys that the others lack, or lack theirs.
check_hsms() {
  local cluster_state id state
  read -r cluster_state _ < "$WORK/$1.state"
  while read -r id state; do
    if [[ $state == ACTIVE ]]; then continue; fi
    object_unless_accepted "$id" 'Not seen' "the users and keys on $id of $1, whose state is $state."
    # This HSM explains the cluster's state, so accepting it is enough.
    if [[ $cluster_state == DEGRADED ]]; then cluster_state=ACTIVE; fi
  done < "$WORK/$1.hsms"
  [[ $cluster_state == ACTIVE ]] || object "Unsound: $1, whose state is $cluster_state. It must be ACTIVE."
}

# on_old_cluster COMMAND…: a move does not depend on the old cluster, so a failure there only leaves things unchecked
on_old_cluster() { if [[ $QUESTION == move ]]; then optionally "$@" || true; else "$@"; fi; }

# Users

# read_users CLUSTER: writes $WORK/CLUSTER.users, with lines of "NAME ROLE STATE", if the cluster has an active HSM
read_users() {
  local name
  read_cluster "$1"
  has_active_hsm "$1" || return 0
  call_hsm user list --cluster-id "$1"
  read_output '.data.users[] | select(.role != "internal(APPLIANCE_USER)")
    | (.locked | tostring) as $locked | (.mfa | if type == "array" then map(.status) else [null] end) as $factors | [
    (.username | if test("\\A[A-Za-z0-9_]+\\z") then . else error("unexpected user name") end),
    (.role | word),
    if any(.role, ."cluster-coverage", $factors[]; . == "inconsistent") then "is inconsistent"
    elif .role == "unactivated-admin" then "is not activated"
    elif [.role] - ["admin", "crypto-user"] != [] then "has an unknown role"
    elif ."cluster-coverage" != "full" then "has an unknown cluster-coverage"
    elif $factors - ["enabled", "disabled"] != [] then "has an unknown value for mfa"
    elif $locked == "true" or $locked == "inconsistent" then "is locked"
    elif $locked != "false" then "has an unknown value for locked"
    elif any($factors[]; . == "enabled") then "needs a second factor"
    else "ready" end
  ] | join(" ")' > "$WORK/$1.users"
  [[ -s $WORK/$1.users ]] || stop "user list shows no user in $1."
  while read -r name _; do note_name "$name"; done < "$WORK/$1.users"
}
is_running() { [[ -s $WORK/$1.users ]]; }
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
  quorum=$(read_output '.data.user | tostring | word')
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
    object_unless_accepted "$name" Missing "the $role $name."
    is_accepted "$name" || advise_user "$name" "$role" "$state"
  done < "$WORK/$OLD.users"
}
# A lock in the old cluster hides only a crypto-user's keys, which compare_keys reports. An admin who is locked in both has lost nothing.
check_users() {
  local name role state
  while read -r name role state; do
    case $state in
      ready | 'needs a second factor') continue ;;
      'is locked') if [[ $1 == "$OLD" ]] || grep -qix "$name admin is locked" "$WORK/$OLD.users"; then continue; fi ;;
    esac
    object_unless_accepted "$name" Unsound "the user $name, who $state in $1."
  done < "$WORK/$1.users"
}
# Only an admin can unlock another, so this cannot be accepted.
check_new_admins() {
  grep -qxE '[^ ]+ admin (ready|needs a second factor)' "$WORK/$NEW.users" ||
    object "Unsound: $NEW, where no admin is known to be able to log in. AWS cannot unlock an admin."
  # The new cluster has the passwords of its backup. With a key store, list_material logs in anyway.
  if [[ -n $NEW_ADMIN && -z $STORE ]]; then call_hsm_as "$NEW" admin "$NEW_ADMIN" key list --max-items 1; fi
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
  jq -e 'all(.[]."key-reference"; type == "string" and test("\\A0x[0-9A-Fa-f]+\\z"))' "$WORK/$1.keys" > /dev/null ||
    stop "key list shows a key without a valid reference for $3 in $1."
}
# Labels are not unique, and two clusters can give one reference to different keys. So a key must keep both its reference and
# its attributes, which include its check value and its public key. Prints lines of "VERDICT REFERENCE DESCRIPTION".
match_keys() {
  jq -rn --arg user "${1,,}" --slurpfile old "$WORK/$OLD.keys" --slurpfile new "$WORK/$NEW.keys" "$DEFINITIONS"'
    def owners: [."key-info"."key-owners"[]?.username | strings | ascii_downcase];
    def by_reference: map(select(owners | . == [] or any(. == $user)) | {key: ."key-reference", value: .}) | from_entries;
    def traits: .attributes + {"shared-users": [."key-info"."shared-users"[]?.username] | sort};
    def name: "\(."key-reference") \(.attributes["label"] | tojson) of \($user)";
    def is_covered: type == "array" and all(."key-coverage" == "full" and (.username | type) == "string");
    def unsound_fields: [
      (select(owners == []) | "key-owners"),
      (."key-info" | select(."cluster-coverage" != "full") | "cluster-coverage"),
      (("key-owners", "shared-users") as $field | select(."key-info"[$field] | is_covered | not) | $field),
      (("label", "class", "key-type", "check-value") as $field | select(.attributes[$field] == null) | $field),
      (.attributes, ."key-info"."key-quorum-values" | objects | to_entries[] | select(.value == "inconsistent") | .key)
    ] | unique | join(", ");
    def differences($copy): traits as $first | ($copy | traits) as $second
      | $first + $second | keys | map(select($first[.] != $second[.])) | join(", ");
    ($old[0] | by_reference) as $originals | ($new[0] | by_reference) as $copies
    | ($originals[] | $copies[."key-reference"] as $copy
      | if $copy == null then "missing \(name)"
        elif unsound_fields != "" then "unsound \(name), in \(unsound_fields) of the original"
        elif ($copy | unsound_fields) != "" then "unsound \(name), in \($copy | unsound_fields) of the copy"
        elif differences($copy) != "" then "different \(name), in \(differences($copy))"
        else "same \(name)" end),
      ($copies[] | select($originals[."key-reference"] == null) | "added \(name)")
    | printable'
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
    note_name "$reference"
    case $verdict in
      same) same=$((same + 1)) ;;
      added) echo "Only in the new cluster: the key $reference $description." ;;
      different | unsound) object_unless_accepted "$reference" "${verdict^}" "the key $reference $description." ;;
      *)
        object_unless_accepted "$reference" Missing "the key $reference $description."
        is_accepted "$reference" || advise_copy crypto-user "$user" "$user" key replicate --filter "key-reference=$reference"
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
  check_hsms "$OLD"
  check_users "$OLD"
  check_users "$NEW"
  check_new_admins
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
  found=$(jq -rn --arg store "$named" --arg old "$OLD" --arg new "$NEW" "$DEFINITIONS"'input | .CustomKeyStores[]
    | select(.CustomKeyStoreId == $store or .CloudHsmClusterId == $old or .CloudHsmClusterId == $new)
    | "\(.CustomKeyStoreId | word) \(.CloudHsmClusterId | word) \(.ConnectionState | word)"' "$WORK/output")
  [[ $found != *$'\n'* ]] || stop 'These clusters have different key stores:' "$found"
  read -r STORE STORE_CLUSTER STORE_STATE <<< "$found"
  [[ -z $named || $STORE == "$named" ]] || stop "The key store $named was not found."
  [[ $STORE != unknown ]] || stop 'describe-custom-key-stores shows a key store without an id.'
}
# describe_kms_key ARN: prints "ARN STATE". The state is Elsewhere for a key outside the store, or the reason for a doubt about that.
describe_kms_key() {
  if attempt_aws kms describe-key --key-id "$1"; then
    read_output '.KeyMetadata
      | if .CustomKeyStoreId == $store then "\($arn) \(.KeyState | word)"
        elif (.CustomKeyStoreId | word | startswith("cks-")) or .Origin == "AWS_KMS" or .Origin == "EXTERNAL" then "\($arn) Elsewhere"
        else "\($arn) UnknownKeyStore" end' --arg store "$STORE" --arg arn "$1"
  elif [[ $ERROR_CODE == AccessDeniedException ]]; then
    echo "$1 AccessDeniedException"
  else
    stop_after_call "aws kms describe-key has failed for $1."
  fi
}
# Writes $WORK/kms-keys, with a line of "ARN STATE" for each key that is or could be in the store.
# A key never changes its store, so the two checks of one move share their descriptions in the file DESCRIBED_KEYS.
list_kms_keys() {
  local arn state described=$WORK/described-keys
  local -A states=()
  if [[ $QUESTION == move ]]; then described=${DESCRIBED_KEYS:-$described}; fi
  touch "$described"
  while read -r arn state; do states[$arn]=$state; done < "$described"
  call_aws kms list-keys
  read_output 'if .Truncated or .NextToken then error("incomplete list of KMS keys") else .Keys[].KeyArn end
    | if test("\\Aarn:[A-Za-z0-9:/-]+\\z") then . else error("unexpected ARN") end' > "$WORK/arns"
  while read -r arn; do
    note_name "$arn"
    if [[ -n ${states[$arn]:-} ]]; then echo "$arn ${states[$arn]}"; else describe_kms_key "$arn"; fi
  done < "$WORK/arns" > "$described"
  sed '/ Elsewhere$/d' "$described" > "$WORK/kms-keys"
}
# is_in_doubt STATE: whether it is unknown if the key is in the store
is_in_doubt() { [[ $1 == AccessDeniedException || $1 == UnknownKeyStore ]]; }
# list_material CLUSTER ADMIN: writes $WORK/CLUSTER.material, with lines of "ARN REFERENCE", unless ADMIN is empty.
# It also writes $WORK/CLUSTER.labels, with a line of "REFERENCE LABEL" for every key.
# KMS labels each key's material with its ARN. AWS's page on filters requires a crypto-user, so this lists all keys.
list_material() {
  [[ -n $2 ]] || return 0
  list_keys "$1" admin "$2"
  jq -r '.[] | select(.attributes["label"] // "" | test("\\Aarn:[a-z-]+:kms:[A-Za-z0-9:/-]+\\z"))
    | "\(.attributes["label"]) \(."key-reference")"' "$WORK/$1.keys" > "$WORK/$1.material"
  jq -r "$DEFINITIONS"'.[] | "\(."key-reference") \(.attributes["label"] // "" | tojson | printable)"' "$WORK/$1.keys" |
    LC_ALL=C sort > "$WORK/$1.labels"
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
  local reference originals
  originals=$(find_material "$OLD" "$1")
  if [[ -n ${GIVEN_UP[$1]:-} ]]; then
    echo "Given up: $1, which will not work on $NEW."
    if [[ -n $originals ]]; then echo "  $OLD still has its material."; else echo '  The script has not looked for it in backups.'; fi
    LOSS=', without the keys that you have given up'
    return
  fi
  object "Missing: the material of $1."
  if [[ -n $originals ]]; then
    echo "  $OLD still has it, so it only needs to be copied."
  elif [[ $QUESTION == move ]]; then
    echo "$1" >> "$WORK/lost-keys"
  fi
  for reference in $originals; do
    advise_copy admin "$OLD_ADMIN" "$NEW_ADMIN" key replicate --filter "key-reference=$reference"
  done
}
# check_key_material ARN STATE: a key that has not been seen working needs this check, even if it is accepted
check_key_material() {
  if ! is_listed "$NEW"; then
    object "Not seen: the material of $1. Export the password of an admin of $NEW who is unlocked and has no second factor."
  elif ! lacks_material "$1"; then
    # Without the old cluster's list, only a label would vouch for the material.
    if [[ $QUESTION == go ]] && ! is_listed "$OLD"; then
      object "Not seen: whether the material of $1 is that of $OLD. Export the password of one of its admins, or make the key usable for a trial."
    fi
  elif ! is_in_doubt "$2" || [[ -n $(find_material "$OLD" "$1") ]]; then
    report_missing_material "$1"
  elif [[ $QUESTION == go ]] && ! is_listed "$OLD"; then
    object "Not seen: whether $OLD has material of $1. Export the password of one of its admins, or get permission to describe the key."
  fi
}
# try_kms_key ARN STATE: adds a line of "ARN RESULT [REASON]" to $WORK/trials
try_kms_key() {
  local arn=$1 reason=$2
  if [[ $reason == Enabled ]]; then
    if attempt_aws kms generate-data-key-without-plaintext --key-id "$arn" --key-spec AES_256 &&
      grep -q '"CiphertextBlob": *"[^"]' "$WORK/output"; then
      echo "$arn working" >> "$WORK/trials"
      return
    fi
    reason=$ERROR_CODE
    [[ -n $reason ]] || stop_after_call "aws kms generate-data-key-without-plaintext has failed for $arn."
  fi
  # Without its material, a key fails with this error, and later becomes Unavailable. Both have other causes too.
  # A disabled key gives no such sign.
  if [[ $reason =~ ^(KMSInvalidStateException|Unavailable|Disabled)$ ]] && lacks_material "$arn"; then
    echo "$arn missing" >> "$WORK/trials"
  else
    echo "$arn untried $reason" >> "$WORK/trials"
    object_unless_accepted "$arn" 'Not seen working' "$arn ($reason)."
  fi
  check_key_material "$arn" "$2"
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
    if is_listed "$NEW"; then check_key_material "$arn" "$state"; fi
    if is_in_doubt "$state" && lacks_material "$arn"; then
      object_unless_accepted "$arn" 'Not seen' "whether $arn is in the store ($state)."
    elif is_in_doubt "$state" || [[ $state == Disabled || $state == PendingDeletion ]]; then
      echo "Note: $arn cannot be tried ($state)."
    elif [[ $state != Enabled && $state != Unavailable ]]; then
      object_unless_accepted "$arn" Unsound "$arn, whose state is $state."
    fi
  done < "$WORK/kms-keys"
}
# A move starts by disconnecting the store, which repairs a failed connection too.
check_store_state() {
  [[ $STORE_CLUSTER == cluster-* && $STORE_STATE =~ ^(CONNECTED|DISCONNECTED|FAILED)$ ]] ||
    object "Unsound: $STORE, whose state is $STORE_STATE and whose cluster is $STORE_CLUSTER."
}
check_kms_user() {
  grep -qix 'kmsuser crypto-user ready' "$WORK/$NEW.users" ||
    object "KMS could not log in to $NEW, whose kmsuser is missing, locked, inconsistent or in an unknown state, or needs a second factor."
}
check_enforcement() {
  local level
  [[ -n $NEW_ADMIN && $(< "$WORK/$NEW.state") != *' hsm1.medium' ]] || return 0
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
  if [[ -s $WORK/$OLD.material ]]; then list_material "$NEW" "$NEW_ADMIN"; fi
  while read -r arn _; do
    object_unless_accepted "$arn" 'Not seen working' "$arn, whose material $OLD has. Name its key store as the third argument."
    if is_accepted "$arn"; then check_key_material "$arn" unknown; fi
  done < "$WORK/$OLD.material"
}
check_store() {
  list_kms_keys
  list_material "$NEW" "$NEW_ADMIN"
  on_old_cluster list_material "$OLD" "$OLD_ADMIN"
  if [[ ! -s $WORK/kms-keys && -s $WORK/$NEW.material ]]; then
    object "Not seen: any KMS key of $STORE, although $NEW has the material of some."
  fi
  if [[ $QUESTION != try ]]; then check_kms_user; fi
  if [[ $QUESTION == move ]]; then
    check_store_state
    read_given_up
    check_material
    check_enforcement
  elif [[ $STORE_CLUSTER == "$NEW" && $STORE_STATE == CONNECTED ]]; then
    try_kms_keys
  else
    object "Not tried: the KMS keys of $STORE, which is $STORE_STATE and uses $STORE_CLUSTER. It must be connected to $NEW."
    check_material
  fi
}

# What differs between the clusters. This list does not change the answer.

list_different_users() {
  local name role
  while read -r name role _; do
    has_user "$NEW" "$name" "$role" || echo "Only in the old cluster: the $role $name."
  done < "$WORK/$OLD.users"
  while read -r name role _; do
    if has_user "$OLD" "$name" "$role"; then continue; fi
    echo "Only in the new cluster: the $role $name."
    [[ $role != admin ]] || echo '  Any admin can log in there, and take over kmsuser. If this one was deleted after the backup, delete it again.'
  done < "$WORK/$NEW.users"
}
# read_quorums CLUSTER
read_quorums() {
  call_hsm quorum token-sign list-quorum-values --cluster-id "$1"
  read_output '.data | objects' --exit-status > "$WORK/$1.quorums"
}
list_different_quorums() {
  if ! optionally read_quorums "$OLD" || ! optionally read_quorums "$NEW"; then echo 'Not checked: the quorum values.' && return 0; fi
  jq -rs "$DEFINITIONS"'. as [$old, $new] | $old + $new | keys[] | select($old[.] != $new[.])
    | "Different: the quorum value of the service \(word) is \($old[.] | tostring | word) in the old cluster, "
      + "and \($new[.] | tostring | word) in the new one."' "$WORK/$OLD.quorums" "$WORK/$NEW.quorums"
}
# The new cluster's own material of KMS keys is left to list_leftover_material.
list_different_keys() {
  LC_ALL=C comm -23 "$WORK/$OLD.labels" "$WORK/$NEW.labels" | sed 's/.*/Only in the old cluster: the key &./'
  LC_ALL=C comm -13 "$WORK/$OLD.labels" "$WORK/$NEW.labels" | sed '/^[^ ]* "arn:[a-z-]*:kms:/d; s/.*/Only in the new cluster: the key &./'
}
# KMS deletes material only in the cluster to which it is connected.
list_leftover_material() {
  awk 'FILENAME == ARGV[1] { listed[$1]; next }
    !($1 in listed) { print "Left over in the new cluster: the key " $2 ", the material of " $1 ", which KMS does not list."; found = 1 }
    END { if (found) print "  If that KMS key is deleted, follow \"How to delete orphaned key material\" in the KMS guide." }' \
    "$WORK/arns" "$WORK/$NEW.material"
}
list_differences() {
  local other=${OLD:-$STORE_CLUSTER}
  if is_running "$OLD"; then
    list_different_users
    list_different_quorums
  else
    echo "Not checked: the users and quorum values of $other. $NEW has the admins of its backup, even if they were deleted since."
  fi
  # Without a key store, no admin lists the keys, and compare_keys has reported them.
  [[ -n $STORE ]] || return 0
  if is_listed "$OLD" && is_listed "$NEW"; then list_different_keys; else echo "Not checked: whether $NEW has every key of $other."; fi
  if is_listed "$NEW"; then list_leftover_material; fi
}
print_differences() {
  list_differences > "$WORK/differences"
  [[ -s $WORK/differences ]] || echo 'Nothing that was compared.' > "$WORK/differences"
  printf '\n%s\n' "What differs between the old cluster, ${OLD:-$STORE_CLUSTER}, and the new one, $NEW:"
  cat "$WORK/differences"
  echo 'Passwords, second factors and approval keys are not compared. The new cluster has those of its backup.'
}

# The backups that may have missing material

# Writes $WORK/creation-dates, $WORK/all-clusters and $WORK/all-backups. It fails if a request does, but does not end the script.
read_history() (
  local arn
  while read -r arn; do
    attempt_aws kms describe-key --key-id "$arn" && read_output '.KeyMetadata.CreationDate | tojson' || return
  done < "$WORK/lost-keys" > "$WORK/creation-dates"
  attempt_aws cloudhsmv2 describe-clusters && mv "$WORK/output" "$WORK/all-clusters" || return
  attempt_aws cloudhsmv2 describe-backups && mv "$WORK/output" "$WORK/all-backups"
)
# Prints lines of "BACKUP CLUSTER OLDER", with each related cluster's newest backup, and how many older ones may have the material too.
# AWS soon stops listing a deleted cluster. It is then known only as the source of a backup, or from a tag of the runbook.
find_backups() {
  jq -rn --arg new "$NEW" --arg old "$STORE_CLUSTER" --slurpfile dates "$WORK/creation-dates" \
    --slurpfile clusters "$WORK/all-clusters" --slurpfile backups "$WORK/all-backups" "$DEFINITIONS"'
    def offset: capture("(?<sign>[+-])(?<h>..):(?<m>..)\\z") | ((.h | tonumber) * 3600 + (.m | tonumber) * 60) * (if .sign == "-" then -1 else 1 end);
    def seconds: if type == "number" then floor else (.[:19] + "Z" | fromdate) - (offset // 0) end;
    $clusters[0].Clusters as $clusters | $backups[0].Backups as $backups
    | ([$clusters[] | select(.ClusterId == $new)][0]) as $target
    | [ ($clusters[] | select(.Certificates.ClusterCertificate == $target.Certificates.ClusterCertificate) | [$new, .ClusterId]),
        ($clusters[] | . as $cluster | $backups[] | select(.BackupId == $cluster.SourceBackupId) | [$cluster.ClusterId, .ClusterId]),
        ($clusters[], $backups[] | .ClusterId as $id | .TagList[]? | select(.Key == "key-store-runbook")
          | [$id, (.Value | capture("\\A(replaces|recovers) (?<id>.+)").id)]),
        [$new, $old]
      ] as $links
    | def grow: . as $known | ([.[], ($links[] | select(. - $known != .)[] | strings)] | unique) | if . == $known then . else grow end;
      ([$new] | grow) as $related
    | [$backups[] | select(.ClusterId != $new and .BackupId != $target.SourceBackupId and ([.ClusterId] - $related == []))
      | select(.BackupState != "DELETED" and (.CreateTimestamp | seconds) >= ($dates | map(seconds) | min))]
    | group_by(.ClusterId) | map(sort_by(.CreateTimestamp)) | sort_by(.[-1].CreateTimestamp) | reverse[]
    | "\(.[-1].BackupId | word) \(.[-1].ClusterId | word) \(length - 1)"'
}
print_backups() {
  local backup cluster older
  if ! read_history || ! find_backups > "$WORK/backups"; then
    echo 'Not checked: whether a backup has the missing material. Look at describe-backups before you give up a key.'
    return
  fi
  if [[ ! -s $WORK/backups ]]; then
    echo 'In this region, no other backup of a known related cluster is as new as the missing keys.'
    return
  fi
  echo 'These backups of related clusters may have the missing material:'
  while read -r backup cluster older; do
    if ((older > 0)); then echo "  $backup of $cluster, or one of the $older before it"; else echo "  $backup of $cluster"; fi
  done < "$WORK/backups"
  read -r backup _ < "$WORK/backups"
  echo "To copy it from one of them, run this, which starts a temporary cluster with one HSM. Then repeat the move."
  echo "  CLUSTER=$NEW NEW_CLUSTER=$NEW STORE=$STORE BACKUP=$backup bash $(printf %q "$(dirname "$0")/key-store-runbook.sh") recover"
}

# Whether the store's present cluster is known to be no source for the material in $WORK/lost-keys
is_lost_there() {
  # AWS does not document that an admin's list has the keys of kmsuser, so a list without any of them proves nothing.
  if [[ $STORE_CLUSTER == "$NEW" || ($OLD == "$STORE_CLUSTER" && -s $WORK/$OLD.material) ]]; then return 0; fi
  optionally read_cluster "$STORE_CLUSTER" && ! has_active_hsm "$STORE_CLUSTER"
}
advise_on_lost_keys() {
  print_backups
  if is_lost_there; then
    echo "If no HSM or backup has the material of one of these KMS keys, name the key in GIVE_UP_KEYS. Its ciphertexts stay unreadable."
    sed 's/^/  /' "$WORK/lost-keys"
    if grep -qs ' DEGRADED$' "$WORK/$STORE_CLUSTER.hsms"; then
      echo "$STORE_CLUSTER has degraded HSMs, which may have the material and may come back. Wait for them if you can, or ask AWS's support."
    fi
  else
    echo "Not checked: whether $STORE_CLUSTER still has the missing material. The runbook's stage prepare copies it, if this machine reaches"
    echo "that cluster and has an admin's password there. If its HSMs are dead, see \"Moving after a disaster\" in the runbook's reference."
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
  [[ -z $COULD_ACCEPT ]] || echo 'If you know that a KMS key, user, key or HSM above is no loss, name it in the variable ACCEPT.'
  if [[ -s $WORK/lost-keys ]]; then advise_on_lost_keys; fi
  [[ $QUESTION == move || -z $GIVE_UP_KEYS ]] || echo 'Note: GIVE_UP_KEYS applies only to a move, and has changed nothing here.'
  [[ $QUESTION != go ]] || echo "AWS's CLI cannot list stored certificates. If you use certificate storage, compare those with PKCS #11."
  case $QUESTION-$ANSWER in
    go-yes) echo "Yes: $OLD may go, because $NEW lacks nothing that was compared$EXCEPTION. Keep its last backup." ;;
    go-no) echo "No: keep $OLD." ;;
    move-yes) echo "Yes: $STORE may move to $NEW$LOSS$EXCEPTION." ;;
    move-no) echo "No: do not move $STORE to $NEW." ;;
    try-yes) echo "Yes: every KMS key of $STORE works on $NEW$EXCEPTION." ;;
    try-no) echo "No: not every KMS key of $STORE was seen working on $NEW." ;;
  esac
}

USAGE='Usage: compare-clusters.sh OLD NEW [STORE] | --before-move NEW STORE [OLD [ADMIN]] | --try CLUSTER [STORE]'
(($# == 2 || $# == 3)) || [[ $# =~ ^[45]$ && $1 == --before-move && ${5:-} =~ ^[A-Za-z0-9_]*$ ]] || stop "$USAGE"
OLD=''
NEW=$2
STORE=${3:-}
case $1 in
  --before-move) QUESTION=move OLD=${4:-} ;;
  --try) QUESTION=try ;;
  *) QUESTION=go OLD=$1 ;;
esac
[[ ($QUESTION != go && -z $OLD) || ($OLD =~ ^cluster-[a-z0-9]+$ && $OLD != "$NEW") ]] || stop "$USAGE"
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
EXCEPTION=''
COULD_ACCEPT=''
LOSS=''
# A review must not take the result of an earlier run for that of this one.
[[ $QUESTION == move ]] || rm -f key-trials.json

read_accepted
STEP='reading the clusters and their users'
read_users "$NEW"
is_running "$NEW" || stop "$NEW has no active HSM, or is not in this region."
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
