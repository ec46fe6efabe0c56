#!/usr/bin/env bash
# A production runbook for AWS CloudHSM. docs/guides/clusters-without-a-key-store.md explains it. To rehearse it:
#
#     POLL=0.2 keyspan check --hsms 1 --cloudhsm -- bash runbook.sh
#
# It writes keys and certificates to the current folder. Comments that start with "On AWS:" mark what differs there.
case ${BASH_VERSION:-0.0} in
  [0-3].* | 4.0.*) echo "runbook.sh needs bash 4.1 or newer, but runs under ${BASH_VERSION:-another shell}." >&2 && exit 1 ;;
esac
set -euo pipefail
export AWS_PAGER=
unset CLOUDHSM_ROLE CLOUDHSM_PIN RUNBOOK_RETRY_DEADLINE
HOME_REGION=${AWS_REGION:?}
export REMOTE_REGION=${REMOTE_REGION:-us-west-2}
# All three are in seconds. An HSM usually takes five minutes on AWS, but it can take 25.
POLL=${POLL:-15}
WAIT_TIMEOUT=${WAIT_TIMEOUT:-3600}
SESSION_TIMEOUT=${SESSION_TIMEOUT:-300}

# On AWS: each person chooses and types their own password, and holds their own approval key.
password() { echo "$1-rehearses"; }

say() { printf '\n# %s\n' "$*"; }
fail() {
  printf '%s\n' "$*" >&2
  exit 1
}
for limit in WAIT_TIMEOUT SESSION_TIMEOUT; do
  [[ ${!limit} =~ ^(0|[1-9][0-9]*)$ ]] || fail "$limit must be a whole number of seconds."
done
use_region() { export AWS_REGION=$1 AWS_DEFAULT_REGION=$1; }
query() { aws "${@:2}" --output text --query "$1"; }
cluster() { query "Clusters[0].$1" cloudhsmv2 describe-clusters --filters clusterIds="$CLUSTER"; }
# runbook_classify STATUS ERRORS: prints "succeeded", "refused CODE" or "unknown CODE" for a run of the AWS CLI. CODE may be empty.
# A caller's RUNBOOK_UNSURE_CODE counts as unknown too. runbook.sh and compare-clusters.sh can each run alone, so both have this function.
runbook_classify() {
  local codes code='' word='([A-Za-z0-9.]+)' tab=$'\t' escape=$'\e'
  local unsure='Throttl|TooManyRequests|RequestLimitExceeded|Internal|ServiceUnavailable|Timeout|^(Unavailable|408|429|5[0-9][0-9])$'
  local lost='connect to (the endpoint|proxy)|(Connect|Read) timeout on endpoint|Connection (was closed|reset|aborted|broken)|EOF occurred'
  if (($1 == 0)); then echo succeeded && return 0; fi
  # After the colours, these are the CLI's formats: legacy and enhanced, json, yaml, text, and table in its two layouts.
  codes=$(sed -nE -e "s/$escape\[[0-9;]*m//g" \
    -e "s/.*An error occurred \($word\).*/\1/p" \
    -e "s/.*\"Code\": *\"$word\".*/\1/p" \
    -e "s/^Code: '?$word.*/\1/p" \
    -e "s/^$word$tab.*/\1/p" \
    -e "s/^\| *Code *\| *$word *\|\$/\1/p" \
    -e "s/^\| *$word *\|.*\|\$/\1/p" <<< "$2" | grep -vxE 'Code|Message') || true
  # The errors may be those of several requests.
  for code in $codes; do
    if [[ $code =~ $unsure || $code == "${RUNBOOK_UNSURE_CODE:-}" ]]; then echo "unknown $code" && return 0; fi
  done
  if [[ $2 =~ $lost ]]; then echo unknown; else echo "refused${code:+ $code}"; fi
}
# runbook_is_transient ERRORS: whether the answer to a failed request is unknown
runbook_is_transient() { [[ $(runbook_classify 1 "$1") == unknown* ]]; }
# runbook_retry COMMAND…: repeats the command while its answer is unknown, for a minute or until a caller's RUNBOOK_RETRY_DEADLINE.
# The prefix keeps these variables from hiding those that the command reads.
runbook_retry() {
  local RUNBOOK_RETRY_DEADLINE=${RUNBOOK_RETRY_DEADLINE:-$((SECONDS + (WAIT_TIMEOUT < 60 ? WAIT_TIMEOUT : 60)))}
  local runbook_output runbook_errors runbook_status
  while true; do
    runbook_status=0
    exec {runbook_output}>&1
    runbook_errors=$("$@" 2>&1 1>&"$runbook_output" {runbook_output}>&-) || runbook_status=$?
    exec {runbook_output}>&-
    [ -z "$runbook_errors" ] || printf '%s\n' "$runbook_errors" >&2
    if ((runbook_status == 0 || SECONDS >= RUNBOOK_RETRY_DEADLINE)); then return "$runbook_status"; fi
    runbook_is_transient "$runbook_errors" || return "$runbook_status"
    echo 'Trying again.' >&2
    sleep 2
  done
}
# await SUBJECT VALUE COMMAND…: repeats the command until it prints the value
await() {
  local subject=$1 wanted=$2 answer
  local deadline=$((SECONDS + WAIT_TIMEOUT))
  while true; do
    answer=$(runbook_retry "${@:3}") || fail "Stopped waiting for $subject, because the request failed."
    case $answer in
      "$wanted") return 0 ;;
      DEGRADED | DELETE_IN_PROGRESS | DELETED | PENDING_DELETION) fail "Stopped waiting for $subject, because it is $answer." ;;
    esac
    ((SECONDS < deadline)) || fail "Gave up waiting for $subject after $WAIT_TIMEOUT seconds. Expected $wanted, but got ${answer:-nothing}."
    sleep "$POLL"
  done
}
# add_hsm ZONE_LETTER: sets HSM to the new HSM's id
add_hsm() {
  HSM=$(query Hsm.HsmId cloudhsmv2 create-hsm --cluster-id "$CLUSTER" --availability-zone "$AWS_REGION$1")
  await "$HSM" ACTIVE cluster "Hsms[?HsmId=='$HSM'].State"
}
delete_hsm() {
  query HsmId cloudhsmv2 delete-hsm --cluster-id "$CLUSTER" --hsm-id "$1"
  await "the deletion of $1" 0 cluster "length(Hsms[?HsmId=='$1'])"
}
# create_cluster STATE [OPTION…]: creates a VPC with two private subnets, and a cluster in them
create_cluster() {
  local vpc a b
  vpc=$(query Vpc.VpcId ec2 create-vpc --cidr-block 10.42.0.0/16)
  a=$(query Subnet.SubnetId ec2 create-subnet --vpc-id "$vpc" --availability-zone "${AWS_REGION}a" --cidr-block 10.42.0.0/24)
  b=$(query Subnet.SubnetId ec2 create-subnet --vpc-id "$vpc" --availability-zone "${AWS_REGION}b" --cidr-block 10.42.1.0/24)
  CLUSTER=$(query Cluster.ClusterId cloudhsmv2 create-cluster --hsm-type hsm2m.medium --mode FIPS --subnet-ids "$a" "$b" "${@:2}")
  await "$CLUSTER" "$1" cluster State
  # On AWS: now start the client's machine in this VPC, with the cluster's security group, and install the client.
}
new_ca() {
  openssl req -x509 -newkey rsa:2048 -nodes -keyout "$1.key" -subj "/CN=$1" -days 3652 -config /dev/null \
    -addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign,cRLSign -out "$1.crt" 2> /dev/null
}
sign_request() { openssl x509 -req -in "$1.csr" -CA "$2.crt" -CAkey "$2.key" -CAcreateserial -days 3650 -out "$1.crt" 2> /dev/null; }
# new_client NAME CA: creates a client's key and certificate chain
new_client() {
  openssl req -new -config /dev/null -newkey rsa:2048 -nodes -keyout "$1.key" -subj /CN=orders -out "$1.csr" 2> /dev/null
  sign_request "$1" "$2"
  cat "$1.crt" "$2.crt" > "$1.pem"
}
# On AWS: run configure-cli with sudo, and put /opt/cloudhsm/bin on the PATH.
configure() { configure-cli --cluster-id "$CLUSTER" --region "$AWS_REGION" --hsm-ca-cert customerCA.crt "$@"; }
use_client() { configure --client-cert-hsm-tls-file "$PWD/$1.pem" --client-key-hsm-tls-file "$PWD/$1.key"; }
as() { CLOUDHSM_ROLE=$1 CLOUDHSM_PIN=$2:$(password "$2") "${@:3}"; }
create_user() { printf '%s\n' "$(password "$2")"{,} | as admin admin cloudhsm-cli user create --role "$1" --username "$2"; }
sign() { as crypto-user orders cloudhsm-cli crypto sign ecdsa --key-filter attr.label=orders --hash-function sha256 --data b3JkZXI=; }
collect() { keyspan cluster review "$CLUSTER" --commands > collect.sh && mkdir "$1" && (cd "$1" && sh ../collect.sh); }

# newest_backup EXPRESSION FILTER: prints None if there is no backup. With [Backups][], empty pages and the CLI's NextToken print nothing.
newest_backup() {
  local newest
  newest=$(runbook_retry query "[Backups][].[$1]" cloudhsmv2 describe-backups --filters "$2" --no-sort-ascending --max-items 1) || return $?
  echo "${newest:-None}"
}
# await_backup_after OLDER: waits for a newer backup than that one, and sets BACKUP to its id
await_backup_after() {
  await "a new backup of $CLUSTER" True newest_backup "BackupId != null && BackupId != '$1'" clusterIds="$CLUSTER"
  BACKUP=$(newest_backup BackupId clusterIds="$CLUSTER")
  await "$BACKUP" READY newest_backup BackupState backupIds="$BACKUP"
}
# copy_backup ID: copies it to the remote region, switches to that region, and sets COPY to the copy's id
copy_backup() {
  query DestinationBackup.SourceBackup cloudhsmv2 copy-backup-to-region --backup-id "$1" --destination-region "$REMOTE_REGION"
  use_region "$REMOTE_REGION"
  await "the copy of $1" READY newest_backup BackupState sourceBackupIds="$1"
  COPY=$(newest_backup BackupId sourceBackupIds="$1")
}
# restore ID: creates a cluster with one HSM from that backup, and switches to it
restore() {
  create_cluster ACTIVE --source-backup-id "$1"
  add_hsm a
  configure --disable-key-availability-check
}
use_first_cluster() {
  use_region "$HOME_REGION"
  CLUSTER=$(cat cluster-id)
  configure --enable-key-availability-check
}

# A token is valid only within one login, so these functions drive an interactive session.
abort_session() {
  kill "$SESSION" 2> /dev/null || true
  fail "$@"
}
# ask COMMAND [PASSWORD…]: its messages omit the option --password
ask() {
  local line='' answer='' command=${1%% --password*}
  local deadline=$((SECONDS + SESSION_TIMEOUT))
  # If the session has ended, the broken pipe kills only this subshell, and the loop reports it.
  (printf '%s\n' "$@" >&3) 2> /dev/null || true
  while [ "$line" != '}' ]; do
    local remaining=$((deadline - SECONDS))
    ((remaining > 0)) || abort_session "cloudhsm-cli did not answer \"$command\" within $SESSION_TIMEOUT seconds.$answer"
    if IFS= read -r -t "$remaining" line <&4; then
      answer+=$'\n'$line
    elif ((SECONDS < deadline)); then
      abort_session "cloudhsm-cli exited without answering \"$command\".$answer"
    fi
  done
  grep -q '"error_code": 0' <<< "$answer" || abort_session "cloudhsm-cli refused \"$command\".$answer"
}
# open_session [OPTION…]
# shellcheck disable=SC2120 # key-store-runbook.sh passes options
open_session() {
  mkfifo questions answers
  cloudhsm-cli interactive "$@" < questions > answers &
  SESSION=$!
  exec 3> questions 4< answers
  rm questions answers
}
log_in() {
  open_session
  ask "login --username $1 --role admin" "$(password "$1")"
}
log_out() {
  local deadline=$((SECONDS + SESSION_TIMEOUT))
  printf 'quit\n' >&3
  exec 3>&- 4<&-
  while kill -0 "$SESSION" 2> /dev/null; do
    ((SECONDS < deadline)) || abort_session "cloudhsm-cli did not quit within $SESSION_TIMEOUT seconds."
    sleep 0.1
  done
}
register_approver() {
  openssl genrsa -out "$1.key" 2048 2> /dev/null
  openssl rsa -in "$1.key" -pubout -out "$1.pem" 2> /dev/null
  log_in "$1"
  ask 'quorum token-sign generate --service registration --token registration.json'
  keyspan user sign-token registration.json --key "$1.key"
  ask "user change-quorum token-sign register --public-key $1.pem --signed-token registration.json"
  log_out
}
# approve SERVICE APPROVER…: writes approval.json, which allows one command in this session
approve() {
  local approver
  ask "quorum token-sign generate --service $1 --token approval.json"
  for approver in "${@:2}"; do
    keyspan user sign-token approval.json --key "$approver.key" --username "$approver"
  done
}

# A script that sources this file, such as second-day.sh, gets only the functions.
if [ "${BASH_SOURCE[0]:-$0}" != "$0" ]; then return; fi

say '1. Create the network, the cluster and its first HSM'
create_cluster UNINITIALIZED
echo "$CLUSTER" > cluster-id
add_hsm a
await "the cluster's CSR" True cluster 'Certificates | ClusterCsr != null'

say "2. Sign the cluster's CSR with an offline CA"
cluster Certificates.ClusterCsr > cluster.csr
# On AWS: do these two steps on a machine without a network, and keep the CA's key there.
new_ca customerCA
sign_request cluster customerCA

say '3. Verify the HSM and both certificates, because initialization cannot be undone'
# On AWS: download the two roots from the links in the guide's "Verify the identity and authenticity of your cluster's HSM".
curl -fsS --max-time 60 -o aws-root.crt "$AWS_ENDPOINT_URL/public/AWS_CloudHSM_Root-G1.crt"
curl -fsS --max-time 60 -o manufacturer-root.crt "$AWS_ENDPOINT_URL/public/liquid_security_certificate.crt"
collect before
keyspan cluster review before --production --strict --aws-root aws-root.crt --manufacturer-root manufacturer-root.crt \
  --signed-cert cluster.crt --trust-anchor customerCA.crt

say '4. Initialize and activate it'
query State cloudhsmv2 initialize-cluster --cluster-id "$CLUSTER" --signed-cert file://cluster.crt --trust-anchor file://customerCA.crt
await "$CLUSTER" INITIALIZED cluster State
configure
printf '%s\n' "$(password admin)"{,} | cloudhsm-cli cluster activate
await "$CLUSTER" ACTIVE cluster State

say '5. Create two more admins and a crypto-user'
create_user admin carol
create_user admin dave
create_user crypto-user orders

say '6. Enforce mutual TLS'
# KMS cannot use mutual TLS. Leave this step out if the cluster is to back a key store.
new_ca clientCA
new_client client clientCA
as admin admin cloudhsm-cli cluster mtls register-trust-anchor --path clientCA.crt > /dev/null
use_client client
as admin admin cloudhsm-cli cluster mtls set-enforcement --level cluster

say '7. Require two of the three admins for each change'
# No admin can undo this alone, and AWS cannot either. Keep a spare approver, and each approver's key safe.
for user in admin carol dave; do register_approver "$user"; done
log_in admin
ask 'quorum token-sign set-quorum-value --service quorum --value 2'
for service in user cluster; do
  approve quorum carol dave
  ask "quorum token-sign set-quorum-value --service $service --value 2 --approval approval.json"
done
log_out

say '8. Have two HSMs in each zone, and change no user while one joins'
for zone in b a b; do add_hsm "$zone"; done

say "9. Generate the application's key"
as crypto-user orders cloudhsm-cli key generate-asymmetric-pair ec --curve secp256r1 --public-label orders-public \
  --private-label orders --private-attributes sign=true extractable=false > /dev/null
OLDER=$(newest_backup BackupId clusterIds="$CLUSTER")

say '10. Lose an HSM, sign without it, and replace it'
LOST=$(cluster "Hsms[?AvailabilityZone=='${AWS_REGION}b'] | [0].HsmId")
delete_hsm "$LOST"
sign
add_hsm b

say '11. Copy a backup that is newer than the key to another region'
await_backup_after "$OLDER"
copy_backup "$BACKUP"

say '12. Restore it there, and sign with the key'
restore "$COPY"
sign
# On AWS: delete this HSM and its cluster now. Each HSM is billed by the hour.

say '13. Review the first cluster'
use_first_cluster
as crypto-user orders collect evidence
keyspan cluster review evidence --production --strict
