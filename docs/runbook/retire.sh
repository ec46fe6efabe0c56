# The stages gate and retire.

# ACCEPT may name what an interrupted retire has deleted, although no comparison can see that any more.
compare_for_retirement() { RUNBOOK_KNOWN_NAMES=$(grep -s . "names-in-$CLUSTER" || true) compare "$@"; }
# Call it once the gate has passed, and so has checked each name in ACCEPT.
remember_names() { remember "names-in-$CLUSTER" "$(grep -s . "names-in-$CLUSTER" || true) ${ACCEPT:-} $(field '.Hsms[].HsmId')"; }
run_gate() {
  # The store has the trust anchor, which an empty folder lacks.
  find_store CloudHsmClusterId "$NEW_CLUSTER" || find_store CloudHsmClusterId "$CLUSTER" || true
  if [[ -s $WORK/store && $(store_field '.CloudHsmClusterId + " " + .ConnectionState') != "$NEW_CLUSTER CONNECTED" ]]; then
    echo "The key store is not connected to $NEW_CLUSTER. The stage move connects it."
  fi
  if (($(count_active_hsms) > 0)); then reach_keys; fi
  on "$NEW_CLUSTER" reach_keys
  on "$NEW_CLUSTER" find_admin
  step "comparing $CLUSTER with $NEW_CLUSTER"
  compare_for_retirement "$CLUSTER" "$NEW_CLUSTER" ${STORE:+"$STORE"}
}
stage_gate() {
  need_both_clusters
  run_gate
}
# True if a run that passed the gate has deleted the last HSM. The cluster then holds no key, and cannot be compared again.
is_emptied() { [[ $(count_hsms) == 0 && -f retiring-$CLUSTER && $(< "retiring-$CLUSTER") == "$NEW_CLUSTER" ]]; }
delete_cluster() {
  local id given=${DELETE_CLUSTER:-}
  # The question comes first, so that the gate's answer is fresh.
  if [[ -z $given && -t 0 ]]; then read -rp "This deletes $CLUSTER with its HSMs, if the gate says yes. Type its id to go on: " given; fi
  [[ $given == "$CLUSTER" ]] || fail "Nothing was deleted. To delete $CLUSTER, type its id when asked, or set DELETE_CLUSTER to it."
  if is_emptied; then
    if find_store CloudHsmClusterId "$CLUSTER"; then fail "A key store uses $CLUSTER again."; fi
    if find_store CloudHsmClusterId "$NEW_CLUSTER"; then compare_for_retirement --try "$NEW_CLUSTER"; fi
  else
    rm -f "retiring-$CLUSTER"
    run_gate
    remember_names
    remember "retiring-$CLUSTER" "$NEW_CLUSTER"
  fi
  step "deleting $CLUSTER"
  # Dead HSMs go first, so that an active one has the keys until the end, and takes the last backup.
  for id in $(field '.Hsms | sort_by(.State == "ACTIVE") | .[].HsmId'); do
    echo "Deleting $id."
    delete_hsm "$id" > /dev/null
  done
  aws cloudhsmv2 delete-cluster --cluster-id "$CLUSTER" > /dev/null
}
# `retire` writes the new cluster's id to cluster-id, so a script that reads CLUSTER from there repeats it with that id.
# In that case, this sets CLUSTER to the cluster that has already been deleted. It never selects one that still exists.
recall_retired() {
  local file
  if [[ -z ${CLUSTER:-} || ${NEW_CLUSTER:-$CLUSTER} != "$CLUSTER" ]]; then return 0; fi
  if [[ -z ${NEW_CLUSTER:-} && -f replacement-of-$CLUSTER ]]; then return 0; fi
  for file in retiring-cluster-*; do
    if grep -qsxF "$CLUSTER" "$file" && on "${file#retiring-}" read_cluster && on "${file#retiring-}" is_gone; then
      NEW_CLUSTER=$CLUSTER
      CLUSTER=${file#retiring-}
      echo "$NEW_CLUSTER has replaced $CLUSTER, and stays."
      return 0
    fi
  done
}
# A backup cannot be modified while it is being created. The cluster is gone by now, so a failure here must not fail the stage.
await_last_backup() {
  [[ $(newest_backup BackupState clusterIds="$CLUSTER") == CREATE_IN_PROGRESS ]] || return 0
  (await "the last backup of $CLUSTER" READY newest_backup BackupState clusterIds="$CLUSTER") || true
}
stage_retire() {
  recall_retired
  need_both_clusters
  [[ $(field .State) != null || -f retiring-$CLUSTER ]] || fail "There is no cluster $CLUSTER in $AWS_REGION."
  if ! is_gone && [[ $(field .State) != DELETE_IN_PROGRESS ]]; then delete_cluster; fi
  await "the deletion of $CLUSTER" True cluster "State == 'DELETED' || Clusters[0] == \`null\`"
  step "cleaning up after $CLUSTER"
  if grep -qsxF "$CLUSTER" cluster-id; then remember cluster-id "$NEW_CLUSTER"; fi
  # The CLI must not keep the addresses of HSMs that are gone.
  if grep -qsF "$CLUSTER" "$CLI_CONFIG"; then configure_cli remove-cluster --cluster-id "$CLUSTER"; fi
  if [[ -f copied-to-$NEW_CLUSTER ]]; then
    echo "Only a backup of $NEW_CLUSTER that is newer than its copied keys has them."
    explain_backups "$(on "$NEW_CLUSTER" print_hsm_command)"
  fi
  await_last_backup
  echo "$CLUSTER is deleted. Its backups expire with its retention policy. To keep the last one, run:"
  echo "  ${PROFILE}aws cloudhsmv2 modify-backup-attributes --region $AWS_REGION --never-expires --backup-id $(newest_backup BackupId clusterIds="$CLUSTER")"
}
