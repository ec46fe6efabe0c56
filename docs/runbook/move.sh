# The stages prepare and move.

require_hsm() {
  (($(count_active_hsms) == 0)) || return 0
  if is_gone; then fail "$CLUSTER is deleted, or is not in $AWS_REGION. Correct NEW_CLUSTER, or run the stage restore."; fi
  fail "$CLUSTER has no active HSM. $(advise_hsm)"
}
need_both_clusters() {
  need CLUSTER "the old cluster's id"
  need NEW_CLUSTER "the new cluster's id, unless the stage restore has run in this folder" "replacement-of-$CLUSTER"
  [[ $NEW_CLUSTER != "$CLUSTER" ]] || fail 'CLUSTER and NEW_CLUSTER must differ.'
  step 'describing the clusters'
  on "$NEW_CLUSTER" await_hsms
  on "$NEW_CLUSTER" require_hsm
  await_hsms
}
# require_clone OTHER: a cluster keeps its certificate when it is restored
require_clone() {
  if is_gone; then return 0; fi
  [[ $(field .Certificates.ClusterCertificate) == "$(on "$1" field .Certificates.ClusterCertificate)" ]] ||
    fail "$1 and $CLUSTER have different certificates, so they share no backup."
}
# HSMs that hang can still be listed as active. They must not keep a store down, but they are no reason to disconnect one.
reach_source() {
  (($(count_active_hsms) > 0)) || return 1
  if (reach_keys); then return 0; fi
  [[ $(store_state) != CONNECTED ]] || fail \
    "If the store's keys still work, only this machine is cut off. If they fail too, the HSMs have failed. Only in that case," \
    'disconnect the store, which stops all its keys, and repeat the stage:' \
    "  ${PROFILE}aws kms disconnect-custom-key-store --region $AWS_REGION --custom-key-store-id $STORE"
  return 1
}
prepare_copying() {
  SOURCE=$CLUSTER TARGET=$NEW_CLUSTER ADMIN='' ANSWERING_CLUSTER=''
  if reach_source; then ANSWERING_CLUSTER=$CLUSTER && find_admin; fi
  SOURCE_ADMIN=$ADMIN
  [[ -n $ADMIN ]] || echo "Nothing is copied from $CLUSTER, because that needs an HSM that answers, and the password of an unlocked admin."
  on "$TARGET" reach_keys
  on "$TARGET" need_admin
  TARGET_ADMIN=$ADMIN
}

# Whether KMS could connect to CLUSTER. Each check adds what is in the way to $WORK/obstacles.

add_obstacle() { printf '%s\n' "$@" >> "$WORK/obstacles"; }
note_passed() { [[ -s $WORK/obstacles ]] || note_result proved "$1"; }
note_unchecked() {
  echo "Not checked: $1."
  note_result untested "$1"
}
# ask_ec2 KIND FILTER: writes the list to $WORK/network. An EC2 that has stayed unreachable is not asked again, because that takes minutes.
ask_ec2() {
  local status=0
  [[ ! -e $WORK/ec2-is-unreachable ]] || return 1
  read_aws ec2 "describe-$1" --filters "$2" --output json > "$WORK/answer" 2> "$WORK/errors" || status=$?
  cat "$WORK/errors" >&2
  if [[ $(find_result "$status") == unknown ]]; then touch "$WORK/ec2-is-unreachable"; fi
  ((status == 0)) && jq -e '.Subnets // .SecurityGroups | select(length > 0)' "$WORK/answer" > "$WORK/network"
}
describe_network() { ask_ec2 "$@" || { note_unchecked "the ${1/-/ } of $CLUSTER, which EC2 does not show you" && return 1; }; }
check_zones() {
  (($(list_active_zones | wc -l) > 1)) || add_obstacle "It lacks active HSMs in two zones. $(advise_hsm)"
  note_passed "$CLUSTER has active HSMs in two zones"
}
check_subnets() {
  local id free
  describe_network subnets "Name=subnet-id,Values=$(field '[.SubnetMapping[]] | join(",")')" || return 0
  for id in $(field '.SubnetMapping[]'); do
    free=$(jq --arg id "$id" '.[] | select(.SubnetId == $id).AvailableIpAddressCount' "$WORK/network")
    [[ -n $free ]] || add_obstacle "$id is deleted. A cluster keeps its subnets, so only the stage restore, with other SUBNETS, can repair that."
    [[ $free != 0 ]] || add_obstacle "$id has no free address. Free one."
  done
  note_passed "the subnets of $CLUSTER exist, and have free addresses"
}
# check_own_rule GROUP FIELD DIRECTION
check_own_rule() {
  jq -e --arg group "$1" --arg field "$2" '[.[0][$field][]? | select(any(.UserIdGroupPairs[]?; .GroupId == $group))] as $rules
    | all(2223, 2224, 2225; . as $port
      | any($rules[]; .IpProtocol == "-1" or (.IpProtocol | IN("tcp", "6")) and .FromPort <= $port and $port <= .ToPort))' "$WORK/network" > /dev/null ||
    add_obstacle "$1 lacks its own $3 rule. Add the rule:" \
      "  ${PROFILE}aws ec2 authorize-security-group-$3 --region $AWS_REGION --group-id $1 \\" \
      "    --ip-permissions 'IpProtocol=tcp,FromPort=2223,ToPort=2225,UserIdGroupPairs=[{GroupId=$1}]'"
}
check_security_group() {
  local group
  group=$(field .SecurityGroup)
  describe_network security-groups "Name=group-id,Values=$group" || return 0
  check_own_rule "$group" IpPermissions ingress
  check_own_rule "$group" IpPermissionsEgress egress
  note_passed "the security group of $CLUSTER has the rules that KMS needs"
}
find_obstacles() {
  step "checking whether KMS could connect to $CLUSTER"
  : > "$WORK/obstacles"
  if is_gone; then add_obstacle 'It is deleted.' && return 0; fi
  check_zones
  check_subnets
  check_security_group
}
check_way_forward() {
  find_obstacles
  [[ ! -s $WORK/obstacles ]] || fail "KMS would be unable to connect to $CLUSTER." "$(< "$WORK/obstacles")"
}
# A closed way back stops nothing, because a failing cluster is the usual reason to move.
check_way_back() {
  read_cluster
  find_obstacles
  [[ -n $SOURCE_ADMIN ]] || note_unchecked "a login to $CLUSTER, without which move can neither copy keys nor return the store there"
  [[ -s $WORK/obstacles ]] || return 0
  echo "Warning: the way back is CLOSED. If the move fails, KMS will be unable to connect to $CLUSTER again."
  cat "$WORK/obstacles"
  echo 'This does not stop a move.'
}

# The second check runs during the outage, so it describes only the KMS keys that the first has not seen.
check_move() {
  step "checking whether $NEW_CLUSTER has every KMS key"
  RUNBOOK_WORK=$WORK compare --before-move "$NEW_CLUSTER" "$STORE" ${ANSWERING_CLUSTER:+"$CLUSTER" "$SOURCE_ADMIN"}
}
# Everything that a move does before its outage
prepare_move() {
  if jq -e --arg cluster "$NEW_CLUSTER" 'any(.CustomKeyStores[]; .CloudHsmClusterId == $cluster)' "$WORK/stores" > /dev/null; then
    fail "$NEW_CLUSTER already backs another key store."
  fi
  require_clone "$NEW_CLUSTER"
  on "$NEW_CLUSTER" check_way_forward
  prepare_copying
  copy_missing
  # KMS changes the password whenever it connects, so the backup can have an older one.
  on "$NEW_CLUSTER" renew_kms_user
  check_move
  # This comes last, because the steps above can wait for people.
  check_way_back
}
switch_store() {
  prepare_move
  if [[ $(store_state) == CONNECTED ]]; then touch "disconnected-$STORE"; fi
  OUTAGE=begun
  echo "Disconnecting $STORE. None of its keys works until it is connected again."
  disconnect_store
  echo 'Checking once more, because until now anyone could create a KMS key on the old cluster.'
  copy_missing
  check_move
  on "$NEW_CLUSTER" switch_cluster
}
need_store() {
  need STORE "the key store's id" store-id
  step "describing $STORE"
  read_store
}
need_store_on_either_cluster() {
  need_both_clusters
  await_store
  [[ $(store_state) == CONNECTED ]] || echo "$STORE is $(store_state). None of its keys works until the stage move has connected it."
  has_store || on "$NEW_CLUSTER" has_store || fail "$STORE uses neither $CLUSTER nor $NEW_CLUSTER."
}
note_copying() {
  if [[ -n $SOURCE_ADMIN ]]; then note_result proved "$SOURCE_ADMIN can log in to $CLUSTER, and list its keys"; fi
  if [[ -s $WORK/failed-copies ]]; then
    note_result untested "copying, because these copies have FAILED: $(paste -sd , "$WORK/failed-copies")"
  elif [[ -e $WORK/has-copied-key ]]; then
    note_result proved 'key replicate copies keys between these clusters'
  else
    note_result untested 'key replicate, because this run has copied no key. If no earlier run has either, create a KMS key, and repeat the stage'
  fi
}
note_way_back() {
  if [[ -s $WORK/obstacles ]]; then
    note_result untested "the way back is CLOSED, for the reasons above"
  else
    note_result proved 'nothing that was checked closes the way back'
  fi
}
# describe_approvals CLUSTER
describe_approvals() {
  local needed
  needed=$(on "$1" quorum_value user)
  if [[ $needed == 1 ]]; then echo 'which needs no approval'; else echo "and $needed admins who can approve a change there"; fi
}
summarize_preparation() {
  local approvals old_approvals='and its approvers'
  step 'reading the quorum values'
  approvals=$(describe_approvals "$NEW_CLUSTER")
  if [[ -n $SOURCE_ADMIN ]]; then old_approvals=$(describe_approvals "$CLUSTER"); fi
  note_copying
  note_way_back
  note_result proved "$TARGET_ADMIN can log in to $NEW_CLUSTER, and set the password of kmsuser there"
  note_result proved 'the comparison says yes, with any exceptions that it names above'
  note_result untested 'only the outage shows whether you may disconnect, update and connect the store'
  note_result untested "only the outage shows whether KMS connects to $NEW_CLUSTER and can use its keys, and how long that takes"
  printf '%s\n' '' "$STORE is unchanged. For this account, the stage has proved:" "$(< "$WORK/proved")" 'Not proved:' "$(< "$WORK/untested")"
  printf '%s\n' 'Have at hand for the stage move:' \
    '  - a terminal that stays open, such as tmux, and time for two connections of up to 20 minutes' \
    '  - if Terraform manages the store, ignore_changes = [cloud_hsm_cluster_id] in its lifecycle block' \
    "  - the password of an admin of $NEW_CLUSTER, $approvals" \
    "  - for the way back, active HSMs in two zones of $CLUSTER, and the password of an admin, $old_approvals"
  explain_calling_off "$NEW_CLUSTER"
}
stage_prepare() {
  need_store
  need_store_on_either_cluster
  if on "$NEW_CLUSTER" has_store; then echo "$STORE already uses $NEW_CLUSTER, so there is nothing to prepare." && return 0; fi
  rm -f "$WORK"/{proved,untested}
  prepare_move
  summarize_preparation
}
stage_move() {
  need_store
  if [[ -f disconnected-$STORE ]]; then OUTAGE=inherited && touch "$WORK/disconnected"; fi
  need_store_on_either_cluster
  if has_store; then switch_store; else OUTAGE=inherited; fi
  on "$NEW_CLUSTER" connect_store
  OUTAGE=''
  rm -f "disconnected-$STORE"
  echo "Warning: if Terraform manages $STORE, give it ignore_changes = [cloud_hsm_cluster_id], or the next apply schedules the deletion of its keys."
  check_keys
  if [[ -s $WORK/failed-copies ]]; then echo "$NEW_CLUSTER lacks these, which could not be copied:" && sed 's/^/  /' "$WORK/failed-copies"; fi
  echo "Now run the stage gate. Point your other clients to $NEW_CLUSTER only when you know that it has their keys."
}

# Trying a key after the move

# While a store is disconnected, its enabled keys are Unavailable.
is_usable_state() { [[ $1 == Enabled || $1 == Unavailable ]]; }
# Prints lines of "ARN [STATE]". A run that has found the store moved already has described no key.
list_candidates() {
  if [[ -e $WORK/described-keys ]]; then cat "$WORK/described-keys" && return 0; fi
  runbook_retry query 'Keys[].[KeyArn]' kms list-keys || true
}
# find_key_state ARN: prints nothing unless the key is known to be in the store
find_key_state() { { (describe_kms_key "$1") || true; } | jq -r --arg store "$STORE" 'select(.CustomKeyStoreId == $store).KeyState'; }
# is_excused ARN: whether the operator has given up or accepted the key
is_excused() {
  local names="${GIVE_UP_KEYS:-} ${ACCEPT:-} "
  [[ " ${names,,}" =~ [[:space:]/]"${1##*/}"[[:space:]] ]]
}
send_once() { aws "$@" --output json > "$WORK/output" 2> "$WORK/errors"; }
# note_trial ARN: if the key fails, it adds a line of "ARN RESULT CODE" to $WORK/trials
note_trial() {
  local result
  if try_key "$1" send_once; then return 0; fi
  result=$(find_result 1)
  # A key whose deletion has just been scheduled gets the first error too.
  if [[ $result =~ (KMSInvalidState|KeyUnavailable)Exception && $(find_key_state "$1") != PendingDeletion ]]; then
    result="unusable ${result#* }"
    echo "$1 (${result#* })" >> "$WORK/unusable"
  fi
  echo "$1 $result" >> "$WORK/trials"
  return 1
}
# Stops at the first key that works. The caller repeats this for a minute, with at most 25 keys.
try_keys() {
  local arn state
  : > "$WORK/trials"
  while (($(wc -l < "$WORK/trials") < KEYS_TO_TRY)) && read -ru 5 arn state; do
    if is_excused "$arn" || ! is_usable_state "${state:-$(find_key_state "$arn")}"; then continue; fi
    if note_trial "$arn"; then echo "KMS can use $arn on $NEW_CLUSTER. The stage gate tries the other keys." && return 0; fi
  done 5< "$WORK/candidates"
  return 1
}
# The keys of a store that has just connected can still count as unavailable, so that answer is doubted for a while too.
check_keys() {
  local deadline=$((SECONDS + (WAIT_TIMEOUT < 60 ? WAIT_TIMEOUT : 60)))
  step "trying a key of $STORE"
  list_candidates > "$WORK/candidates"
  until try_keys; do
    if ((SECONDS < deadline)) && grep -qE ' (unknown|unusable)' "$WORK/trials"; then sleep 2 && continue; fi
    if [[ -s $WORK/unusable ]]; then report_unusable_keys; fi
    echo "Not checked: whether KMS can use a key on $NEW_CLUSTER. Keys that were tried: $(wc -l < "$WORK/trials"), and none was seen working."
    awk '{ print "  " $1 " (" ($3 ? $3 : "no answer") ")" }' "$WORK/trials"
    return 0
  done
}
report_unusable_keys() {
  {
    echo "The store stays connected to $NEW_CLUSTER. The stage gate says what that cluster lacks. To move the store back, run:"
    print_swapped_command "$NEW_CLUSTER" move
  } > "$WORK/next"
  fail "No key of $STORE was seen working on $NEW_CLUSTER, and KMS says that it cannot use these:" "$(sort -u "$WORK/unusable")"
}
