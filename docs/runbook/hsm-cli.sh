# Using cloudhsm-cli: its clusters, users and approvals.

call_hsm() { cloudhsm-cli "$@" --cluster-id "$CLUSTER" > "$WORK/answer" 2> "$WORK/errors" && grep -q '"error_code": *0' "$WORK/answer"; }
# hsm WORD…: prints the data of the answer. It tries twice, unless it logs in, because a failed login counts toward a lockout.
hsm() {
  if ! call_hsm "$@" && { [[ -n ${CLOUDHSM_PIN:-} ]] || ! { sleep 1 && call_hsm "$@"; }; }; then
    fail "$(cat "$WORK/answer" "$WORK/errors")" "cloudhsm-cli $1 $2 has failed in $CLUSTER." ${CLOUDHSM_PIN:+"$(explain_login "${CLOUDHSM_PIN%%:*}")"}
  fi
  jq .data "$WORK/answer"
}
# Sets CLUSTER_CA to the file with the cluster's trust anchor.
need_trust_anchor() {
  if [[ -z ${CLUSTER_CA:-} && ! -f customerCA.crt && -s $WORK/store ]]; then
    remember customerCA.crt "$(store_field .TrustAnchorCertificate)"
  fi
  CLUSTER_CA=${CLUSTER_CA:-customerCA.crt}
  need_file CLUSTER_CA "the file of the cluster's trust anchor" 'For a new cluster, run the stage ca.'
  CLUSTER_CA=$(realpath "$CLUSTER_CA")
}
# Adds the cluster to the CLI's configuration, unless the CLI reaches it already.
reach() {
  local subcommand=(add-cluster)
  step "connecting cloudhsm-cli to $CLUSTER"
  if call_hsm user list < /dev/null; then return 0; fi
  need_trust_anchor
  # A new installation has a placeholder, which the first cluster must replace.
  if grep -qs %%HSM_IP_ADDRESS%% "$CLI_CONFIG"; then subcommand=(); fi
  # This fails if the cluster is configured already, and only the first call was lost.
  configure_cli "${subcommand[@]}" --cluster-id "$CLUSTER" --region "$AWS_REGION" --hsm-ca-cert "$CLUSTER_CA" || true
  if ! call_hsm user list < /dev/null; then
    fail "$(cat "$WORK/answer" "$WORK/errors")" \
      "cloudhsm-cli cannot reach $CLUSTER. Add this machine to the security group $(field .SecurityGroup), and repeat the stage." \
      "Also check that $CLUSTER_CA is the cluster's trust anchor. If the cluster enforces mutual TLS, configure a client certificate."
  fi
}
reach_keys() {
  reach
  (($(count_active_hsms) < 2)) || return 0
  allow_one_hsm "$CLUSTER" ||
    fail 'Could not turn off the key availability check. Add a second HSM instead:' "  $(print_hsm_command)"
}

# Users and approvals

# list_users CONDITION: prints the names of the users that meet a jq condition
list_users() { hsm user list | jq -r ".users[] | select($1) | .username"; }
# has_user NAME ROLE
has_user() {
  local found
  found=$(list_users "(.username | ascii_downcase) == \"$1\" and .role == \"$2\"") || exit 2
  [[ -n $found ]]
}
quorum_value() { hsm quorum token-sign list-quorum-values | jq -r ".$1"; }
require_consistency() {
  local names
  names=$(list_users 'any(.. | strings; . == "inconsistent")')
  [[ -z $names ]] || fail "The HSMs of $CLUSTER disagree about these users. Repair them, and repeat the stage." "$names"
}
# Sets ADMIN to an admin as whom the script can log in, or to nothing.
find_admin() {
  local names variable
  names=$(list_users '.role == "admin" and (.locked | tostring) == "false" and all(.mfa[]?; .status == "disabled")')
  for ADMIN in $names; do
    variable=$(name_password "$ADMIN")
    if [[ -n ${!variable:-} ]]; then return 0; fi
  done
  ADMIN=''
  [[ -n $names && -t 0 ]] || return 0
  read -rp "Log in to $CLUSTER as which admin (${names//$'\n'/, }), or press Enter for none? " ADMIN
  [[ -n $ADMIN ]] || return 0
  grep -qxF -- "$ADMIN" <<< "$names" || fail "$ADMIN is not one of these admins."
  need_secret "$(name_password "$ADMIN")"
}
need_admin() {
  find_admin
  [[ -n $ADMIN ]] ||
    fail "The stage $STAGE needs PASSWORD_OF_NAME, such as PASSWORD_OF_ADMIN, for an unlocked admin of $CLUSTER who has no second factor."
}
log_in_to_cluster() {
  warn_of_quoting "$(name_password "$1")"
  open_session --cluster-id "$CLUSTER"
  try_to_ask "login --username $1 --role admin $(password_option "$(password "$1")")" || abort_session "$(explain_login "$1")"
}
# sign_token KEY TOKEN: the token is already a SHA-256 digest
sign_token() { openssl base64 -d -A <<< "$2" | openssl pkeyutl -sign -inkey "$1" -pkeyopt digest:sha256 | openssl base64 -A; }
# edit_json FILE JQ_ARGUMENT…
edit_json() {
  local edited
  edited=$(jq "${@:2}" "$1")
  remember "$1" "$edited"
}
# new_key FILE BITS [OPTION…]: never replaces a key
new_key() {
  [[ ! -f $1 ]] || return 0
  (umask 077 && openssl genrsa "${@:3}" -out "$1.$$.part" "$2")
  mv "$1.$$.part" "$1"
}
# An admin who has brought NAME.pub keeps the private key, and signs with it elsewhere.
register_approval_key() {
  local token signature file=$WORK/registration.json
  [[ -f $1.pub ]] || new_key "$1.key" 2048
  [[ -f $1.key || -t 0 ]] || fail "Run the stage at a terminal, because $1 must sign with the private half of $1.pub."
  if [[ -f $1.pub ]]; then openssl pkey -pubin -in "$1.pub"; else openssl pkey -in "$1.key" -pubout; fi > "$WORK/public.pem"
  [[ ! -f $1.key || $(openssl pkey -in "$1.key" -pubout) == "$(< "$WORK/public.pem")" ]] || fail "$1.key is not the key of $1.pub. Remove one of them."
  log_in_to_cluster "$1"
  ask "quorum token-sign generate --service registration --token $file"
  for token in $(jq -r '.tokens[].unsigned' "$file"); do
    if [[ -f $1.key ]]; then
      signature=$(sign_token "$1.key" "$token")
    else
      explain_signing "$token" 1 "$1" >&2
      read -rp "Paste the line that $1 has got: " _ signature
    fi
    edit_json "$file" --arg token "$token" --arg signature "$signature" '(.tokens[] | select(.unsigned == $token)).signed = $signature'
  done
  ask "user change-quorum token-sign register --public-key $WORK/public.pem --signed-token $file"
  log_out
}
count_signatures() { jq '.signatures | length' approval.json; }
# add_signature NAME SIGNATURE: replaces an earlier signature of that admin
add_signature() {
  edit_json approval.json --arg name "$1" --arg signature "$2" \
    '.signatures |= map(select(.username != $name)) + [{username: $name, role: "admin", signature: $signature}]'
}
# explain_signing TOKEN COUNT APPROVER…
explain_signing() {
  echo "Within ten minutes, $2 of these admins must approve: ${*:3}. Each runs this beside their key, with their name as NAME:"
  echo "  echo NAME \$(echo $1 | openssl base64 -d -A |"
  echo '    openssl pkeyutl -sign -inkey NAME.key -pkeyopt digest:sha256 | openssl base64 -A)'
}
# ask_for_signature APPROVER…
ask_for_signature() {
  local name signature
  read -rp "Paste the line that one admin has got, or press Enter if they have signed $PWD/approval.json itself: " name signature
  if [[ " $* " == *" $name "* && $signature =~ ^[A-Za-z0-9+/]{342}==$ ]]; then
    add_signature "$name" "$signature"
  elif [[ -n $name ]]; then
    echo "The line must have one of these names, and then a signature of 344 characters: $*." >&2
  fi
}
# collect_approvals COUNT APPROVER…: signs with the keys in this folder, and waits for the other approvers
collect_approvals() {
  local name signature
  for name in "${@:2}"; do
    if [[ ! -f $name.key ]] || (($(count_signatures) >= $1)); then continue; fi
    signature=$(sign_token "$name.key" "$(jq -r .token approval.json)")
    add_signature "$name" "$signature"
  done
  (($(count_signatures) < $1)) || return 0
  [[ -t 0 ]] || abort_session "The stage $STAGE needs the approval of $1 of these admins: ${*:2}." \
    'Run it at a terminal, where it waits for their signatures, or put their keys into this folder as NAME.key.'
  IS_PASTED=yes
  explain_signing "$(jq -r .token approval.json)" "$@" >&2
  while (($(count_signatures) < $1)); do ask_for_signature "${@:2}"; done
}
# Like ask, but a refusal does not end the session.
try_to_ask() (
  # shellcheck disable=SC2317,SC2329 # ask calls it
  abort_session() { printf '%s\n' "$@" >&2 && exit 1; }
  ask "$@"
)
# ask_with_approvals SERVICE COMMAND COUNT APPROVER…: a person's mistake gets two more tries, because it must not prolong an outage
ask_with_approvals() {
  local tries IS_PASTED
  for tries in 2 1 0; do
    IS_PASTED=''
    # An admin can have only one token for a service, and an interrupted run can have left one. If not, AWS may refuse this.
    try_to_ask 'quorum token-sign delete --scope user' 2> /dev/null || true
    ask "quorum token-sign generate --service $1 --token approval.json"
    collect_approvals "${@:3}"
    if [[ -z $IS_PASTED ]] || ((tries == 0)); then break; fi
    if try_to_ask "$2"; then return 0; fi
    echo 'A signature may be wrong or too old, or may have the wrong name. The admins must sign a new token.' >&2
  done
  ask "$2"
}
# administer SERVICE COMMAND [PASSWORD]: runs the command as ADMIN, with approvals if its service needs them
administer() {
  local needed approvers option
  needed=$(quorum_value "$1")
  [[ $needed =~ ^[0-9]+$ ]] || fail "The HSMs of $CLUSTER disagree about the quorum value of the service $1."
  approvers=$(list_users '.role == "admin" and any(.quorum[]?; .status == "enabled")')
  ((needed == 1)) || claim approval.json
  log_in_to_cluster "$ADMIN"
  option=${3:+ $(password_option "$3")}
  if ((needed > 1)); then
    # shellcheck disable=SC2086 # one word for each name
    ask_with_approvals "$1" "$2 --approval approval.json$option" "$needed" $approvers
  else
    ask "$2$option"
  fi
  log_out
}
