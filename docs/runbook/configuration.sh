# Changing the configuration of this machine's cloudhsm-cli.

CLI_CONFIG=$(dirname "$(type -P configure-cli)")/../etc/cloudhsm-cli.cfg
needs_sudo() { [[ -e $CLI_CONFIG && ! -w $CLI_CONFIG ]]; }
configure_cli() { if needs_sudo; then sudo "$(type -P configure-cli)" "$@"; else configure-cli "$@"; fi; }
format_configure_cli() { if needs_sudo; then echo "sudo $(type -P configure-cli)"; else echo configure-cli; fi; }
# allow_one_hsm CLUSTER: the CLI lists and copies keys only if they are on two HSMs, unless that check is off
allow_one_hsm() {
  local options=(--cluster-id "$1" ${AWS_REGION:+--region "$AWS_REGION"})
  configure_cli "${options[@]}" --disable-key-availability-check || return 1
  echo "$1 has only one active HSM, so the key availability check of this machine's cloudhsm-cli is now off for it, and stays off."
  echo 'When the cluster has two HSMs, turn it on again:'
  echo "  $(format_configure_cli) ${options[*]} --enable-key-availability-check"
}
