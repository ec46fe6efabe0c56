#!/bin/sh
# The steps for which Terraform has no resources.
# Usage: steps.sh activate CLUSTER_ID | connect KEY_STORE_ID | disconnect KEY_STORE_ID
set -eu
id=$2

# Versions of the AWS CLI before 2.13 do not read AWS_ENDPOINT_URL.
aws() { command aws --endpoint-url "${AWS_ENDPOINT_URL:?}" --output text "$@"; }
cloudhsm_cli() { cloudhsm-cli "$@" --cluster-id "$id"; }

cluster() { aws cloudhsmv2 describe-clusters --filters clusterIds="$id" --query "Clusters[0].$1"; }
key_store() { aws kms describe-custom-key-stores --custom-key-store-id "$id" --query "CustomKeyStores[0].$1"; }

# wait_for STATE COMMAND…: waits for up to half an hour until the command prints the state.
wait_for() {
  wanted=$1
  shift
  for _ in $(seq 900); do
    state=$("$@")
    case $state in "$wanted") return ;; FAILED*) break ;; esac
    sleep 2
  done
  echo "$id is $state instead of $wanted" >&2
  exit 1
}

# Creates a CA, and signs the cluster's certificate with it.
initialize() (
  umask 077
  mkdir -p certificates
  cd certificates
  cluster Certificates.ClusterCsr > cluster.csr
  openssl req -x509 -newkey rsa:2048 -nodes -subj '/CN=Example CA' -days 3652 -keyout customerCA.key \
    -config /dev/null -addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign,cRLSign -out customerCA.crt 2> /dev/null
  openssl x509 -req -in cluster.csr -CA customerCA.crt -CAkey customerCA.key -CAcreateserial -days 3652 -out cluster.crt
  aws cloudhsmv2 initialize-cluster --cluster-id "$id" --signed-cert file://cluster.crt --trust-anchor file://customerCA.crt
)

case $1 in
  activate)
    initialize
    wait_for INITIALIZED cluster State
    cloudhsm_cli cluster activate --password "$ADMIN_PASSWORD"
    wait_for ACTIVE cluster State
    export CLOUDHSM_ROLE=admin CLOUDHSM_PIN="admin:$ADMIN_PASSWORD"
    cloudhsm_cli user create --username kmsuser --role crypto-user --password "$KMSUSER_PASSWORD"
    ;;
  connect)
    aws kms connect-custom-key-store --custom-key-store-id "$id"
    wait_for CONNECTED key_store '[ConnectionState, ConnectionErrorCode] | [?@]'
    ;;
  disconnect)
    [ "$(key_store ConnectionState)" = DISCONNECTED ] || aws kms disconnect-custom-key-store --custom-key-store-id "$id"
    wait_for DISCONNECTED key_store ConnectionState
    ;;
esac
