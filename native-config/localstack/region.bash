# Bash reads this before each of LocalStack's hooks, because BASH_ENV names it. The variable is not
# exported, even with `bash -a`, because it would override the region that a hook configures.
if [[ -z ${AWS_DEFAULT_REGION+set} && -n ${KEYSPAN_HOOK_REGION-} ]]; then
  AWS_DEFAULT_REGION=$KEYSPAN_HOOK_REGION
  export -n AWS_DEFAULT_REGION
fi

# the container's own BASH_ENV
if [[ -r ${KEYSPAN_HOOK_BASH_ENV-} ]]; then
  source "$KEYSPAN_HOOK_BASH_ENV"
fi
