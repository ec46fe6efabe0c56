# The variables, files and passwords that the stages need.

# need VARIABLE MEANING [FILE]: an earlier stage may have left the value in the file
need() {
  recall "$1" "${3:-}"
  [[ -n ${!1:-} ]] || fail "The stage $STAGE needs $1: $2."
}
# check_format VARIABLE PATTERN DESCRIPTION
check_format() { [[ ${!1:-} =~ ^($2)?$ ]] || fail "$1 must be $3."; }
check_variables() {
  local switch
  check_format CLUSTER 'cluster-[a-z0-9]+' "a cluster's id"
  check_format NEW_CLUSTER 'cluster-[a-z0-9]+' "a cluster's id"
  check_format BACKUP 'backup-[a-z0-9]+' "a backup's id"
  check_format STORE 'cks-[a-z0-9]+' "a key store's id"
  check_format SUBNETS 'subnet-[a-z0-9]+( +subnet-[a-z0-9]+)+' 'the ids of at least two subnets, separated by spaces'
  check_format ADMINS '[a-z0-9_]+( +[a-z0-9_]+)+' 'at least two names of lower-case letters, digits and _, separated by spaces'
  check_format STORE_NAME '[A-Za-z0-9_-]+' 'a name of letters, digits, - and _'
  check_format KEYS '[A-Za-z0-9_-]+( +[A-Za-z0-9_-]+)*' 'names of letters, digits, - and _, separated by spaces'
  check_format REFERENCES '0x[0-9a-f]+( +0x[0-9a-f]+)*' "keys' references, separated by spaces"
  for switch in VERIFY_HSM ALLOW_SHORT_CERTIFICATE ALLOW_LONG_CHAIN; do check_format "$switch" 'yes|no' 'yes or no'; done
}
# The AWS CLI wants file:// before a file's name, so operators write it in these variables too.
strip_file_schemes() {
  local variable
  for variable in CLUSTER_CA AWS_ROOT MANUFACTURER_ROOT; do
    if [[ ${!variable:-} =~ ^fileb?://(.+) ]]; then printf -v "$variable" %s "${BASH_REMATCH[1]/#\~\//${HOME:-}/}"; fi
  done
}
# need_file VARIABLE MEANING [ADVICE…]
need_file() { [[ -f ${!1:-} ]] || fail "The stage $STAGE needs $1: $2.${!1:+ There is no file ${!1}.}" "${@:3}"; }
# remember FILE TEXT: an interruption leaves either the whole text or none
remember() {
  printf '%s\n' "$2" > "$1.$$.part"
  mv "$1.$$.part" "$1"
}
# claim FILE: call it before you overwrite a file
claim() {
  if grep -qsxF "$1" written-files; then return 0; fi
  [[ ! -e $1 ]] || fail "The stage $STAGE must write $1, but this folder has a file of that name from elsewhere. Move it away."
  echo "$1" >> written-files
}
# recall VARIABLE FILE: reads the variable from the file, unless it is set
recall() { if [[ -z ${!1:-} && -f $2 ]]; then read -r "${1?}" < "$2"; fi; }

# Passwords

# AWS has no endpoint without TLS.
is_rehearsal() { [[ ${AWS_ENDPOINT_URL:-} =~ ^http://(127\.0\.0\.1|localhost|\[::1\]):[0-9]+/?$ ]]; }
# need_secret VARIABLE: asks twice, because a typing error could lock a user, or set a password that nobody knows
need_secret() {
  local first second
  if [[ -z ${!1:-} ]]; then
    [[ -t 0 ]] || fail "The stage $STAGE needs $1. Export it, or run the stage at a terminal."
    IFS= read -rsp "$1: " first && echo >&2
    IFS= read -rsp "$1 again: " second && echo >&2
    [[ -n $first && $first == "$second" ]] || fail 'The two entries differ, or are empty.'
    printf -v "$1" %s "$first"
  fi
  export "${1?}"
}
# need_new_secret VARIABLE: for a secret that the stage sets
need_new_secret() {
  need_secret "$1"
  local secret=${!1}
  [[ ${secret,,} != *rehears* ]] || is_rehearsal || fail "$1 is a rehearsal's password, which anyone can read in the tutorial. Choose your own."
}
need_new_password() {
  local variable=PASSWORD_OF_${1^^}
  need_new_secret "$variable"
  [[ ${!variable} =~ ^[^:]{8,32}$ ]] || fail "$variable must have 8 to 32 characters, and no colon."
  warn_of_quoting "$variable"
}
needs_quoting() { [[ ! $1 =~ ^[A-Za-z0-9][A-Za-z0-9_-]*$ ]]; }
# warn_of_quoting VARIABLE: warns only once
warn_of_quoting() {
  if [[ -e $WORK/warned-of-$1 ]] || ! needs_quoting "${!1}"; then return 0; fi
  touch "$WORK/warned-of-$1"
  echo "Warning: $1 has characters that need quotes in cloudhsm-cli interactive, and AWS does not document quoting there." >&2
  echo 'A password that is read wrongly can lock its user. Prefer letters, digits, _ and -, beginning with a letter or digit.' >&2
}
# A restored cluster has the passwords of its backup, so it can have variables of its own, which begin with this.
password_prefix() { case $CLUSTER in "${CLONE:-}") echo BACKUP_ ;; "${NEW_CLUSTER:-}") echo NEW_ ;; esac; }
name_password() {
  local usual=PASSWORD_OF_${1^^} special
  special=$(password_prefix)$usual
  if [[ -n ${!special:-} ]]; then echo "$special"; else echo "$usual"; fi
}
# explain_login USER: for an error that may be a refused login
explain_login() {
  local variable
  variable=$(name_password "$1")
  echo "If the login has failed, check $variable first, because wrong passwords lock a user."
  [[ $variable == PASSWORD_OF_* && -n $(password_prefix) ]] || return 0
  echo "$CLUSTER has the passwords of its backup. If this one differs, export $(password_prefix)$variable."
}
password() {
  local variable
  variable=$(name_password "$1")
  printf '%s\n' "${!variable}"
}
# password_option PASSWORD: for a line of an interactive session, where the list of processes does not show it
password_option() {
  if needs_quoting "$1"; then echo "--password='${1//\'/\'\\\'\'}'"; else echo "--password $1"; fi
}
