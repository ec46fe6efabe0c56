# The printed commands that run a stage of key-store-runbook.sh. They must work in a new shell, so they repeat what the operator has given.

# Secrets are left out, and so are the script's own defaults, which are not exported.
GIVEN_VARIABLES=()
for name in AWS_PROFILE AWS_REGION AWS_ENDPOINT_URL CLUSTER NEW_CLUSTER DELETE_CLUSTER STORE BACKUP SUBNETS ADMINS STORE_NAME KEYS \
  REFERENCES ACCEPT GIVE_UP_KEYS CLUSTER_CA AWS_ROOT MANUFACTURER_ROOT VERIFY_HSM ALLOW_SHORT_CERTIFICATE ALLOW_LONG_CHAIN \
  POLL WAIT_TIMEOUT SESSION_TIMEOUT CALL_TIMEOUT PAGE_SIZE; do
  if [[ -n ${!name:-} && ${!name@a} == *x* ]]; then GIVEN_VARIABLES+=("$name=${!name}"); fi
done
# print_command STAGES [NAME=VALUE…]: these values replace the given ones, and an empty value leaves its variable out
print_command() {
  local setting named=' ' command=''
  for setting in "${@:2}" "${GIVEN_VARIABLES[@]}"; do
    if [[ $named != *" ${setting%%=*} "* && -n ${setting#*=} ]]; then command+=$(printf '%s=%q ' "${setting%%=*}" "${setting#*=}"); fi
    named+="${setting%%=*} "
  done
  echo "  ${command}bash $(printf %q "${0/%compare-clusters.sh/key-store-runbook.sh}") $1"
}
