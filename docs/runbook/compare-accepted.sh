# What the operator of a comparison accepts or gives up.

# For each name of ACCEPT, in lower case: unmatched, matched or used
declare -A ACCEPTED=()
read_accepted() {
  local name known=${RUNBOOK_KNOWN_NAMES:-} names
  read -ra ACCEPTED_NAMES <<< "${ACCEPT//[$'\r\n']/ }"
  for name in "${ACCEPTED_NAMES[@]}"; do
    [[ $name =~ ^[A-Za-z0-9_:/-]+$ ]] || fail "ACCEPT must have only names, separated by spaces, but has $(printf %q "$name")."
    ACCEPTED[${name,,}]=unmatched
  done
  # The runbook has seen these names before it began to delete the old cluster.
  read -ra names <<< "${known//[$'\r\n']/ }"
  for name in "${names[@]}"; do note_name "$name"; done
}
# mark NAME STATUS: fails unless ACCEPT has the name. A KMS key's ARN also stands for its id.
mark() {
  local name names=("${1,,}") status=1
  if [[ $1 == arn:*:key/?* ]]; then names+=("${names[0]#*:key/}"); fi
  for name in "${names[@]}"; do
    [[ -n ${ACCEPTED[$name]:-} ]] || continue
    [[ ${ACCEPTED[$name]} == used ]] || ACCEPTED[$name]=$2
    status=0
  done
  return "$status"
}
is_accepted() { mark "$1" matched; }
# note_name NAME: notes that something has this name
note_name() { mark "$1" matched || true; }
# object_unless_accepted NAME HEADING TEXT
object_unless_accepted() {
  if mark "$1" used; then
    echo "Accepted (${2,}): $3"
    EXCEPTION=', apart from what you have accepted'
  else
    object "$2: $3"
    COULD_ACCEPT=yes
  fi
}
# Only these names are offered for pasting: the new cluster keeps its HSMs, so accepting them gives nothing up.
UNSEEN_NEW_HSMS=()
advise_on_accepting() {
  local names=("${ACCEPTED_NAMES[@]}" "${UNSEEN_NEW_HSMS[@]}")
  [[ -z $COULD_ACCEPT ]] || echo 'If you know that a KMS key, user, key or HSM above is no loss, name it in the variable ACCEPT.'
  ((${#UNSEEN_NEW_HSMS[@]} == 0)) || echo "To rely on the active HSMs of $NEW alone, repeat this with ACCEPT='${names[*]}'"
}
check_accepted() {
  local name unmatched=() seen="no KMS key, user, HSM or application's key that the script has seen"
  for name in "${ACCEPTED_NAMES[@]}"; do
    case ${ACCEPTED[${name,,}]} in
      unmatched) unmatched+=("$name") ;;
      matched) echo "Note: accepting $name has changed nothing." ;;
    esac
  done
  [[ $QUESTION == go ]] || seen+='. It sees the old cluster, and the keys of applications, only when it compares two clusters'
  ((${#unmatched[@]} == 0)) || fail "Correct or remove these names in ACCEPT: ${unmatched[*]}" "They match $seen."
}

# Reads GIVE_UP_KEYS into GIVEN_UP, whose indexes are ARNs. Call list_kms_keys first.
declare -A GIVEN_UP=()
read_given_up() {
  local names name arn
  read -ra names <<< "${GIVE_UP_KEYS//[$'\r\n']/ }"
  for name in "${names[@]}"; do
    arn=$(awk -F '[/ ]' -v name="${name,,}" '$2 == name || $1 "/" $2 == name { print $1 "/" $2 }' "$WORK/kms-keys")
    [[ -n $arn ]] || fail "GIVE_UP_KEYS has $(printf %q "$name"), which is not the id or ARN of a KMS key in $STORE."
    GIVEN_UP[$arn]=yes
    lacks_material "$arn" || echo "Note: giving up $name has changed nothing."
  done
}
