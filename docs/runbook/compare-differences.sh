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
  if cmp -s "$WORK/differences" "$SHARED/printed-differences"; then return 0; fi
  printf '\n%s\n' "What differs between the old cluster, ${OLD:-$STORE_CLUSTER}, and the new one, $NEW:"
  tee "$SHARED/printed-differences" < "$WORK/differences"
  echo 'Passwords, second factors and approval keys are not compared. The new cluster has those of its backup.'
}
