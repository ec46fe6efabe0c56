# The stages that set up a cluster: ca, cluster, admins, store and keys.

# new_certificate FILE DAYS EXTENSIONS OPTION…: signs the request on standard input
new_certificate() {
  printf '%s\n' "$3" subjectKeyIdentifier=hash authorityKeyIdentifier=keyid > "$WORK/extensions"
  openssl x509 -req -days "$2" -extfile "$WORK/extensions" -set_serial "0x$(openssl rand -hex 16)" -passin env:CA_PASSPHRASE \
    -out "$1.$$.part" "${@:4}" 2> "$WORK/errors" || fail "$(cat "$WORK/errors")" "Could not sign $1. Check CA_PASSPHRASE."
  mv "$1.$$.part" "$1"
}
# new_authority NAME DAYS PATH_LENGTH SIGNER_OPTION…
new_authority() {
  [[ ! -f $1.crt ]] || return 0
  new_key "$1.key" 3072 -aes256 -passout env:CA_PASSPHRASE
  openssl req -new -config /dev/null -key "$1.key" -passin env:CA_PASSPHRASE -subj "/CN=CloudHSM $1" |
    new_certificate "$1.crt" "$2" "basicConstraints=critical,CA:TRUE,pathlen:$3"$'\n'keyUsage=critical,keyCertSign,cRLSign "${@:4}"
}
stage_ca() {
  if [[ ! -f customerCA.crt ]]; then
    need_new_secret CA_PASSPHRASE
    step 'creating the CAs'
    # A cluster's certificate cannot be renewed, so both CAs must outlive it.
    new_authority root-ca 9131 1 -signkey root-ca.key
    new_authority issuing-ca 7305 0 -CA root-ca.crt -CAkey root-ca.key
    openssl verify -no-CApath -CAfile root-ca.crt issuing-ca.crt > /dev/null || fail 'issuing-ca.crt is not from root-ca.crt. Use an empty folder.'
    remember customerCA.crt "$(cat issuing-ca.crt root-ca.crt)"
  fi
  echo 'The trust anchor is customerCA.crt. Keep the keys of its CAs offline.'
}

# cluster

need_roots() {
  local variable
  [[ ${VERIFY_HSM:-} != no ]] || return 0
  for variable in AWS_ROOT MANUFACTURER_ROOT; do
    need_file "$variable" 'the file of a root certificate' \
      "Download it as in \"Verify the identity and authenticity of your cluster's HSM\" in AWS's guide, or set VERIFY_HSM=no."
  done
}
# verify_chain ROOT FIELD
verify_chain() {
  field ".Certificates.$2" > "$WORK/hardware.crt"
  openssl verify -no-CApath -CAfile "$1" -untrusted "$WORK/hardware.crt" "$WORK/hsm.crt" > /dev/null ||
    fail "The HSM's certificate does not lead to $1. If that is the right root, ask AWS's support."
}
has_requested_key() { [[ $(openssl x509 -in "$1" -pubkey -noout) == "$(openssl req -in "$CLUSTER.csr" -pubkey -noout)" ]]; }
verify_hsm() {
  need_roots
  if [[ ${VERIFY_HSM:-} == no ]]; then echo 'The HSM is not verified, because VERIFY_HSM is no.' && return 0; fi
  field .Certificates.HsmCertificate > "$WORK/hsm.crt"
  verify_chain "$AWS_ROOT" AwsHardwareCertificate
  verify_chain "$MANUFACTURER_ROOT" ManufacturerHardwareCertificate
  has_requested_key "$WORK/hsm.crt" || fail "The CSR does not have the HSM's key. Ask AWS's support."
  echo "The HSM's certificate leads to both roots, and has the key of the CSR."
}
print_signing_command() {
  echo "  openssl x509 -req -days 3652 -in $CLUSTER.csr -CA issuing-ca.crt -CAkey issuing-ca.key -CAcreateserial -out $CLUSTER.crt"
}
# check_lifetime FILE DESCRIPTION ADVICE…: OpenSSL's default is 30 days. The hour allows for the time since it was signed.
check_lifetime() {
  [[ ${ALLOW_SHORT_CERTIFICATE:-} == yes ]] || openssl x509 -in "$1" -checkend $((365 * 86400 - 3600)) > /dev/null ||
    fail "$2 expires within a year, and a cluster's certificate cannot be renewed." "${@:3}" \
      'To initialize the cluster anyway, set ALLOW_SHORT_CERTIFICATE=yes.'
}
# Goes down from the root, so that the first certificate to fail is the one at fault.
check_authorities() {
  local at file name text
  ! grep -q 'PRIVATE KEY' "$CLUSTER_CA" || fail "$CLUSTER_CA has a private key, which would be sent to AWS. Keep only the certificates in it."
  at=$(awk -v to="$WORK/authority-" '/BEGIN CERTIFICATE/ { count++ } count { print > (to count) } END { print count + 0 }' "$CLUSTER_CA")
  ((at >= 1 && at <= 4)) || fail "$CLUSTER_CA must have one to four certificates in PEM."
  for (( ; at > 0; at--)); do
    file=$WORK/authority-$at
    [[ -e $WORK/authority-$((at + 1)) ]] || cp "$file" "$WORK/above"
    name="In $CLUSTER_CA, the certificate with $(openssl x509 -in "$file" -noout -subject)"
    text=$(openssl x509 -in "$file" -noout -text -purpose)
    openssl verify -no-CApath -auth_level 2 -CAfile "$WORK/above" "$file" > "$WORK/errors" 2>&1 ||
      fail "$(< "$WORK/errors")" "$name is not valid. Each needs a strong key, and its issuer after it, up to the self-signed root."
    [[ ! $text =~ Signature\ Algorithm:\ [a-z-]*(sha1|SHA1|md5) ]] || fail "$name is signed with SHA-1 or MD5."
    [[ $text == *'SSL server CA : Yes'* ]] || fail "$name may not sign a server's certificate."
    [[ ! $text =~ pathlen:([0-9]+) ]] || ((BASH_REMATCH[1] >= at - 1)) || fail "$name has a path length that forbids the CAs before it."
    check_lifetime "$file" "$name" 'Use a CA that lasts, and repeat the stage.'
    cat "$file" >> "$WORK/above"
  done
}
check_chain_length() {
  local length problem
  length=$(tr -d '\r' < "$CLUSTER_CA" | wc -c)
  ((length > 5000)) || return 0
  problem="$CLUSTER_CA has $length characters, but KMS accepts at most 5,000 as a key store's trust anchor."
  if [[ ${ALLOW_LONG_CHAIN:-} != yes && (-n ${STORE_NAME:-} || $CHOSEN_STAGES == *' store '*) ]]; then
    fail "$problem" "A cluster's trust anchor cannot be changed, so use a shorter chain, and repeat the stage." \
      'To initialize the cluster anyway, set ALLOW_LONG_CHAIN=yes.'
  fi
  echo "Warning: $problem" >&2
}
sign_cluster() {
  if [[ ! -f $CLUSTER.crt ]]; then
    [[ -f issuing-ca.key ]] || fail "Have your CA sign $CLUSTER.csr, save the certificate as $CLUSTER.crt, and repeat the stage." \
      "On the CA's machine, run:" "$(print_signing_command)"
    need_secret CA_PASSPHRASE
    new_certificate "$CLUSTER.crt" 3652 basicConstraints=CA:FALSE -CA issuing-ca.crt -CAkey issuing-ca.key < "$CLUSTER.csr"
  fi
  if ! has_requested_key "$CLUSTER.crt" || ! openssl verify -no-CApath -purpose sslserver -CAfile "$CLUSTER_CA" "$CLUSTER.crt" > /dev/null; then
    fail "$CLUSTER.crt must have the key of $CLUSTER.csr, suit a TLS server, and lead to $CLUSTER_CA. Replace it, and repeat the stage."
  fi
}
initialize() {
  check_authorities
  check_chain_length
  ensure_zones 1
  step "verifying the HSM of $CLUSTER, and signing its CSR"
  await "the CSR of $CLUSTER" True cluster 'Certificates | ClusterCsr != null'
  read_cluster
  field .Certificates.ClusterCsr | cmp -s - "$CLUSTER.csr" || claim "$CLUSTER.csr"
  field .Certificates.ClusterCsr > "$CLUSTER.csr"
  # Initialization cannot be undone, so everything is verified first.
  verify_hsm
  sign_cluster
  check_lifetime "$CLUSTER.crt" "$CLUSTER.crt" 'Sign the CSR again, and repeat the stage:' "$(print_signing_command)"
  step "initializing $CLUSTER"
  aws cloudhsmv2 initialize-cluster --cluster-id "$CLUSTER" --signed-cert "file://$CLUSTER.crt" --trust-anchor "file://$CLUSTER_CA" > /dev/null
}
activate() {
  await "$CLUSTER" True cluster "State != 'UNINITIALIZED' && Clusters[0].State != 'INITIALIZE_IN_PROGRESS'"
  reach
  step "activating $CLUSTER"
  if has_user admin unactivated-admin; then
    open_session --cluster-id "$CLUSTER"
    ask "cluster activate $(password_option "$(password admin)")"
    log_out
  fi
  await "$CLUSTER" ACTIVE cluster State
}
stage_cluster() {
  local purpose
  need_trust_anchor
  need_new_password admin
  recall CLUSTER cluster-id
  if [[ -z ${CLUSTER:-} ]]; then
    need SUBNETS 'the ids of private subnets in at least two zones, separated by spaces'
    need_roots
    step 'creating the cluster'
    [[ -f folder-id ]] || remember folder-id "$(openssl rand -hex 8)"
    purpose="set up by $(< folder-id)"
    CLUSTER=$(BACKUP='' SUBNETS='' find_tagged "$purpose")
    [[ -n $CLUSTER ]] || CLUSTER=$(create_tagged "$purpose" '[]' FIPS)
    remember cluster-id "$CLUSTER"
  fi
  await "$CLUSTER" True cluster "State != 'CREATE_IN_PROGRESS'"
  require_cluster
  if [[ $(field .State) == UNINITIALIZED ]]; then initialize; fi
  if [[ $(field .State) =~ INITIALIZE ]]; then activate; fi
  ensure_zones 2
  echo "$CLUSTER is active, with HSMs in two zones."
}

# admins, store and keys

use_cluster() {
  need CLUSTER "the cluster's id, unless the stage cluster has run in this folder" cluster-id
  await_hsms
  [[ $(field .State) == ACTIVE ]] || fail "$CLUSTER is not an active cluster in $AWS_REGION. Run the stage cluster first."
}
stage_admins() {
  local name service value
  need ADMINS 'the names of at least two admins besides admin, separated by spaces'
  # With a spare approver, one lost key does not block every change for ever.
  (($(tr -s ' ' '\n' <<< "admin $ADMINS" | sort -u | wc -l) >= 3)) || fail 'ADMINS must name two different admins besides admin.'
  for name in admin $ADMINS; do need_new_password "$name"; done
  use_cluster
  reach
  step 'creating the admins'
  require_consistency
  ADMIN='admin'
  for name in $ADMINS; do
    has_user "$name" admin || administer user "user create --username $name --role admin" "$(password "$name")"
  done
  step "registering the admins' approval keys"
  # Before there is a quorum, registering again proves that each admin can log in, and that the registered key is the one here.
  value=$(quorum_value quorum)
  list_users 'any(.quorum[]?; .status == "enabled")' > "$WORK/approvers"
  for name in admin $ADMINS; do
    if [[ $value == 1 ]] || ! grep -qixF "$name" "$WORK/approvers"; then register_approval_key "$name"; fi
  done
  require_consistency
  step 'setting the quorum values'
  # No service's value may exceed that of the service quorum, so that one comes first.
  for service in quorum user cluster; do
    value=$(quorum_value "$service")
    [[ $value =~ ^[2-8]$ ]] || administer quorum "quorum token-sign set-quorum-value --service $service --value 2"
    (($(quorum_value "$service") <= $(quorum_value quorum))) || fail "Raise the value of the service quorum to that of $service, or it can be bypassed."
  done
  (($(list_users 'any(.quorum[]?; .status == "enabled")' | wc -l) > $(quorum_value quorum))) || fail 'No approver is spare. Name one more in ADMINS.'
  echo "Changes to the users of $CLUSTER now need approval. Give each admin their NAME.key, and remove it from this folder."
}
stage_store() {
  need STORE_NAME 'a name for the key store'
  use_cluster
  if ! find_store CustomKeyStoreName "$STORE_NAME"; then
    # A new password for kmsuser would break that store.
    if find_store CloudHsmClusterId "$CLUSTER"; then fail "$CLUSTER already backs the key store $(store_field .CustomKeyStoreName)."; fi
    need_trust_anchor
    reset_kms_user
    step "creating the key store $STORE_NAME"
    aws kms create-custom-key-store --custom-key-store-name "$STORE_NAME" --cloud-hsm-cluster-id "$CLUSTER" \
      --trust-anchor-certificate "file://$CLUSTER_CA" --key-store-password "file://$WORK/kmsuser" > /dev/null
    find_store CustomKeyStoreName "$STORE_NAME" || fail "KMS does not list $STORE_NAME yet. Repeat the stage."
  fi
  has_store || fail "The key store $STORE_NAME exists, but does not use $CLUSTER."
  STORE=$(store_field .CustomKeyStoreId)
  grep -qs ^cks- store-id || claim store-id
  remember store-id "$STORE"
  connect_store
}
# find_kms_key DESCRIPTION: finds the key of a run that was interrupted before it created the alias
find_kms_key() {
  describe_store_keys | jq -r --arg description "$1" 'select(.Description == $description and .KeyState != "PendingDeletion").KeyId' | sed -n 1p
}
ensure_kms_key() {
  local description="$1, created by $TAG" found id=''
  step "creating alias/$1"
  found=$(describe_kms_key "alias/$1")
  if [[ -n $found ]]; then
    [[ $(jq -r .CustomKeyStoreId <<< "$found") == "$STORE" ]] || fail "alias/$1 already names a key outside $STORE."
    echo "alias/$1 is $(jq -r '.KeyId + ", which is " + .KeyState' <<< "$found")."
    return 0
  fi
  # The search describes every key of the account, so it runs only after an interruption.
  if [[ -s creating-$1 ]]; then claim "creating-$1"; fi
  if [[ -f creating-$1 ]]; then id=$(find_kms_key "$description"); fi
  touch "creating-$1"
  [[ -n $id ]] || id=$(query KeyMetadata.KeyId kms create-key --origin AWS_CLOUDHSM --custom-key-store-id "$STORE" --description "$description")
  aws kms create-alias --alias-name "alias/$1" --target-key-id "$id"
  rm "creating-$1"
  echo "alias/$1 is the new key $id."
}
stage_keys() {
  local name
  need KEYS 'a name for each KMS key, separated by spaces'
  need STORE "the key store's id, unless the stage store has run in this folder" store-id
  for name in $KEYS; do ensure_kms_key "$name"; done
}
# It fails if you may not describe the store and its cluster.
print_hsm_command_of_store() {
  read_store
  CLUSTER=$(store_field .CloudHsmClusterId)
  read_cluster && print_hsm_command
}
advise_backup() {
  local command
  command=$(print_hsm_command_of_store 2> /dev/null) || command='aws cloudhsmv2 create-hsm --cluster-id CLUSTER --availability-zone ZONE'
  echo 'No backup has a new kmsuser or new keys yet. Get one before you rely on the keys.'
  explain_backups "$command"
}
