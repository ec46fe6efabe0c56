# The stage recover.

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
  echo "  ${PROFILE}CLUSTER=$CLONE NEW_CLUSTER=$CLUSTER bash $0 retire"
  start_restored 1
  require_clone "$CLONE"
  on "$CLONE" reach_keys
  on "$CLONE" need_admin
  SOURCE_ADMIN=$ADMIN
  copy_lost_keys
  [[ -n ${STORE:-} ]] || return 0
  step "trying the keys of $STORE"
  if has_store; then compare --try "$CLUSTER" "$STORE"; else echo 'Now repeat the stage move.'; fi
}
