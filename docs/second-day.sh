#!/usr/bin/env bash
# The second day of the cluster that runbook.sh has built. docs/guides/clusters-without-a-key-store.md explains it. To rehearse both:
#
#     POLL=0.2 keyspan check --hsms 1 --cloudhsm -- sh -c 'bash runbook.sh && bash second-day.sh'
#
# Run it in the folder that has the runbook's keys and certificates. Comments that start with "On AWS:" mark what differs there.
set -euo pipefail
# shellcheck source=SCRIPTDIR/runbook.sh
source "$(dirname "$0")/runbook.sh"

# AWS never repairs an HSM that has missed a change to users or trust anchors.
require_consistency() {
  local listed
  listed=$(cloudhsm-cli user list && cloudhsm-cli cluster mtls list-trust-anchors) || fail "$listed"
  if grep -q '"inconsistent"' <<< "$listed"; then
    fail "The HSMs disagree about users or trust anchors. Review $CLUSTER, and repair it before you go on."
  fi
}
# list_field NAME ARGUMENT…: prints each value of that field in the output of cloudhsm-cli
list_field() { cloudhsm-cli "${@:2}" | sed -n "s/.*\"$1\": \"\([^\"]*\)\".*/\1/p"; }

say '14. Make sure that every HSM will get the changes'
use_first_cluster
await "an HSM of $CLUSTER" ACTIVE cluster "Hsms[?State!='ACTIVE'].State | [0] || 'ACTIVE'"
require_consistency
OLD_ANCHOR=$(list_field certificate-reference cluster mtls list-trust-anchors)
[[ $OLD_ANCHOR =~ ^0x[0-9a-fA-F]+$ ]] || fail 'The cluster must have exactly one trust anchor, because it can hold only two.'

say "15. Create Dave's successor Erin, and register her approval key"
log_in admin
approve user admin carol
ask 'user create --username erin --role admin --approval approval.json' "$(password erin)" "$(password erin)"
log_out
register_approver erin
require_consistency

say "16. Delete Dave, with Erin's approval"
# On AWS: end Dave's sessions first, because a user who is logged in cannot be deleted.
log_in admin
approve user carol erin
ask 'user delete --username dave --role admin --approval approval.json'
log_out

say '17. Register a second trust anchor, and move the clients to it'
# On AWS: create the CA and sign the clients' requests on a machine without a network.
new_ca clientCA2
new_client client2 clientCA2
log_in admin
approve cluster carol erin
ask 'cluster mtls register-trust-anchor --path clientCA2.crt --approval approval.json'
log_out
require_consistency
use_client client2
sign
# On AWS: stop here until every application has restarted with a new certificate. The next step disconnects all that have not.

say '18. Deregister the old trust anchor'
log_in admin
approve cluster carol erin
ask "cluster mtls deregister-trust-anchor --certificate-reference $OLD_ANCHOR --approval approval.json"
log_out

say '19. Review the cluster, whose remote copy is now out of date'
as crypto-user orders collect evidence-rotated
# Without --production, the expected advice does not stop the script, but a fault does.
keyspan cluster review evidence-rotated --strict

say '20. Make AWS take a backup, and copy it to the other region'
OLDER=$(newest_backup BackupId clusterIds="$CLUSTER")
# On AWS: this is the cluster's fifth HSM. The default quota is six for all your clusters in a region.
add_hsm a
await_backup_after "$OLDER"
delete_hsm "$HSM"
copy_backup "$BACKUP"

say '21. Restore the copy, and see who can use it'
restore "$COPY"
sign
echo 'The new client certificate connects and signs.'

use_client client
if cloudhsm-cli user list; then fail 'The restored cluster accepts the old client certificate.'; fi
# A network fault would look the same, so the same command must now work with the new certificate.
use_client client2
USERS=$(list_field username user list) || fail 'The restored cluster no longer answers the new client.'
echo 'The old client certificate is refused.'

grep -qx erin <<< "$USERS" || fail 'The restored cluster lacks Erin.'
if grep -qx dave <<< "$USERS"; then fail 'The restored cluster still has Dave.'; fi
echo 'Erin is there, and Dave is not.'
# On AWS: delete this HSM and its cluster now. Each HSM is billed by the hour.

say '22. Review the first cluster again'
use_first_cluster
as crypto-user orders collect evidence-refreshed
keyspan cluster review evidence-refreshed --production --strict
