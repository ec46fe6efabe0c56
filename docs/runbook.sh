#!/usr/bin/env bash
# A production runbook for AWS CloudHSM. docs/tutorials/a-production-runbook.md explains it. To rehearse it:
#
#     POLL=0.2 keyspan check --hsms 1 --cloudhsm --time-scale 0.002 -- bash runbook.sh
#
# It writes keys and certificates to the current folder. Comments that start with "On AWS:" mark what differs there.
set -euo pipefail
export AWS_PAGER=
unset CLOUDHSM_ROLE CLOUDHSM_PIN
HOME_REGION=${AWS_REGION:?}
export REMOTE_REGION=${REMOTE_REGION:-us-west-2}

# On AWS: each person chooses and types their own password, and holds their own approval key.
password() { echo "$1-rehearses"; }

say() { printf '\n# %s\n' "$*"; }
query() { aws "${@:2}" --output text --query "$1"; }
cluster() { query "Clusters[0].$1" cloudhsmv2 describe-clusters --filters clusterIds="$CLUSTER"; }
# await VALUE COMMAND…
await() {
  local now
  while now=$("${@:2}") || exit; [ "$now" != "$1" ]; do sleep "${POLL:-15}"; done
}
add_hsm() {
  local hsm
  hsm=$(query Hsm.HsmId cloudhsmv2 create-hsm --cluster-id "$CLUSTER" --availability-zone "$AWS_REGION$1")
  await ACTIVE cluster "Hsms[?HsmId=='$hsm'].State"
}
# create_cluster STATE [OPTION…]: creates a VPC with two private subnets, and a cluster in them
create_cluster() {
  local vpc a b
  vpc=$(query Vpc.VpcId ec2 create-vpc --cidr-block 10.42.0.0/16)
  a=$(query Subnet.SubnetId ec2 create-subnet --vpc-id "$vpc" --availability-zone "${AWS_REGION}a" --cidr-block 10.42.0.0/24)
  b=$(query Subnet.SubnetId ec2 create-subnet --vpc-id "$vpc" --availability-zone "${AWS_REGION}b" --cidr-block 10.42.1.0/24)
  CLUSTER=$(query Cluster.ClusterId cloudhsmv2 create-cluster --hsm-type hsm2m.medium --mode FIPS --subnet-ids "$a" "$b" "${@:2}")
  await "$1" cluster State
  # On AWS: now start the client's machine in this VPC, with the cluster's security group, and install the client.
}
new_ca() {
  openssl req -x509 -newkey rsa:2048 -nodes -keyout "$1.key" -subj "/CN=$1" -days 3652 -config /dev/null \
    -addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign,cRLSign -out "$1.crt" 2> /dev/null
}
sign_request() { openssl x509 -req -in "$1.csr" -CA "$2.crt" -CAkey "$2.key" -CAcreateserial -days 3650 -out "$1.crt" 2> /dev/null; }
# On AWS: run configure-cli with sudo, and put /opt/cloudhsm/bin on the PATH.
configure() { configure-cli --cluster-id "$CLUSTER" --region "$AWS_REGION" --hsm-ca-cert customerCA.crt "$@"; }
as() { CLOUDHSM_ROLE=$1 CLOUDHSM_PIN=$2:$(password "$2") "${@:3}"; }
create_user() { printf '%s\n' "$(password "$2")"{,} | as admin admin cloudhsm-cli user create --role "$1" --username "$2"; }
collect() { keyspan cluster review "$CLUSTER" --commands > collect.sh && mkdir "$1" && (cd "$1" && sh ../collect.sh); }

# A token is valid only within one login, so these functions drive an interactive session.
ask() {
  local line answer=
  printf '%s\n' "$@" >&3
  while IFS= read -r line <&4 && answer+=$line$'\n' && [ "$line" != '}' ]; do :; done
  grep -q '"error_code": 0' <<< "$answer" || { printf '%s\n%s' "$1" "$answer" >&2; exit 1; }
}
log_in() {
  mkfifo questions answers
  cloudhsm-cli interactive < questions > answers &
  exec 3> questions 4< answers
  rm questions answers
  ask "login --username $1 --role admin" "$(password "$1")"
}
log_out() { printf 'quit\n' >&3; exec 3>&- 4<&-; wait; }

say '1. Create the network, the cluster and its first HSM'
create_cluster UNINITIALIZED
add_hsm a
await True cluster 'Certificates | ClusterCsr != null'

say "2. Sign the cluster's CSR with an offline CA"
cluster Certificates.ClusterCsr > cluster.csr
# On AWS: do these two steps on a machine without a network, and keep the CA's key there.
new_ca customerCA
sign_request cluster customerCA

say '3. Verify the HSM and both certificates, because initialization cannot be undone'
# On AWS: download the two roots from the links in the guide's "Verify the identity and authenticity of your cluster's HSM".
curl -fsS -o aws-root.crt "$AWS_ENDPOINT_URL/public/AWS_CloudHSM_Root-G1.crt"
curl -fsS -o manufacturer-root.crt "$AWS_ENDPOINT_URL/public/liquid_security_certificate.crt"
collect before
keyspan cluster review before --production --aws-root aws-root.crt --manufacturer-root manufacturer-root.crt \
  --signed-cert cluster.crt --trust-anchor customerCA.crt

say '4. Initialize and activate it'
query State cloudhsmv2 initialize-cluster --cluster-id "$CLUSTER" --signed-cert file://cluster.crt --trust-anchor file://customerCA.crt
await INITIALIZED cluster State
configure
printf '%s\n' "$(password admin)"{,} | cloudhsm-cli cluster activate
await ACTIVE cluster State

say '5. Create two more admins and a crypto-user'
create_user admin carol
create_user admin dave
create_user crypto-user orders

say '6. Enforce mutual TLS'
new_ca clientCA
openssl req -new -config /dev/null -newkey rsa:2048 -nodes -keyout client.key -subj /CN=orders -out client.csr 2> /dev/null
sign_request client clientCA
cat client.crt clientCA.crt > client.pem
as admin admin cloudhsm-cli cluster mtls register-trust-anchor --path clientCA.crt > /dev/null
configure --client-cert-hsm-tls-file client.pem --client-key-hsm-tls-file client.key
as admin admin cloudhsm-cli cluster mtls set-enforcement --level cluster

say '7. Require two of the three admins for each change'
for user in admin carol dave; do
  openssl genrsa -out "$user.key" 2048 2> /dev/null
  openssl rsa -in "$user.key" -pubout -out "$user.pem" 2> /dev/null
  log_in "$user"
  ask 'quorum token-sign generate --service registration --token registration.json'
  keyspan user sign-token registration.json --key "$user.key"
  ask "user change-quorum token-sign register --public-key $user.pem --signed-token registration.json"
  log_out
done
log_in admin
ask 'quorum token-sign set-quorum-value --service quorum --value 2'
for service in user cluster; do
  ask 'quorum token-sign generate --service quorum --token approval.json'
  for user in carol dave; do keyspan user sign-token approval.json --key "$user.key" --username "$user"; done
  ask "quorum token-sign set-quorum-value --service $service --value 2 --approval approval.json"
done
log_out

say '8. Have two HSMs in each zone, and change no user while one joins'
for zone in b a b; do add_hsm "$zone"; done

say "9. Generate the application's key"
as crypto-user orders cloudhsm-cli key generate-asymmetric-pair ec --curve secp256r1 --public-label orders-public \
  --private-label orders --private-attributes sign=true extractable=false > /dev/null
sign() { as crypto-user orders cloudhsm-cli crypto sign ecdsa --key-filter attr.label=orders --hash-function sha256 --data b3JkZXI=; }
backups() { query "Backups[$1].BackupId" cloudhsmv2 describe-backups --filters "$2"; }
OLDER=$(backups '' clusterIds="$CLUSTER")

say '10. Lose an HSM, sign without it, and replace it'
LOST=$(cluster "Hsms[?AvailabilityZone=='${AWS_REGION}b'] | [0].HsmId")
query HsmId cloudhsmv2 delete-hsm --cluster-id "$CLUSTER" --hsm-id "$LOST"
await 3 cluster 'length(Hsms)'
sign
add_hsm b

say '11. Copy a backup that is newer than the key to another region'
until BACKUP=$(backups 0 clusterIds="$CLUSTER",states=READY) && [[ $BACKUP = backup-* && $OLDER != *$BACKUP* ]]; do
  sleep "${POLL:-15}"
done
query DestinationBackup.SourceBackup cloudhsmv2 copy-backup-to-region --backup-id "$BACKUP" --destination-region "$REMOTE_REGION"
use_region() { export AWS_REGION=$1 AWS_DEFAULT_REGION=$1; }
use_region "$REMOTE_REGION"
until COPY=$(backups 0 sourceBackupIds="$BACKUP",states=READY) && [[ $COPY = backup-* ]]; do sleep "${POLL:-15}"; done

say '12. Restore it there, and sign with the key'
PRIMARY=$CLUSTER
create_cluster ACTIVE --source-backup-id "$COPY"
add_hsm a
configure --disable-key-availability-check
sign
# On AWS: delete this HSM and its cluster now. Each HSM is billed by the hour.

say '13. Review the first cluster'
use_region "$HOME_REGION"
CLUSTER=$PRIMARY
configure --enable-key-availability-check
as crypto-user orders collect evidence
keyspan cluster review evidence --production
