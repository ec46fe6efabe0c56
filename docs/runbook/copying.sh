# Copying keys and users from the cluster SOURCE to the cluster TARGET.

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
# explain_backups COMMAND
explain_backups() {
  echo 'AWS takes one every 24 hours, and whenever an HSM is added or deleted. An added HSM is billed by the hour, and counts'
  echo 'toward your quota, so delete it when the backup is ready. At the quota, delete a spare HSM of this cluster instead.'
  printf '%s\n' 'To get a backup, run this when the stage has ended:' "  $1"
}
# Call it after each round of copies. It sends no request, because it also runs during an outage.
warn_of_copies() {
  [[ -s $WORK/copied ]] || return 0
  if grep -qx key "$WORK/copied"; then touch "$WORK/has-copied-key"; fi
  rm "$WORK/copied"
  touch "copied-to-$TARGET"
  echo "No backup of $TARGET has these copies yet."
  explain_backups "$(on "$TARGET" print_hsm_command)"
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
