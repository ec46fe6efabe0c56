# Reading and creating clusters and HSMs. The functions work on the cluster in CLUSTER.

# on CLUSTER COMMAND…: runs the command for another cluster
on() {
  local CLUSTER=$1
  "${@:2}"
}
# read_cluster: describes the cluster for `field`. The description is null if AWS does not list the cluster.
read_cluster() {
  read_aws cloudhsmv2 describe-clusters --filters clusterIds="$CLUSTER" --output json --query 'Clusters[0]' > "$WORK/$CLUSTER" || return $?
  [[ $(< "$WORK/$CLUSTER") == null ]] || bind_folder
}
field() { jq -r "$1" "$WORK/$CLUSTER"; }
count_hsms() { field '.Hsms // [] | length'; }
count_active_hsms() { field '[.Hsms[]? | select(.State == "ACTIVE")] | length'; }
list_active_zones() { field '[.Hsms[]? | select(.State == "ACTIVE").AvailabilityZone] | unique[]'; }
is_gone() { [[ $(field .State) =~ ^(null|DELETED)$ ]]; }
# It goes by the last description, if there is one, because a request that gets no answer must not prolong an outage.
is_known_dead() { [[ -s $WORK/$CLUSTER && $(count_active_hsms) == 0 ]]; }
require_cluster() {
  read_cluster
  if is_gone; then fail "$CLUSTER is deleted, or is not in $AWS_REGION."; fi
}
# An HSM that is joining would miss a change to users for ever.
await_hsms() {
  read_cluster
  [[ $(field 'any(.Hsms[]?; .State | endswith("IN_PROGRESS"))') == true ]] || return 0
  await "the HSMs of $CLUSTER" 0 cluster "length(Hsms[?ends_with(State, 'IN_PROGRESS')])"
  read_cluster
}
# Prints an active HSM without which the cluster still has active HSMs in two zones, or nothing.
find_spare_hsm() {
  field '[.Hsms[]? | select(.State == "ACTIVE")] | select(length > 2) | group_by(.AvailabilityZone) | max_by(length)[-1].HsmId'
}
explain_quota() {
  local id
  read_cluster
  echo 'If you have reached your quota of HSMs, ask AWS to raise it, or make room. Then repeat the stage.'
  id=$(find_spare_hsm)
  if [[ -n $id ]]; then
    echo "$CLUSTER keeps working without this HSM:"
  else
    id=$(field 'first(.Hsms[]? | select(.State == "DEGRADED")).HsmId')
    if [[ -z $id ]]; then echo "$CLUSTER has no HSM to spare. Run delete-hsm for another cluster." && return 0; fi
    echo 'This HSM is degraded. If you delete it, any key that is on no other HSM and in no backup is lost for good:'
  fi
  echo "  ${PROFILE}aws cloudhsmv2 delete-hsm --region $AWS_REGION --cluster-id $CLUSTER --hsm-id $id"
}
add_hsm_in() {
  local id
  step "adding an HSM to $CLUSTER"
  echo "Adding an HSM to $CLUSTER in $1. Each HSM is billed by the hour."
  if ! id=$(query Hsm.HsmId cloudhsmv2 create-hsm --cluster-id "$CLUSTER" --availability-zone "$1"); then
    # AWS does not document its error for the quota.
    if [[ $STAGE == restore ]]; then on "$OLD_CLUSTER" explain_quota >&2; fi
    fail "Could not add an HSM to $CLUSTER."
  fi
  await "$id" ACTIVE cluster "Hsms[?HsmId=='$id'].State"
  read_cluster
}
# Prints the command that adds an HSM to CLUSTER, if possible in a zone that has no active one. AWS then takes a backup too.
print_hsm_command() {
  local zone
  zone=$(field '(.SubnetMapping | keys) - [.Hsms[]? | select(.State == "ACTIVE").AvailabilityZone] + (.SubnetMapping | keys) | .[0]')
  echo "${PROFILE}aws cloudhsmv2 create-hsm --region $AWS_REGION --cluster-id $CLUSTER --availability-zone $zone"
}
# A new HSM gets its keys from the others, so it is no remedy if they are all out of service.
advise_hsm() {
  if (($(count_hsms) > 0 && $(count_active_hsms) == 0)); then echo "Its HSMs are all out of service. Wait for them, or ask AWS's support." && return 0; fi
  printf '%s\n' 'Add an HSM:' "  $(print_hsm_command)"
}
# ensure_zones COUNT: adds HSMs until that many zones have an active one
ensure_zones() {
  local zone
  await_hsms
  for zone in $(field '(.SubnetMapping | keys) - [.Hsms[].AvailabilityZone] | .[]'); do
    if (($(list_active_zones | wc -l) < $1)); then add_hsm_in "$zone"; fi
  done
  (($(list_active_zones | wc -l) >= $1)) || fail "$CLUSTER needs active HSMs in $1 zones. Replace its degraded HSMs."
}
# CreateCluster has no idempotency token. A tag lets a repeated stage find the cluster, even if AWS's answer was lost.
TAG=key-store-runbook
# find_tagged PURPOSE: prints the newest cluster with that tag, and with the BACKUP and SUBNETS that are set
find_tagged() {
  read_aws cloudhsmv2 describe-clusters --output json |
    jq -r --arg key "$TAG" --arg purpose "$1" --arg backup "${BACKUP:-}" --arg subnets "${SUBNETS:-}" '.Clusters | map(select(
      (.State | startswith("DELETE") | not) and any(.TagList[]?; .Key == $key and .Value == $purpose)
      and ($backup == "" or .SourceBackupId == $backup)
      and ($subnets == "" or ([.SubnetMapping[]] | sort) == ([$subnets | splits(" +")] | sort))
    )) | max_by(.CreateTimestamp).ClusterId // ""'
}
suspect_old_cli() { [[ $(find_result 1) != refused ]] || echo ' If the AWS CLI does not know the option --mode, it is too old.'; }
# create_tagged PURPOSE TAGS MODE OPTION…: prints the id of a new cluster in SUBNETS
create_tagged() {
  local subnets tags
  read -ra subnets <<< "$SUBNETS"
  # AWS sets its own tags, and refuses them in a request.
  tags=$(jq -c --arg key "$TAG" --arg purpose "$1" \
    'map(select(.Key != $key and (.Key | startswith("aws:") | not)) | .Value //= "") + [{Key: $key, Value: $purpose}]' <<< "$2")
  query Cluster.ClusterId cloudhsmv2 create-cluster --hsm-type hsm2m.medium --mode "$3" --subnet-ids "${subnets[@]}" --tag-list "$tags" "${@:4}" \
    2> "$WORK/errors" || fail "$(< "$WORK/errors")" "Could not create the cluster.$(suspect_old_cli)"
}
