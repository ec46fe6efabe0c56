# The stage recover.

# is_wanted REFERENCE LABEL: a key may have been deleted on purpose, so only named keys and those of the store's KMS keys come back
is_wanted() {
  local found
  if [[ " ${REFERENCES:-} " == *" $1 "* ]]; then return 0; fi
  [[ -n ${STORE:-} && $2 =~ ^\"(arn:[a-z-]+:kms:$AWS_REGION:[0-9]+:key/[a-z0-9-]+)\"$ ]] || return 1
  found=$(describe_kms_key "${BASH_REMATCH[1]}" < /dev/null) || exit 2
  [[ $(jq -r .CustomKeyStoreId <<< "$found") == "$STORE" ]]
}
# note_lack LINE…: for the message of the stop. Repeating the stage would not help, and retire refuses while a key does not work.
note_lack() {
  printf '%s\n' "$@" "If another BACKUP may have it, try that. $CLONE is still being billed. To delete it, run these, the second when its HSM is gone:" \
    "  ${PROFILE}aws cloudhsmv2 delete-hsm --region $AWS_REGION --cluster-id $CLONE --hsm-id $(on "$CLONE" field '.Hsms[0].HsmId')" \
    "  ${PROFILE}aws cloudhsmv2 delete-cluster --region $AWS_REGION --cluster-id $CLONE" > "$WORK/next"
}
# Prints the KMS keys of the store whose material is in neither cluster, unless the operator has given them up or accepted them.
list_unrecovered_keys() {
  local arn
  describe_store_keys | jq -r .Arn | while read -r arn; do
    grep -qF "\"$arn\"" "$WORK"/{source,target}-keys || is_excused "$arn" || echo "  $arn"
  done
}
copy_lost_keys() {
  local reference label
  step "copying keys to $TARGET"
  find_missing_keys
  for reference in ${REFERENCES:-}; do
    grep -q "^$reference " "$WORK/source-keys" || { note_lack "$BACKUP has no key $reference." && exit 2; }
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
print_move_command() { print_command move CLUSTER="$(store_field .CloudHsmClusterId)" NEW_CLUSTER="$CLUSTER" BACKUP=; }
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
  # move lists no backup of this cluster, which has only the keys of its source. A deleted cluster loses its tags, so a file names it.
  echo "$CLONE" >> temporary-clusters
  echo "$CLONE is temporary, and is billed until you delete it. When your keys work again, run this. Add any that you give up to GIVE_UP_KEYS:"
  print_command retire CLUSTER="$CLONE" NEW_CLUSTER="$CLUSTER" DELETE_CLUSTER=
  start_restored 1
  require_clone "$CLONE"
  on "$CLONE" reach_keys
  on "$CLONE" need_admin
  SOURCE_ADMIN=$ADMIN
  copy_lost_keys
  [[ -n ${STORE:-} ]] || return 0
  step "trying the keys of $STORE"
  list_unrecovered_keys > "$WORK/unrecovered"
  [[ ! -s $WORK/unrecovered ]] || note_lack "$BACKUP lacks the material of these KMS keys, so they are not recovered:" "$(< "$WORK/unrecovered")"
  if has_store; then compare --try "$CLUSTER" "$STORE"; else printf '%s\n' 'Now repeat the stage move:' "$(print_move_command)"; fi
  [[ ! -s $WORK/unrecovered ]] || exit 1
}
