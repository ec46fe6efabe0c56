# Comparing the users of two clusters, and their keys.

# read_users CLUSTER: writes $WORK/CLUSTER.users, with lines of "NAME ROLE STATE", if the cluster has an active HSM
read_users() {
  local name
  read_cluster "$1"
  has_active_hsm "$1" || return 0
  call_hsm user list --cluster-id "$1"
  read_output '.data.users[] | select(.role != "internal(APPLIANCE_USER)")
    | (.locked | tostring) as $locked | (.mfa | if type == "array" then map(.status) else [null] end) as $factors | [
    (.username | if test("\\A[A-Za-z0-9_]+\\z") then . else error("unexpected user name") end),
    (.role | word),
    if any(.role, ."cluster-coverage", $factors[]; . == "inconsistent") then "is inconsistent"
    elif .role == "unactivated-admin" then "is not activated"
    elif [.role] - ["admin", "crypto-user"] != [] then "has an unknown role"
    elif ."cluster-coverage" != "full" then "has an unknown cluster-coverage"
    elif $factors - ["enabled", "disabled"] != [] then "has an unknown value for mfa"
    elif $locked == "true" or $locked == "inconsistent" then "is locked"
    elif $locked != "false" then "has an unknown value for locked"
    elif any($factors[]; . == "enabled") then "needs a second factor"
    else "ready" end
  ] | join(" ")' > "$WORK/$1.users"
  [[ -s $WORK/$1.users ]] || fail "user list shows no user in $1."
  while read -r name _; do note_name "$name"; done < "$WORK/$1.users"
}
is_running() { [[ -s $WORK/$1.users ]]; }
# has_user CLUSTER NAME ROLE
has_user() { grep -qi "^$2 $3 " "$WORK/$1.users"; }
# name_password CLUSTER USER: prints the name of the variable that has the password
name_password() {
  local usual=PASSWORD_OF_${2^^}
  local special=NEW_$usual
  if [[ $1 == "$NEW" && -n ${!special:-} ]]; then echo "$special"; else echo "$usual"; fi
}
# find_obstacle CLUSTER USER: prints why the script cannot log in, or nothing
find_obstacle() {
  local state variable
  state=$(grep -i "^$2 " "$WORK/$1.users" | cut -d ' ' -f 3-)
  variable=$(name_password "$1" "$2")
  if [[ ${2,,} == kmsuser ]]; then
    echo 'only KMS may log in as this user'
  elif [[ $state != ready ]]; then
    echo "the user $state in $1"
  elif [[ -z ${!variable:-} ]]; then
    echo "$variable is not exported"
  fi
}
# find_admin CLUSTER: prints an admin as whom the script can log in, or nothing
find_admin() {
  local name role obstacle
  is_running "$1" || return 0
  while read -r name role _; do
    obstacle=$(find_obstacle "$1" "$name")
    if [[ $role == admin && -z $obstacle ]]; then
      echo "$name"
      return
    fi
  done < "$WORK/$1.users"
}
# format_login CLUSTER ROLE USER [PREFIX]
format_login() { echo "${4:-}CLOUDHSM_ROLE=$2 ${4:-}CLOUDHSM_PIN=$3:\"\${$(name_password "$1" "$3"):?}\""; }
# advise_copy ROLE OLD_USER NEW_USER WORD…: notes a command that copies a user or a key
advise_copy() {
  echo "  $(format_login "$OLD" "$1" "$2") $(format_login "$NEW" "$1" "$3" DESTINATION_) cloudhsm-cli$(printf ' %q' "${@:4}")" \
    "--source-cluster-id $OLD --destination-cluster-id $NEW" >> "$WORK/commands"
}
# advise_user NAME ROLE STATE
advise_user() {
  local quorum
  call_hsm quorum token-sign list-quorum-values --cluster-id "$NEW"
  quorum=$(read_output '.data.user | tostring | word')
  if [[ $quorum != 1 ]]; then
    echo "  Run user create with --approval in $NEW, whose quorum value is $quorum. user replicate has no such option."
  elif [[ -n $OLD_ADMIN && -n $NEW_ADMIN && $3 == ready ]]; then
    advise_copy admin "$OLD_ADMIN" "$NEW_ADMIN" user replicate --username "$1" --role "$2"
  else
    echo "  Run user create in $NEW, or user replicate as an admin of both clusters."
  fi
}
compare_users() {
  local name role state
  while read -r name role state; do
    if has_user "$NEW" "$name" "$role"; then continue; fi
    object_unless_accepted "$name" Missing "the $role $name."
    is_accepted "$name" || advise_user "$name" "$role" "$state"
  done < "$WORK/$OLD.users"
}
# A lock in the old cluster hides only a crypto-user's keys, which compare_keys reports. An admin who is locked in both has lost nothing.
check_users() {
  local name role state
  while read -r name role state; do
    case $state in
      ready | 'needs a second factor') continue ;;
      'is locked') if [[ $1 == "$OLD" ]] || grep -qix "$name admin is locked" "$WORK/$OLD.users"; then continue; fi ;;
    esac
    object_unless_accepted "$name" Unsound "the user $name, who $state in $1."
  done < "$WORK/$1.users"
}
# Only an admin can unlock another, so this cannot be accepted.
check_new_admins() {
  grep -qxE '[^ ]+ admin (ready|needs a second factor)' "$WORK/$NEW.users" ||
    object "Unsound: $NEW, where no admin is known to be able to log in. AWS cannot unlock an admin."
  # The new cluster has the passwords of its backup. With a key store, list_material logs in anyway.
  if [[ -n $NEW_ADMIN && -z $STORE ]]; then call_hsm_as "$NEW" admin "$NEW_ADMIN" key list --max-items 1; fi
}

# The keys of applications

# list_keys CLUSTER ROLE USER [OPTION…]: writes the keys of all pages to $WORK/CLUSTER.keys, as one array
list_keys() {
  local token='' page
  : > "$WORK/pages"
  # A cluster has at most 16,666 keys.
  for ((page = 0; page * PAGE_SIZE < 20000; page++)); do
    call_hsm_as "$1" "$2" "$3" key list "${@:4}" --max-items "$PAGE_SIZE" ${token:+--starting-token "$token"}
    cat "$WORK/output" >> "$WORK/pages"
    token=$(read_output '.data.next_token // ""')
    [[ -n $token ]] || break
  done
  jq -es '([.[].data.matched_keys[]] | unique_by(."key-reference")) as $keys
    | select(all(.[]; .data.total_key_count == ($keys | length))) | $keys' "$WORK/pages" > "$WORK/$1.keys" ||
    fail "The pages of key list for $3 in $1 do not add up to total_key_count. Stop all changes to keys, and try again."
  jq -e 'all(.[]."key-reference"; type == "string" and test("\\A0x[0-9A-Fa-f]+\\z"))' "$WORK/$1.keys" > /dev/null ||
    fail "key list shows a key without a valid reference for $3 in $1."
}
# Labels are not unique, and two clusters can give one reference to different keys. So a key must keep both its reference and
# its attributes, which include its check value and its public key. Prints lines of "VERDICT REFERENCE DESCRIPTION".
match_keys() {
  jq -rn --arg user "${1,,}" --slurpfile old "$WORK/$OLD.keys" --slurpfile new "$WORK/$NEW.keys" "$DEFINITIONS"'
    def owners: [."key-info"."key-owners"[]?.username | strings | ascii_downcase];
    def by_reference: map(select(owners | . == [] or any(. == $user)) | {key: ."key-reference", value: .}) | from_entries;
    def traits: .attributes + {"shared-users": [."key-info"."shared-users"[]?.username] | sort};
    def name: "\(."key-reference") \(.attributes["label"] | tojson) of \($user)";
    def is_covered: type == "array" and all(."key-coverage" == "full" and (.username | type) == "string");
    def unsound_fields: [
      (select(owners == []) | "key-owners"),
      (."key-info" | select(."cluster-coverage" != "full") | "cluster-coverage"),
      (("key-owners", "shared-users") as $field | select(."key-info"[$field] | is_covered | not) | $field),
      (("label", "class", "key-type", "check-value") as $field | select(.attributes[$field] == null) | $field),
      (.attributes, ."key-info"."key-quorum-values" | objects | to_entries[] | select(.value == "inconsistent") | .key)
    ] | unique | join(", ");
    def differences($copy): traits as $first | ($copy | traits) as $second
      | $first + $second | keys | map(select($first[.] != $second[.])) | join(", ");
    ($old[0] | by_reference) as $originals | ($new[0] | by_reference) as $copies
    | ($originals[] | $copies[."key-reference"] as $copy
      | if $copy == null then "missing \(name)"
        elif unsound_fields != "" then "unsound \(name), in \(unsound_fields) of the original"
        elif ($copy | unsound_fields) != "" then "unsound \(name), in \($copy | unsound_fields) of the copy"
        elif differences($copy) != "" then "different \(name), in \(differences($copy))"
        else "same \(name)" end),
      ($copies[] | select($originals[."key-reference"] == null) | "added \(name)")
    | printable'
}
compare_keys() {
  local user=$1 obstacle verdict reference description same=0
  obstacle=$(find_obstacle "$OLD" "$user")
  if [[ -z $obstacle ]] && has_user "$NEW" "$user" crypto-user; then obstacle=$(find_obstacle "$NEW" "$user"); fi
  if [[ -n $obstacle ]]; then
    object "Not seen: the keys of $user, because $obstacle."
    return
  fi
  list_keys "$OLD" crypto-user "$user" --verbose
  echo '[]' > "$WORK/$NEW.keys"
  if has_user "$NEW" "$user" crypto-user; then list_keys "$NEW" crypto-user "$user" --verbose; fi
  match_keys "$user" > "$WORK/verdicts"
  while read -r verdict reference description; do
    note_name "$reference"
    case $verdict in
      same) same=$((same + 1)) ;;
      added) echo "Only in the new cluster: the key $reference $description." ;;
      different | unsound) object_unless_accepted "$reference" "${verdict^}" "the key $reference $description." ;;
      *)
        object_unless_accepted "$reference" Missing "the key $reference $description."
        is_accepted "$reference" || advise_copy crypto-user "$user" "$user" key replicate --filter "key-reference=$reference"
        ;;
    esac
  done < "$WORK/verdicts"
  echo "Keys of $user that both clusters have: $same."
}
compare_clusters() {
  local name role
  if ! is_running "$OLD"; then
    object "Not seen: the users and keys of $OLD, which has no active HSM or is not in this region. Keep its backups."
    return
  fi
  check_hsms "$OLD"
  check_users "$OLD"
  check_users "$NEW"
  check_new_admins
  compare_users
  while read -r name role _; do
    if [[ $role != admin && ${name,,} != kmsuser ]]; then compare_keys "$name"; fi
  done < "$WORK/$OLD.users"
}
