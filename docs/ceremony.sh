#!/usr/bin/env bash
# Runs the cluster initialization steps from the AWS CloudHSM User Guide against Keyspan:
#
#     keyspan up --no-cluster --detach
#     eval "$(keyspan env)"
#     bash docs/ceremony.sh          # `keyspan ceremony rehearse` does the same
#
# At a terminal, openssl prompts for a pass phrase for the CA's key. Files are written to the current
# folder. Comments that start with "Keyspan:" mark the steps that differ from AWS.
set -euo pipefail

# Use the programs from the package that contains this script, wherever it is installed.
package=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
if [ -f "$package/dist/cli/keyspan.cjs" ]; then
  node=$(command -v "$package/runtime/start-node" || echo node)
  cloudhsm-cli() { "$node" "$package/dist/cli/cloudhsm-cli.cjs" "$@"; }
fi

for program in aws curl openssl; do
  command -v "$program" > /dev/null || { echo "$program is required but not installed" >&2 && exit 1; }
done
: "${AWS_ENDPOINT_URL:?is not set: run eval \"\$(keyspan env)\" first}"

export AWS_PAGER=
# Keyspan: versions of the AWS CLI before 2.13 do not read AWS_ENDPOINT_URL
aws() { command aws --endpoint-url "${AWS_ENDPOINT_URL:?}" "$@"; }
# Keyspan: this adds `create-cluster --mode` to versions that lack it
export AWS_DATA_PATH=${AWS_DATA_PATH:+$AWS_DATA_PATH:}$package/native-config/aws-cli

# Keyspan: without a terminal, options answer what openssl would ask
if [ ! -t 0 ]; then
  echo "There is no terminal, so the CA's key gets the pass phrase changeme-please." >&2
  openssl() {
    local phrase=pass:changeme-please
    case "$1 $2" in
      'genrsa -aes256') command openssl genrsa -passout "$phrase" "${@:2}" ;;
      'req -new' | 'x509 -req') command openssl "$@" -passin "$phrase" ;;
      *) command openssl "$@" ;;
    esac
  }
fi

say() { printf '\n# %s\n' "$*"; }
fail() { printf '%s\n' "$*" >&2 && exit 1; }

describe() {
  aws cloudhsmv2 describe-clusters --filters clusterIds="${2:-$ID}" --output text --query "$1"
}

# In seconds. An HSM usually takes five minutes on AWS, but it can take 25.
WAIT_TIMEOUT=${WAIT_TIMEOUT:-3600}
[[ $WAIT_TIMEOUT =~ ^(0|[1-9][0-9]*)$ ]] || fail 'WAIT_TIMEOUT must be a whole number of seconds.'

# await QUERY VALUE [CLUSTER]: repeats the query until it gives the value
await() {
  local answer
  local failures=0
  local deadline=$((SECONDS + WAIT_TIMEOUT))
  while true; do
    if answer=$(describe "$1" "${3:-}"); then failures=0; else failures=$((failures + 1)); fi
    [ "$answer" != "$2" ] || return 0
    ((failures < 10)) || fail "Stopped waiting for $1, because the request keeps failing."
    ((SECONDS < deadline)) ||
      fail "Gave up waiting for $1 after $WAIT_TIMEOUT seconds. Expected $2, but got ${answer:-nothing}."
    sleep 0.2
  done
}

# `keyspan ceremony rehearse` shows each command before it runs
[ -z "${SHOW:-}" ] || set -v

say 'Create a cluster and its first HSM'
ID=$(aws cloudhsmv2 create-cluster --hsm-type hsm2m.medium --mode FIPS \
  --subnet-ids subnet-0000000000000000a subnet-0000000000000000b subnet-0000000000000000c \
  --query Cluster.ClusterId --output text)
await 'Clusters[].State' UNINITIALIZED
aws cloudhsmv2 create-hsm --cluster-id "$ID" --availability-zone "${AWS_REGION}a"
await 'Clusters[].Hsms[].State' ACTIVE

say 'Get the CSR and the certificates'
describe 'Clusters[].Certificates.ClusterCsr' > "${ID}_ClusterCsr.csr"
describe 'Clusters[].Certificates.HsmCertificate' > "${ID}_HsmCertificate.crt"
describe 'Clusters[].Certificates.AwsHardwareCertificate' > "${ID}_AwsHardwareCertificate.crt"
describe 'Clusters[].Certificates.ManufacturerHardwareCertificate' \
  > "${ID}_ManufacturerHardwareCertificate.crt"

say 'Get the root certificates'
# Keyspan: the roots are emulated, but have the file names that AWS and the manufacturer use
for root in AWS_CloudHSM_Root-G1.crt liquid_security_certificate.crt; do
  curl --silent --show-error --fail --output "$root" "$AWS_ENDPOINT_URL/public/$root"
done

say 'Verify the HSM certificate against the AWS and manufacturer roots'
cat "${ID}_AwsHardwareCertificate.crt" AWS_CloudHSM_Root-G1.crt > "${ID}_AWS_chain.crt"
openssl verify -CAfile "${ID}_AWS_chain.crt" "${ID}_HsmCertificate.crt"
cat "${ID}_ManufacturerHardwareCertificate.crt" liquid_security_certificate.crt \
  > "${ID}_manufacturer_chain.crt"
openssl verify -CAfile "${ID}_manufacturer_chain.crt" "${ID}_HsmCertificate.crt"

say 'Verify that the CSR has the public key of the HSM'
openssl x509 -in "${ID}_HsmCertificate.crt" -pubkey -noout > "${ID}_HsmCertificate.pub"
openssl req -in "${ID}_ClusterCsr.csr" -pubkey -noout > "${ID}_ClusterCsr.pub"
diff "${ID}_HsmCertificate.pub" "${ID}_ClusterCsr.pub"

say 'Create a CA and sign the CSR'
openssl genrsa -aes256 -out customerCA.key 2048
# Keyspan: strict TLS clients need these extensions, which the guide's command does not ask for
openssl req -new -x509 -days 3652 -key customerCA.key -subj '/CN=Keyspan rehearsal CA' \
  -config /dev/null -addext basicConstraints=critical,CA:TRUE \
  -addext keyUsage=critical,keyCertSign,cRLSign -out customerCA.crt
openssl x509 -req -days 3652 -in "${ID}_ClusterCsr.csr" \
  -CA customerCA.crt -CAkey customerCA.key -CAcreateserial \
  -out "${ID}_CustomerHsmCertificate.crt"
openssl verify -x509_strict -purpose sslserver -CAfile customerCA.crt \
  "${ID}_CustomerHsmCertificate.crt"

say 'Initialize the cluster'
aws cloudhsmv2 initialize-cluster --cluster-id "$ID" \
  --signed-cert "file://${ID}_CustomerHsmCertificate.crt" \
  --trust-anchor file://customerCA.crt
await 'Clusters[].State' INITIALIZED

say 'Activate the cluster by setting the admin password'
cloudhsm-cli cluster activate --cluster-id "$ID" --password "${ADMIN_PASSWORD:-changeme-please}"
await 'Clusters[].State' ACTIVE

say 'Add two more HSMs'
aws cloudhsmv2 create-hsm --cluster-id "$ID" --availability-zone "${AWS_REGION}b"
aws cloudhsmv2 create-hsm --cluster-id "$ID" --availability-zone "${AWS_REGION}c"
await 'length(Clusters[].Hsms[?State==`ACTIVE`][])' 3

say 'Delete the first HSM: the cluster keeps serving'
FIRST=$(describe "Clusters[].Hsms[?AvailabilityZone=='${AWS_REGION}a'][].HsmId")
aws cloudhsmv2 delete-hsm --cluster-id "$ID" --hsm-id "$FIRST"
await 'length(Clusters[].Hsms[])' 2
cloudhsm-cli user list --cluster-id "$ID"

say 'Delete all HSMs: the cluster stays active, and a new HSM restores its latest backup'
for hsm in $(describe 'Clusters[].Hsms[].HsmId'); do
  aws cloudhsmv2 delete-hsm --cluster-id "$ID" --hsm-id "$hsm"
done
await 'length(Clusters[].Hsms[])' 0
aws cloudhsmv2 create-hsm --cluster-id "$ID" --availability-zone "${AWS_REGION}b"
await 'Clusters[].Hsms[].State' ACTIVE
cloudhsm-cli user list --cluster-id "$ID"

say 'Create a second cluster from a backup: it has the same certificate, users and keys'
aws cloudhsmv2 describe-backups --filters clusterIds="$ID",states=READY
BACKUP=$(aws cloudhsmv2 describe-backups --filters clusterIds="$ID",states=READY \
  --query 'Backups[].[BackupId]' --output text | sed -n 1p)
SECOND=$(aws cloudhsmv2 create-cluster --hsm-type hsm2m.medium --mode FIPS --source-backup-id "$BACKUP" \
  --subnet-ids subnet-0000000000000000a subnet-0000000000000000b \
  --query Cluster.ClusterId --output text)
await 'Clusters[].State' ACTIVE "$SECOND"
aws cloudhsmv2 create-hsm --cluster-id "$SECOND" --availability-zone "${AWS_REGION}a"
await 'Clusters[].Hsms[].State' ACTIVE "$SECOND"
cloudhsm-cli user list --cluster-id "$SECOND"
say "Cluster $SECOND is $(describe 'Clusters[].State' "$SECOND")"
say "Cluster $ID is $(describe 'Clusters[].State')"
