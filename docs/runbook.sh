#!/usr/bin/env bash
# A production runbook for AWS CloudHSM. docs/guides/clusters-without-a-key-store.md explains it. To rehearse it:
#
#     POLL=0.2 keyspan check --hsms 1 --cloudhsm -- bash runbook.sh
#
# It needs the folder runbook beside it. It writes keys and certificates to the current folder.
# Comments that start with "On AWS:" mark what differs there.
case ${BASH_VERSION:-0.0} in
  [0-3].* | 4.0.*) echo "runbook.sh needs bash 4.1 or newer, but runs under ${BASH_VERSION:-another shell}." >&2 && exit 1 ;;
esac
set -euo pipefail
fail() {
  printf '%s\n' "$*" >&2
  exit 1
}
# shellcheck source=SCRIPTDIR/runbook/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/runbook/common.sh"
HOME_REGION=${AWS_REGION:?}
export REMOTE_REGION=${REMOTE_REGION:-us-west-2}

# On AWS: each person chooses and types their own password, and holds their own approval key.
password() { echo "$1-rehearses"; }

use_region() { export AWS_REGION=$1 AWS_DEFAULT_REGION=$1; }
# add_hsm ZONE_LETTER: sets HSM to the new HSM's id
add_hsm() {
  HSM=$(query Hsm.HsmId cloudhsmv2 create-hsm --cluster-id "$CLUSTER" --availability-zone "$AWS_REGION$1")
  await "$HSM" ACTIVE cluster "Hsms[?HsmId=='$HSM'].State"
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
create_user() { printf '%s\n' "$(password "$2")"{,} | as admin admin cloudhsm-cli user create --role "$1" --username "$2"; }
sign() { as crypto-user orders cloudhsm-cli crypto sign ecdsa --key-filter attr.label=orders --hash-function sha256 --data b3JkZXI=; }
collect() { keyspan cluster review "$CLUSTER" --commands > collect.sh && mkdir "$1" && (cd "$1" && sh ../collect.sh); }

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

log_in() {
  open_session
  ask "login --username $1 --role admin" "$(password "$1")"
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

[ ! -e customerCA.key ] || fail 'This folder has the keys of another cluster. Run the script in an empty one.'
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
# On AWS: the review also asks for a CloudWatch alarm, and prints the command that creates it.
as crypto-user orders collect evidence
keyspan cluster review evidence --production --strict
