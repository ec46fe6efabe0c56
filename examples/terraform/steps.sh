#!/bin/sh
# The steps for which Terraform has no resources.
# Usage: steps.sh activate CLUSTER_ID | require-unused CLUSTER_ID | connect KEY_STORE_ID | disconnect KEY_STORE_ID
set -eu
id=$2

# Versions of the AWS CLI before 2.13 do not read AWS_ENDPOINT_URL.
aws() { command aws --endpoint-url "${AWS_ENDPOINT_URL:?}" --output text "$@"; }
cloudhsm_cli() { cloudhsm-cli "$@" --cluster-id "$id"; }

cluster() { aws cloudhsmv2 describe-clusters --filters clusterIds="$id" --query "Clusters[0].$1"; }
key_store() { aws kms describe-custom-key-stores --custom-key-store-id "$id" --query "CustomKeyStores[0].$1"; }

stop() {
  printf '%s\n' "$@" >&2
  exit 1
}

# wait_for STATE COMMAND…: waits for up to half an hour until the command prints the state.
wait_for() {
  wanted=$1
  shift
  for _ in $(seq 900); do
    state=$("$@")
    case $state in "$wanted") return ;; FAILED*) break ;; esac
    sleep 2
  done
  stop "$id is $state instead of $wanted"
}

# Signs the cluster's certificate. An earlier CA is kept, because the clusters that were restored from an earlier one still need it.
initialize() (
  umask 077
  mkdir -p certificates
  cd certificates
  cluster Certificates.ClusterCsr > cluster.csr
  [ -f customerCA.crt ] || openssl req -x509 -newkey rsa:2048 -nodes -subj '/CN=Example CA' -days 3652 -keyout customerCA.key \
    -config /dev/null -addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign,cRLSign -out customerCA.crt 2> /dev/null
  openssl x509 -req -in cluster.csr -CA customerCA.crt -CAkey customerCA.key -CAcreateserial -days 3652 -out cluster.crt
  aws cloudhsmv2 initialize-cluster --cluster-id "$id" --signed-cert file://cluster.crt --trust-anchor file://customerCA.crt
)

# stop_in_doubt REASON: whoever has disconnected the store by hand has vouched that it is empty
stop_in_doubt() {
  [ "$connection" = DISCONNECTED ] || stop "Cannot tell whether $id has keys, because $1. The store was not disconnected." \
    'Repeat the command with credentials that have kms:ListKeys, and kms:DescribeKey for every key of the region.' \
    'If you are sure that the store has no keys, you can instead disconnect it first:' \
    "  aws kms disconnect-custom-key-store --custom-key-store-id $id ${AWS_ENDPOINT_URL:+--endpoint-url $AWS_ENDPOINT_URL}"
}

# KMS cannot list the keys of one store, so this describes all keys of the region.
require_no_keys() {
  found='' unknown=''
  keys=$(aws kms list-keys --query 'Keys[].[KeyId]') || stop_in_doubt 'the keys could not be listed'
  for key in $keys; do
    if ! answer=$(aws kms describe-key --key-id "$key" --query "KeyMetadata.CustomKeyStoreId == '$id' && KeyMetadata.KeyState"); then
      unknown="$unknown $key"
    elif [ "$answer" != False ]; then
      found="$found $key ($answer)"
    fi
  done
  [ -z "$found" ] || stop "$id still has these keys, so it stays, and so does its cluster:$found" \
    'To keep a key that is pending deletion, run aws kms cancel-key-deletion, and then aws kms enable-key.' \
    'To lose the keys and all that they have encrypted, schedule their deletion, and repeat the command after their waiting period.'
  [ -z "$unknown" ] || stop_in_doubt "these keys could not be described:$unknown"
}

case $1 in
  activate)
    # The cluster that you import after a move has its certificate and its users already.
    state=$(cluster State)
    case $state in ACTIVE | DEGRADED) exit 0 ;; esac
    initialize
    wait_for INITIALIZED cluster State
    cloudhsm_cli cluster activate --password "$ADMIN_PASSWORD"
    wait_for ACTIVE cluster State
    export CLOUDHSM_ROLE=admin CLOUDHSM_PIN="admin:$ADMIN_PASSWORD"
    cloudhsm_cli user create --username kmsuser --role crypto-user --password "$KMSUSER_PASSWORD"
    ;;
  require-unused)
    stores=$(aws kms describe-custom-key-stores --query "CustomKeyStores[?CloudHsmClusterId == '$id'].[CustomKeyStoreId]")
    [ -z "$stores" ] || stop "The key store $stores still uses $id, so its HSMs stay." \
      'Undo the change that replaces them. To delete the cluster, first move the store to another one, or delete the store.'
    ;;
  connect)
    aws kms connect-custom-key-store --custom-key-store-id "$id"
    wait_for CONNECTED key_store '[ConnectionState, ConnectionErrorCode] | [?@]'
    ;;
  disconnect)
    connection=$(key_store ConnectionState)
    require_no_keys
    [ "$connection" = DISCONNECTED ] || aws kms disconnect-custom-key-store --custom-key-store-id "$id"
    wait_for DISCONNECTED key_store ConnectionState
    ;;
esac
