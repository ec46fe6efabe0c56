# Waits, backups and sessions, for runbook.sh and key-store-runbook.sh. They work on CLUSTER, and stop through the script's own fail.

source "$(dirname "${BASH_SOURCE[0]}")/answers.sh"
# All three are in seconds. An HSM usually takes five minutes on AWS, but it can take 25.
POLL=${POLL:-15}
WAIT_TIMEOUT=${WAIT_TIMEOUT:-3600}
SESSION_TIMEOUT=${SESSION_TIMEOUT:-300}

say() { printf '\n# %s\n' "$*"; }
for limit in WAIT_TIMEOUT SESSION_TIMEOUT; do
  [[ ${!limit} =~ ^(0|[1-9][0-9]*)$ ]] || fail "$limit must be a whole number of seconds."
done
query() { aws "${@:2}" --output text --query "$1"; }
cluster() { query "Clusters[0].$1" cloudhsmv2 describe-clusters --filters clusterIds="$CLUSTER"; }
# runbook_retry COMMAND…: repeats the command while its answer is unknown, for a minute or until a caller's RUNBOOK_RETRY_DEADLINE.
# The prefix keeps these variables from hiding those that the command reads.
runbook_retry() {
  local RUNBOOK_RETRY_DEADLINE=${RUNBOOK_RETRY_DEADLINE:-$((SECONDS + (WAIT_TIMEOUT < 60 ? WAIT_TIMEOUT : 60)))}
  local runbook_output runbook_errors runbook_status
  while true; do
    runbook_status=0
    exec {runbook_output}>&1
    runbook_errors=$("$@" 2>&1 1>&"$runbook_output" {runbook_output}>&-) || runbook_status=$?
    exec {runbook_output}>&-
    [ -z "$runbook_errors" ] || printf '%s\n' "$runbook_errors" >&2
    if ((runbook_status == 0 || SECONDS >= RUNBOOK_RETRY_DEADLINE)); then return "$runbook_status"; fi
    [[ $(runbook_classify 1 "$runbook_errors") == unknown* ]] || return "$runbook_status"
    echo 'Trying again.' >&2
    sleep 2
  done
}
# await SUBJECT VALUE COMMAND…: repeats the command until it prints the value
await() {
  local subject=$1 wanted=$2 answer
  local deadline=$((SECONDS + WAIT_TIMEOUT))
  while true; do
    answer=$(runbook_retry "${@:3}") || fail "Stopped waiting for $subject, because the request failed."
    case $answer in
      "$wanted") return 0 ;;
      DEGRADED | DELETE_IN_PROGRESS | DELETED | PENDING_DELETION) fail "Stopped waiting for $subject, because it is $answer." ;;
    esac
    ((SECONDS < deadline)) || fail "Gave up waiting for $subject after $WAIT_TIMEOUT seconds. Expected $wanted, but got ${answer:-nothing}."
    sleep "$POLL"
  done
}
# describe_hsm ID: prints its state, and any message, on one line. It prints nothing if the HSM is not listed.
describe_hsm() {
  query "Clusters[].Hsms[] | [?HsmId=='$1'].[State, StateMessage || '']" cloudhsmv2 describe-clusters --filters clusterIds="$CLUSTER"
}
# delete_hsm ID: waits until the HSM is gone, and stops if it returns to another state.
# AWS may still show the earlier state at first, so only a state that follows DELETE_IN_PROGRESS means that the HSM stays.
delete_hsm() {
  local answer state message has_begun=''
  local deadline=$((SECONDS + WAIT_TIMEOUT))
  query HsmId cloudhsmv2 delete-hsm --cluster-id "$CLUSTER" --hsm-id "$1"
  while true; do
    answer=$(runbook_retry describe_hsm "$1") || fail "Stopped waiting for the deletion of $1, because the request failed."
    read -r state message <<< "$answer"
    case $state in
      '') return 0 ;;
      DELETE_IN_PROGRESS | DELETED) has_begun=yes ;;
      *) [[ -z $has_begun ]] || fail "$1 was not deleted, and is $state.${message:+ $message}" ;;
    esac
    ((SECONDS < deadline)) ||
      fail "Gave up waiting for the deletion of $1 after $WAIT_TIMEOUT seconds. Expected no HSM, but got $state.${message:+ $message}"
    sleep "$POLL"
  done
}
as() { CLOUDHSM_ROLE=$1 CLOUDHSM_PIN=$2:$(password "$2") "${@:3}"; }
# newest_backup EXPRESSION FILTER: prints None if there is no backup. With [Backups][], empty pages and the CLI's NextToken print nothing.
newest_backup() {
  local newest
  newest=$(runbook_retry query "[Backups][].[$1]" cloudhsmv2 describe-backups --filters "$2" --no-sort-ascending --max-items 1) || return $?
  echo "${newest:-None}"
}
# await_backup_after OLDER: waits for a newer backup than that one, and sets BACKUP to its id
await_backup_after() {
  await "a new backup of $CLUSTER" True newest_backup "BackupId != null && BackupId != '$1'" clusterIds="$CLUSTER"
  BACKUP=$(newest_backup BackupId clusterIds="$CLUSTER")
  await "$BACKUP" READY newest_backup BackupState backupIds="$BACKUP"
}

# A token is valid only within one login, so these functions drive an interactive session.
abort_session() {
  kill "$SESSION" 2> /dev/null || true
  fail "$@"
}
# ask COMMAND [PASSWORD…]: its messages omit the option --password
ask() {
  local line='' answer='' command=${1%% --password*}
  local deadline=$((SECONDS + SESSION_TIMEOUT))
  # If the session has ended, the broken pipe kills only this subshell, and the loop reports it.
  (printf '%s\n' "$@" >&3) 2> /dev/null || true
  while [ "$line" != '}' ]; do
    local remaining=$((deadline - SECONDS))
    ((remaining > 0)) || abort_session "cloudhsm-cli did not answer \"$command\" within $SESSION_TIMEOUT seconds.$answer"
    if IFS= read -r -t "$remaining" line <&4; then
      answer+=$'\n'$line
    elif ((SECONDS < deadline)); then
      abort_session "cloudhsm-cli exited without answering \"$command\".$answer"
    fi
  done
  grep -q '"error_code": 0' <<< "$answer" || abort_session "cloudhsm-cli refused \"$command\".$answer"
}
# open_session [OPTION…]
open_session() {
  local pipes
  pipes=$(mktemp -d)
  mkfifo "$pipes"/{questions,answers}
  cloudhsm-cli interactive "$@" < "$pipes/questions" > "$pipes/answers" &
  SESSION=$!
  exec 3> "$pipes/questions" 4< "$pipes/answers"
  rm -r "$pipes"
}
log_out() {
  local deadline=$((SECONDS + SESSION_TIMEOUT))
  printf 'quit\n' >&3
  exec 3>&- 4<&-
  while kill -0 "$SESSION" 2> /dev/null; do
    ((SECONDS < deadline)) || abort_session "cloudhsm-cli did not quit within $SESSION_TIMEOUT seconds."
    sleep 0.1
  done
}
