# Ending the outage of a move that has stopped.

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
  # KMS has replaced its password for this cluster with that for the new one.
  reset_kms_user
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
# print_swapped_command NEW STAGE [NAME=VALUE…]: for the way from that cluster back to the old one
print_swapped_command() {
  print_command "$2" CLUSTER="$1" NEW_CLUSTER="$OLD_CLUSTER" STORE="${STORE:-}" DELETE_CLUSTER= "${@:3}"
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
  print_repetition "${REMAINING_STAGES[*]}" CLUSTER="$OLD_CLUSTER" NEW_CLUSTER="${NEW_CLUSTER:-}" STORE="$STORE"
  echo "To use $OLD_CLUSTER instead, which needs active HSMs and the password of one of its admins, run:"
  print_swapped_command "${NEW_CLUSTER:-}" move
}
# The terminal or the reader of a pipe may be gone. tee then goes on writing to the log, so that no command fails for its output.
end_outage_with_log() {
  local log=move-$STORE.log
  local notice="The move has stopped, so the script reconnects $STORE if it can. It ignores Ctrl-C until then, and writes to $log too."
  if ! (echo "$notice") 2> /dev/null; then
    if (: > /dev/tty) 2> /dev/null; then exec > /dev/tty; else exec >&2; fi
    (echo "$notice") 2> /dev/null
  fi
  end_outage 2>&1 | tee -a "$log" /dev/null 2> /dev/null
}
