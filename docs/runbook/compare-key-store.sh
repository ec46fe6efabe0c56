# Whether each KMS key of the store works, or would work, on the new cluster.

# Sets STORE, STORE_CLUSTER and STORE_STATE, which are empty if there is no store.
find_store() {
  local named=$STORE found
  call_aws kms describe-custom-key-stores
  found=$(jq -rn --arg store "$named" --arg old "$OLD" --arg new "$NEW" "$DEFINITIONS"'input | .CustomKeyStores[]
    | select(.CustomKeyStoreId == $store or .CloudHsmClusterId == $old or .CloudHsmClusterId == $new)
    | "\(.CustomKeyStoreId | word) \(.CloudHsmClusterId | word) \(.ConnectionState | word)"' "$WORK/output")
  [[ $found != *$'\n'* ]] || fail 'These clusters have different key stores:' "$found"
  read -r STORE STORE_CLUSTER STORE_STATE <<< "$found"
  [[ -z $named || $STORE == "$named" ]] || fail "The key store $named was not found."
  [[ $STORE != unknown ]] || fail 'describe-custom-key-stores shows a key store without an id.'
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
    fail_after_call "aws kms describe-key has failed for $1."
  fi
}
# Writes $WORK/kms-keys, with a line of "ARN STATE" for each key that is or could be in the store.
# A key never changes its store, so the two checks of one move share their descriptions.
list_kms_keys() {
  local arn state described=$SHARED/described-keys
  local -A states=()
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
# AWS does not document that an admin's list has the keys of kmsuser, so a list without any of them proves nothing.
shows_material() { [[ -s $WORK/$1.material ]]; }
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
# An admin's list lacks the keys that only these HSMs have.
list_unseen_hsms() { awk '$2 != "ACTIVE" { print $1 }' "$WORK/$OLD.hsms" | paste -sd ' '; }
# is_lost_in_old ARN: only then does a key that is given up let the old cluster go
is_lost_in_old() { shows_material "$OLD" && [[ -z $(find_material "$OLD" "$1") && -z $(list_unseen_hsms) ]]; }
report_missing_material() {
  local reference originals
  originals=$(find_material "$OLD" "$1")
  if [[ -n ${GIVEN_UP[$1]:-} ]] && { [[ $QUESTION != go ]] || is_lost_in_old "$1"; }; then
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
  elif is_lost_in_old "$1"; then
    echo "  $OLD lacks it too. If no backup has it and you give the key up, add its ARN to GIVE_UP_KEYS, and repeat the command."
  elif [[ $QUESTION == go && -n $(list_unseen_hsms) ]]; then
    echo "  $OLD has HSMs that are degraded or otherwise not active, which may have it and may come back: $(list_unseen_hsms)."
    echo "  Wait for them if you can, or ask AWS's support. Deleting them may lose the key for good, so no variable waives this."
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
    if try_key "$arn" attempt_aws; then
      echo "$arn working" >> "$WORK/trials"
      return
    fi
    reason=$ERROR_CODE
    [[ -n $reason ]] || fail_after_call "aws kms generate-data-key-without-plaintext has failed for $arn."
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
# A key that is in the store has its material in the store's cluster. So if NEW has all of that, no key in doubt can be lost.
has_all_material() {
  [[ $QUESTION == move && $OLD == "$STORE_CLUSTER" ]] && shows_material "$OLD" || return 1
  grep -qFf <(awk '$2 != "AccessDeniedException" && $2 != "UnknownKeyStore" { print $1 " " }' "$WORK/kms-keys") "$WORK/$OLD.material" &&
    ! grep -qvxFf "$WORK/$NEW.material" "$WORK/$OLD.material"
}
# Until the store has moved, only an admin's list shows whether its keys would work.
check_material() {
  local arn state
  is_listed "$NEW" || object "Not seen: the material in $NEW. Export the password of an unlocked admin who has no second factor."
  while read -r arn state; do
    if is_listed "$NEW"; then check_key_material "$arn" "$state"; fi
    if is_in_doubt "$state" && lacks_material "$arn" && has_all_material; then
      echo "Note: $arn cannot be described, and $OLD has no material of it. That is certain only once the store is disconnected."
    elif is_in_doubt "$state" && lacks_material "$arn"; then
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
  if [[ $QUESTION == try ]]; then fail "No key store uses $NEW."; fi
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
  read_given_up
  if [[ ! -s $WORK/kms-keys && -s $WORK/$NEW.material ]]; then
    object "Not seen: any KMS key of $STORE, although $NEW has the material of some."
  fi
  if [[ $QUESTION != try ]]; then check_kms_user; fi
  if [[ $QUESTION == move ]]; then
    check_store_state
    check_material
    check_enforcement
  elif [[ $STORE_CLUSTER == "$NEW" && $STORE_STATE == CONNECTED ]]; then
    try_kms_keys
  else
    object "Not tried: the KMS keys of $STORE, which is $STORE_STATE and uses $STORE_CLUSTER. It must be connected to $NEW."
    check_material
  fi
}
