# The backups that may have missing material. Those of recover's temporary clusters are left out: they have only what their source had.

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
# AWS soon stops listing a deleted cluster. It is then known only as the source of a backup, from a tag, or from the file temporary-clusters.
find_backups() {
  jq -rn --arg new "$NEW" --arg old "$STORE_CLUSTER" --arg noted "$(grep -s . temporary-clusters || true)" --slurpfile dates "$WORK/creation-dates" \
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
    | [$clusters[], $backups[] | select(any(.TagList[]?; .Key == "key-store-runbook" and (.Value | startswith("recovers ")))).ClusterId] as $temporary
    | def grow: . as $known | ([.[], ($links[] | select(. - $known != .)[] | strings)] | unique) | if . == $known then . else grow end;
      (([$new] | grow) - ($temporary + ($noted | split("\n")) - [$old])) as $related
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
  print_command recover CLUSTER="$NEW" NEW_CLUSTER="$NEW" STORE="$STORE" BACKUP="$backup"
}

# Whether the store's present cluster is known to be no source for the material in $WORK/lost-keys
is_lost_there() {
  if [[ $STORE_CLUSTER == "$NEW" ]] || { [[ $OLD == "$STORE_CLUSTER" ]] && shows_material "$OLD"; }; then return 0; fi
  optionally read_cluster "$STORE_CLUSTER" && ! has_active_hsm "$STORE_CLUSTER"
}
advise_on_lost_keys() {
  print_backups
  if is_lost_there; then
    echo "If no HSM or backup has the material of one of these KMS keys, name the key in GIVE_UP_KEYS. Its ciphertexts stay unreadable."
    tee "$SHARED/keys-to-give-up" < "$WORK/lost-keys" | sed 's/^/  /'
    if grep -qs ' DEGRADED$' "$WORK/$STORE_CLUSTER.hsms"; then
      echo "$STORE_CLUSTER has degraded HSMs, which may have the material and may come back. Wait for them if you can, or ask AWS's support."
    fi
  else
    echo "Not checked: whether $STORE_CLUSTER still has the missing material. The runbook's stage prepare copies it, if this machine reaches"
    echo "that cluster and has an admin's password there. If its HSMs are dead, see \"Moving after a disaster\" in the runbook's reference."
  fi
}
