# The stage restore, which creates the cluster that replaces another.

# False once an earlier run has added that HSM, or the operator has deleted one.
needs_hsm_for_backup() { [[ ! -f backing-up-$CLUSTER || $(< "backing-up-$CLUSTER") == *" $(count_hsms)" ]]; }
# AWS has no command for a backup, but takes one when an HSM is added or deleted. The HSM stays, because only retire deletes anything.
take_backup() {
  local older
  if [[ ! -f backing-up-$CLUSTER ]]; then
    older=$(newest_backup BackupId clusterIds="$CLUSTER")
    remember "backing-up-$CLUSTER" "$older $(count_hsms)"
  fi
  read -r older _ < "backing-up-$CLUSTER"
  if needs_hsm_for_backup; then add_hsm_in "$(list_active_zones | sed -n 1p)"; fi
  step "waiting for a backup of $CLUSTER"
  await_backup_after "$older"
}
choose_backup() {
  if (($(count_active_hsms) > 0)); then
    take_backup
    return 0
  fi
  BACKUP=$(newest_backup BackupId clusterIds="$CLUSTER")
  [[ $BACKUP != None ]] || fail "$CLUSTER has no active HSM, and no backup in $AWS_REGION. Name a backup in BACKUP."
  echo "$CLUSTER has no active HSM, so its newest backup is used."
}
await_backup() {
  case $(newest_backup BackupState backupIds="$BACKUP") in
    None) fail "There is no backup $BACKUP in $AWS_REGION. If it is in another region, run copy-backup-to-region, and name the copy." ;;
    PENDING_DELETION)
      echo "Cancelling the deletion of $BACKUP."
      aws cloudhsmv2 restore-backup --backup-id "$BACKUP" > /dev/null
      ;;
  esac
  await "$BACKUP" READY newest_backup BackupState backupIds="$BACKUP"
}
# restore_like_cluster PURPOSE: sets RESTORED to a cluster from BACKUP, with the settings of CLUSTER
restore_like_cluster() {
  local BACKUP=${BACKUP:-} SUBNETS=${SUBNETS:-} mode options
  step "choosing a backup of $CLUSTER"
  await_hsms
  RESTORED=$(find_tagged "$1")
  if [[ -n $RESTORED ]]; then
    echo "An earlier run has created $RESTORED."
  else
    if [[ -z $BACKUP ]] && is_gone && [[ $(newest_backup BackupId clusterIds="$CLUSTER") == None ]]; then
      fail "There is no cluster $CLUSTER in $AWS_REGION of the account $CALLER_ACCOUNT, and no backup of it. Correct these, or name a backup in BACKUP."
    fi
    [[ -n $SUBNETS ]] || SUBNETS=$(field '[.SubnetMapping[]?] | join(" ")')
    [[ $SUBNETS == *' '* ]] || fail "The stage $STAGE needs SUBNETS, because $CLUSTER is not in $AWS_REGION or the account $CALLER_ACCOUNT, or has one subnet."
    [[ -n $BACKUP ]] || choose_backup
    await_backup
    step "creating a cluster from $BACKUP"
    mode=$(newest_backup "Mode || 'FIPS'" backupIds="$BACKUP")
    mapfile -t options < <(field '(.BackupRetentionPolicy // empty | "--backup-retention-policy", "Type=DAYS,Value=\(.Value)"),
      (select(.NetworkType == "DUALSTACK") | "--network-type", "DUALSTACK")')
    RESTORED=$(create_tagged "$1" "$(field '.TagList // []')" "$mode" --source-backup-id "$BACKUP" "${options[@]}")
    echo "Creating $RESTORED from $BACKUP."
  fi
  rm -f "backing-up-$CLUSTER"
}
# start_restored ZONES: gives RESTORED an HSM in that many zones
start_restored() {
  step "waiting for $RESTORED"
  await "$RESTORED" ACTIVE on "$RESTORED" cluster State
  on "$RESTORED" ensure_zones "$1"
}
# The quota may have been raised, so this refuses nothing.
announce_hsms() {
  local used restored own needs='In all, this stage needs 2 HSMs for the new cluster.'
  used=$(read_aws cloudhsmv2 describe-clusters --output json | jq '[.Clusters[].Hsms[]?] | length')
  restored=$(find_tagged "replaces $CLUSTER")
  if [[ -n $restored ]]; then
    on "$restored" read_cluster
    own=$(on "$restored" count_hsms)
    needs="$restored already has $own of the 2 HSMs that this stage gives it."
  elif [[ -z ${BACKUP:-} ]] && (($(count_active_hsms) > 0)) && needs_hsm_for_backup; then
    needs="In all, this stage needs 3 HSMs: one that causes a backup of $CLUSTER, and two for the new cluster."
  fi
  echo "$needs You now have $used in $AWS_REGION, where the default quota is 6."
}
# The stage retire deletes the new cluster only if the old one has everything, and its key store works.
explain_calling_off() {
  (($(count_active_hsms) > 0)) || return 0
  echo "The HSMs of $1 are billed by the hour. To call off the replacement, and delete that cluster, run:"
  print_swapped_command "$1" retire ACCEPT=
  echo 'If it objects to users or keys that you have deleted since the backup, do not copy them, but name them in ACCEPT.'
}
compare_sizes() {
  local old='' new
  recall old "size-of-$CLUSTER"
  new=$(on "$RESTORED" count_hsms)
  ((new >= ${old:-0})) || echo "$RESTORED has fewer HSMs than $CLUSTER had: $new instead of $old. Add the others with create-hsm when you have room."
}
stage_restore() {
  need CLUSTER "the old cluster's id"
  read_cluster
  [[ -f size-of-$CLUSTER ]] || is_gone || remember "size-of-$CLUSTER" "$(count_hsms)"
  announce_hsms
  restore_like_cluster "replaces $CLUSTER"
  start_restored 2
  [[ ${NEW_CLUSTER:-$RESTORED} == "$RESTORED" ]] || fail "The restored cluster is $RESTORED. Unset NEW_CLUSTER, and repeat the stage."
  remember "replacement-of-$CLUSTER" "$RESTORED"
  echo "$RESTORED is active, with HSMs in two zones. Add this machine to its security group, $(on "$RESTORED" field .SecurityGroup)."
  compare_sizes
  explain_calling_off "$RESTORED"
}
