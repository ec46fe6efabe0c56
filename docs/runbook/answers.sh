# Running AWS's tools, and what their answers mean, for the runbooks and the comparison.

export AWS_PAGER=
unset CLOUDHSM_ROLE CLOUDHSM_PIN RUNBOOK_RETRY_DEADLINE
# This goes before each command that a script prints.
PROFILE=${AWS_PROFILE:+AWS_PROFILE=$(printf %q "$AWS_PROFILE") }

require_programs() {
  local program
  for program; do
    type -P "$program" > /dev/null || fail "$program is not on the PATH."
  done
}
# runbook_classify STATUS ERRORS: prints "succeeded", "refused CODE" or "unknown CODE" for a run of the AWS CLI. CODE may be empty.
# A caller's RUNBOOK_UNSURE_CODE counts as unknown too.
runbook_classify() {
  local codes code='' word='([A-Za-z0-9.]+)' tab=$'\t' escape=$'\e'
  local unsure='Throttl|TooManyRequests|RequestLimitExceeded|Internal|ServiceUnavailable|Timeout|^(Unavailable|408|429|5[0-9][0-9])$'
  local lost='connect to (the endpoint|proxy)|(Connect|Read) timeout on endpoint|Connection (was closed|reset|aborted|broken)|EOF occurred'
  if (($1 == 0)); then echo succeeded && return 0; fi
  # After the colours, these are the CLI's formats: legacy and enhanced, json, yaml, text, and table in its two layouts.
  codes=$(sed -nE -e "s/$escape\[[0-9;]*m//g" \
    -e "s/.*An error occurred \($word\).*/\1/p" \
    -e "s/.*\"Code\": *\"$word\".*/\1/p" \
    -e "s/^Code: '?$word.*/\1/p" \
    -e "s/^$word$tab.*/\1/p" \
    -e "s/^\| *Code *\| *$word *\|\$/\1/p" \
    -e "s/^\| *$word *\|.*\|\$/\1/p" <<< "$2" | grep -vxE 'Code|Message') || true
  # The errors may be those of several requests.
  for code in $codes; do
    if [[ $code =~ $unsure || $code == "${RUNBOOK_UNSURE_CODE:-}" ]]; then echo "unknown $code" && return 0; fi
  done
  if [[ $2 =~ $lost ]]; then echo unknown; else echo "refused${code:+ $code}"; fi
}
# try_key ARN SENDER: whether KMS can use the key. SENDER must leave the AWS CLI's answer in $WORK/output.
try_key() { "$2" kms generate-data-key-without-plaintext --key-id "$1" --key-spec AES_256 && grep -q '"CiphertextBlob": *"[^"]' "$WORK/output"; }
