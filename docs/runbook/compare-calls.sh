# How a comparison calls AWS's tools, and reads a cluster.

# attempt COMMAND…: leaves the command's output in $WORK/output, and its errors in $WORK/errors
attempt() {
  local status=0
  timeout --foreground --kill-after 5 "$CALL_TIMEOUT" "$@" < /dev/null > "$WORK/output" 2> "$WORK/errors" || status=$?
  ((status != 124)) || fail "$1 $2 $3 did not answer within $CALL_TIMEOUT seconds."
  return "$status"
}
fail_after_call() { fail "$(jq -Rr "$DEFINITIONS printable" "$WORK/output" "$WORK/errors")" "$@"; }
# attempt_aws WORD…: repeats the request while its answer is unknown, and sets ERROR_CODE. Requests that fail in a row share one deadline.
attempt_aws() {
  local status result
  while true; do
    status=0
    # Older versions of the AWS CLI ignore these two variables.
    attempt aws "$@" --output json ${AWS_REGION:+--region "$AWS_REGION"} ${AWS_ENDPOINT_URL:+--endpoint-url "$AWS_ENDPOINT_URL"} || status=$?
    read -r result ERROR_CODE <<< "$(runbook_classify "$status" "$(< "$WORK/errors")")"
    if [[ $result != unknown ]]; then RETRY_DEADLINE='' && return "$status"; fi
    RETRY_DEADLINE=${RETRY_DEADLINE:-$((SECONDS + RETRY_TIME))}
    ((SECONDS < RETRY_DEADLINE)) || return "$status"
    echo "aws $1 $2 has failed (${ERROR_CODE:-no answer}). Trying again." >&2
    sleep 2
  done
}
call_aws() { attempt_aws "$@" || fail_after_call "aws $* has failed."; }
attempt_hsm() { attempt cloudhsm-cli "$@" && grep -q '"error_code": *0' "$WORK/output"; }
# call_hsm WORD…: tries twice, because without a login it cannot lock a user
call_hsm() { attempt_hsm "$@" || { sleep 1 && attempt_hsm "$@"; } || fail_after_call "cloudhsm-cli $* has failed."; }
# call_hsm_as CLUSTER ROLE USER WORD…
call_hsm_as() {
  local variable hint=''
  variable=$(name_password "$1" "$3")
  [[ -n ${!variable:-} ]] || fail "$variable is not exported."
  if [[ $1 == "$NEW" && $variable != NEW_* ]]; then hint="If the password differs in $1, export NEW_$variable."; fi
  if CLOUDHSM_ROLE=$2 CLOUDHSM_PIN=$3:${!variable} attempt_hsm "${@:4}" --cluster-id "$1"; then return 0; fi
  # These are AWS's words. The login has worked, so another attempt cannot lock the user.
  if (($(grep -c ' ACTIVE$' "$WORK/$1.hsms") == 1)) && grep -q 'available on at least 2 HSMs' "$WORK/output"; then
    allow_one_hsm "$1" >&2 ||
      fail "$1 has only one active HSM, and configure-cli could not turn off the key availability check. Add a second HSM."
    if CLOUDHSM_ROLE=$2 CLOUDHSM_PIN=$3:${!variable} attempt_hsm "${@:4}" --cluster-id "$1"; then return 0; fi
  fi
  fail_after_call \
    "cloudhsm-cli $4 $5 has failed for $3 in $1." \
    "If the login has failed, check $variable before you try again, because wrong passwords lock a user." ${hint:+"$hint"}
}
# read_output FILTER [OPTION…]: unlike plain jq, it fails if the output is empty
read_output() { jq -rn "${@:2}" "$DEFINITIONS input | $1" "$WORK/output"; }

# Clusters and their HSMs

# read_cluster CLUSTER: writes $WORK/CLUSTER.state, with "STATE HSM_TYPE", and $WORK/CLUSTER.hsms, with lines of "ID STATE"
read_cluster() {
  local id
  call_aws cloudhsmv2 describe-clusters --filters clusterIds="$1"
  read_output '.Clusters[] | select(.ClusterId == $id) | "\(.State | word) \(.HsmType | word)"' --arg id "$1" > "$WORK/$1.state"
  read_output '.Clusters[] | select(.ClusterId == $id) | .Hsms[] | "\(.HsmId | word) \(.State | word)"' --arg id "$1" > "$WORK/$1.hsms"
  while read -r id _; do note_name "$id"; done < "$WORK/$1.hsms"
}
has_active_hsm() { grep -q ' ACTIVE$' "$WORK/$1.hsms"; }
# AWS does not synchronize users, so an HSM that is out of service may have users and keys that the others lack, or lack theirs.
check_hsms() {
  local cluster_state id state
  read -r cluster_state _ < "$WORK/$1.state"
  while read -r id state; do
    if [[ $state == ACTIVE ]]; then continue; fi
    object_unless_accepted "$id" 'Not seen' "the users and keys on $id of $1, whose state is $state."
    if [[ $1 == "$NEW" ]] && ! is_accepted "$id"; then UNSEEN_NEW_HSMS+=("$id"); fi
    # This HSM explains the cluster's state, so accepting it is enough.
    if [[ $cluster_state == DEGRADED ]]; then cluster_state=ACTIVE; fi
  done < "$WORK/$1.hsms"
  [[ $cluster_state == ACTIVE ]] || object "Unsound: $1, whose state is $cluster_state. It must be ACTIVE."
}

# on_old_cluster COMMAND…: a move does not depend on the old cluster, so a failure there only leaves things unchecked
on_old_cluster() { if [[ $QUESTION == move ]]; then optionally "$@" || true; else "$@"; fi; }
