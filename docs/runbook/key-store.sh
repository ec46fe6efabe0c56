# Reading and changing the key store, whose descriptions can be out of date.

# find_store FIELD VALUE: describes that key store for `store_field`, and fails if there is none
find_store() {
  read_aws kms describe-custom-key-stores --output json > "$WORK/stores" || exit 2
  jq --arg field "$1" --arg value "$2" '.CustomKeyStores[] | select(.[$field] == $value)' "$WORK/stores" > "$WORK/store" || exit 2
  [[ -s $WORK/store ]] && bind_folder
}
store_field() { jq -r "$1" "$WORK/store"; }
store_state() { store_field .ConnectionState; }
has_store() { [[ $(store_field .CloudHsmClusterId) == "$CLUSTER" ]]; }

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
  local deadline=$((SECONDS + WAIT_TIMEOUT)) changing=$SECONDS reported=$SECONDS
  while true; do
    read_store
    if [[ $(store_state) == *ING ]]; then
      changing=$SECONDS
    elif [[ $(store_field "${1:-true}") == true ]]; then
      return 0
    fi
    ((SECONDS < deadline && SECONDS < changing + STALE_TIME)) ||
      fail "Gave up waiting for $STORE, which KMS still lists as $(store_state) on $(store_field .CloudHsmClusterId)."
    if ((SECONDS >= reported + 60)); then reported=$SECONDS && date -u "+%T UTC: $STORE is still $(store_state)."; fi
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
reset_kms_user() {
  reach
  need_admin
  renew_kms_user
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
  if is_known_dead; then fail "KMS cannot connect $STORE to $CLUSTER, which has no active HSM."; fi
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
  reset_kms_user
  update_password
}
# describe_kms_key ID: prints the key's metadata, or nothing if the key does not exist or you may not describe it
describe_kms_key() { runbook_retry describe_kms_key_once "$1"; }
describe_kms_key_once() {
  aws kms describe-key --key-id "$1" --output json --query KeyMetadata 2> "$WORK/errors" ||
    [[ $(find_result $?) =~ ^refused\ (NotFound|AccessDenied)Exception$ ]] || fail "$(cat "$WORK/errors")"
}
describe_store_keys() {
  local ids id
  ids=$(runbook_retry query 'Keys[].KeyId' kms list-keys)
  for id in $ids; do describe_kms_key "$id"; done | jq --arg store "$STORE" 'select(.CustomKeyStoreId == $store)'
}
