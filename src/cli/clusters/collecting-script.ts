// The script that collects the evidence of a review from a real cluster. It needs only sh and
// AWS's tools.
import { EMULATED_SUBJECT } from '../../verdicts/review/alarms/alarm-rule.js';
import { REGION_QUERY } from '../../verdicts/review/outputs.js';

/**
 * Writes `collectedTrial` (src/verdicts/review/outputs.ts). Its file has a name of its own, so that
 * copying in an older key-trials.json cannot hide a failure. The review ignores hidden files.
 */
const KEY_TRIAL = String.raw`# Tries the KMS keys of the cluster's key store.
# The AWS CLI fetches all pages of a list.
kms() { aws kms "$@" --output text 2> .kms-error; }
error_code() {
  cat .kms-error >&2
  sed -n 's/.*An error occurred (\([A-Za-z0-9.]*\)).*/\1/p' .kms-error |
    sed 1q | grep . || echo UnknownError
}
# try_key ARN: prints its date, a result and a reason, or nothing for a key outside the store
try_key() {
  if ! about=$(kms describe-key --key-id "$1" \
    --query 'KeyMetadata.[CustomKeyStoreId, KeyState, CreationDate]'); then
    code=$(error_code)
    [ "$code" = NotFoundException ] || echo "None undescribed $code"
    return
  fi
  set -- "$1" $about
  [ "$2" = "$store" ] || return 0
  printf '%s ' "$4"
  if [ "$3" = Disabled ] || [ "$3" = PendingDeletion ]; then echo "skipped $3"
  elif [ "$try_keys" = no ]; then echo 'skipped TRY_KEYS'
  elif [ "$connection" != CONNECTED ]; then echo "skipped $connection"
  elif [ "$3" = Unavailable ]; then echo 'failed Unavailable'
  elif kms generate-data-key-without-plaintext --key-id "$1" --key-spec AES_256 > /dev/null
  then echo working
  else
    code=$(error_code)
    case $code in
      AccessDeniedException) echo "skipped $code" ;;
      DisabledException) echo 'skipped Disabled' ;;
      KMSInvalidStateException | KeyUnavailableException) echo "failed $code" ;;
      *) echo "untried $code" ;;
    esac
  fi
}
print_trial() {
  store=$1 connection=$2 separator=
  printf '{"CollectedTrials": [{"CustomKeyStoreId": "%s", "CloudHsmClusterId": "%s",' \
    "$store" "$cluster"
  if ! arns=$(kms list-keys --query 'Keys[].KeyArn'); then
    printf ' "ListError": "%s",' "$(error_code)"
    arns=
  fi
  printf ' "Keys": ['
  for arn in $arns; do
    outcome=$(try_key "$arn")
    [ -n "$outcome" ] || continue
    set -- $outcome
    printf '%s\n  {"KeyArn": "%s", "Result": "%s"' "$separator" "$arn" "$2"
    [ $# = 2 ] || printf ', "Reason": "%s"' "$3"
    [ "$1" = None ] || printf ', "CreationDate": "%s"' "$1"
    printf '}'
    separator=,
  done
  printf '\n]}]}\n'
}
if grep -q "\"$cluster\"" key-stores.json &&
  own=$(aws kms describe-custom-key-stores --output text --query \
    "CustomKeyStores[?CloudHsmClusterId=='$cluster'].[CustomKeyStoreId, ConnectionState]") &&
  [ -n "$own" ]
then
  print_trial $own > .key-trials
  mv .key-trials collected-trials.json
  rm -f .kms-error
else
  rm collected-trials.json
fi`;

/**
 * A shell that reaches Keyspan may send CloudWatch's requests to the real AWS, so none is made for
 * a cluster in Keyspan. A failure leaves no file, because no baseline can accept an unusable one.
 */
const ALARMS = `# Keyspan has no CloudWatch. A cluster's certificate shows whether it is in Keyspan.
if ! describe --query 'Clusters[0].Certificates.ClusterCertificate' --output text |
  sed '1d; /-----END/,$d' | base64 -d | LC_ALL=C grep -aqE '${EMULATED_SUBJECT.source}' &&
  ! aws cloudwatch describe-alarms --output json > alarms.json
then
  rm alarms.json
  echo 'The alarms will not be checked. Listing them needs cloudwatch:DescribeAlarms.' >&2
fi`;

/** It comes last, because it ends the script where a cluster or a login can show no more. */
const HSM_OUTPUTS = `state=$(describe --query 'Clusters[0].[State, length(Hsms)]' --output text)
case $state in *INITIALIZE* | CREATE_IN* | DELETE* | *[!0-9]0)
  echo "$cluster is not activated or has no HSMs, so there are no users to list." >&2
  exit 0 ;;
esac

${ALARMS}

anonymous() { (unset CLOUDHSM_ROLE CLOUDHSM_PIN; cloudhsm-cli "$@" --cluster-id "$cluster"); }
fail() { echo "cloudhsm-cli has failed; see $1." >&2; exit 1; }
type=$(describe --query 'Clusters[0].HsmType' --output text)
failed=
anonymous user list > users.json || failed=users.json
anonymous quorum token-sign list-quorum-values > quorum-values.json || failed=quorum-values.json
[ "$type" = hsm1.medium ] || anonymous cluster mtls list-trust-anchors > trust-anchors.json || true
[ -z "$failed" ] || fail "$failed"

# Each command logs in anew, and wrong passwords lock a user, so the first failure ends the script.
case \${CLOUDHSM_PIN:-} in '' | [Kk][Mm][Ss][Uu][Ss][Ee][Rr]:*) exit 0 ;; esac
if [ "$type" != hsm1.medium ]; then
  cloudhsm-cli cluster mtls get-enforcement --cluster-id "$cluster" > enforcement.json ||
    fail enforcement.json
fi
[ "\${CLOUDHSM_ROLE:-}" = crypto-user ] || exit 0
user=\${CLOUDHSM_PIN%%:*} page=1 token=
while [ "$page" = 1 ] || [ -n "$token" ]; do
  cloudhsm-cli key list --verbose --max-items 100 \${token:+--starting-token "$token"} \\
    --cluster-id "$cluster" > "keys-$user-$page.json" || fail "keys-$user-$page.json"
  token=$(sed -n 's/.*"next_token": *"\\([^"]*\\)".*/\\1/p' "keys-$user-$page.json")
  page=$((page + 1))
done`;

/** @param id must have the form of a cluster's id */
export const formatCommands = (id: string): string => `#!/bin/sh
# Saves what "keyspan cluster review ." reads about ${id}, in the current folder.
# It tries each KMS key of the cluster's key store with GenerateDataKeyWithoutPlaintext. That
# counts as a use of the key, and CloudTrail logs it. To use no key, set TRY_KEYS=no.
# It changes nothing else, and uses this shell's AWS account and region. On AWS, first run
# configure-cli --cluster-id. For a cluster in Keyspan, first run: eval "$(keyspan env)"
# Then set CLOUDHSM_ROLE and CLOUDHSM_PIN for a user of this cluster, or unset them for no login.
# Any login shows the enforcement of mutual TLS, and a crypto-user's also shows its keys.
# The script never logs in as kmsuser.
set -eu
cluster=${id}
try_keys=\${TRY_KEYS:-yes}
case $try_keys in yes | no) ;; *) echo 'TRY_KEYS must be yes or no.' >&2; exit 2 ;; esac
# A review must not take the trial of an earlier run for that of this one. If this run is
# interrupted, the empty file tells the review that the trial is incomplete.
: > collected-trials.json
[ ! -e key-trials.json ] ||
  echo 'key-trials.json is from before this run. The review counts its failures, even old ones.' >&2
describe() { aws cloudhsmv2 describe-clusters --filters clusterIds="$cluster" "$@"; }
describe --output json > clusters.json
if ! grep -q '"ClusterId"' clusters.json; then
  echo "$cluster was not found. Check the account, AWS_REGION and AWS_DEFAULT_REGION." >&2
  exit 1
fi
aws cloudhsmv2 describe-backups --output json > backups.json

# Copies may be in any enabled region. If you may not list the regions, set REMOTE_REGION.
zone=$(describe --query 'keys(Clusters[0].SubnetMapping || \`{}\`)[0]' --output text)
regions=$(aws ec2 describe-regions --query 'Regions[].RegionName' --output text) || true
for region in $(printf '%s\\n' $regions \${REMOTE_REGION:-} | sort -u); do
  case $region in None | "\${zone%?}") continue ;; esac
  aws cloudhsmv2 describe-backups --region "$region" --output json > "backups-$region.json" || true
done

vpc=$(describe --query 'Clusters[0].VpcId' --output text)
for name in security-groups subnets route-tables; do
  aws ec2 "describe-$name" --filters Name=vpc-id,Values="$vpc" --output json > "$name.json" || true
done
aws kms describe-custom-key-stores --output json > key-stores.json || true
# A restored cluster must take over the key store of its ancestor, if that is gone.
# A degraded HSM may have keys of a store that has moved to a related cluster.
if grep -q -e '"SourceBackupId"' -e '"DEGRADED"' clusters.json; then
  aws cloudhsmv2 describe-clusters --output json > region.json \\
    --query '${REGION_QUERY}' || true
fi

${KEY_TRIAL}

${HSM_OUTPUTS}`;
