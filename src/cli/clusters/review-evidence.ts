// The evidence of a review as a folder, and the commands that fill one for a real cluster.
import { mkdirSync, readdirSync, statSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { REGION_QUERY } from '../../verdicts/review/outputs.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { readInputBytes, toFileError, withFile } from '../../core/text/input-file.js';
import { decodeText, InputError, normalizeLineEnds } from '../../core/text/input-text.js';
import { line } from '../../core/text/printable-text.js';
import type { EvidenceFile } from '../../protocol/cloudhsm/review.js';
import { writeOutputFile } from '../../terminal/file-target.js';
import { tryOr } from '../../core/fallback.js';

const listNames = (folder: string): string[] =>
  withFile(folder, 'read', () => readdirSync(folder))
    .filter((name) => !name.startsWith('.'))
    .sort();

export function readFolder(folder: string): { files: EvidenceFile[]; problems: string[] } {
  const names = listNames(folder);
  if (names.length > LIMITS.review_files_max) {
    const message = line`${folder} has more than ${String(LIMITS.review_files_max)} files.`;
    throw new KeyspanError('KeyspanUsage', message);
  }
  const [files, problems]: [EvidenceFile[], string[]] = [[], []];
  for (const name of names) {
    const path = join(folder, name);
    try {
      const status = statSync(path);
      if (!status.isFile()) throw new InputError('it is not a regular file');
      const bytes = readInputBytes(path, LIMITS.review_file_max_bytes);
      files.push({ name, text: normalizeLineEnds(decodeText(bytes)), atMs: status.mtimeMs });
    } catch (error) {
      const why =
        error instanceof InputError ? error.message : toFileError(error, path, 'read')?.reason;
      if (why === undefined) throw error;
      problems.push(`${name} was not used: ${why}.`);
    }
  }
  return { files, problems };
}

/** How the review's own reports begin, in JSON and for JUnit. An empty file has nothing to lose. */
const OWN_REPORT = /^\s*(?:\{\s*"version": *1,\s*"cluster"|<\?xml|<testsuite|$)/;

/** The paths in a folder that no report may overwrite, which are all but earlier reports. */
export function listInputs(folder: string): string[] {
  const files = tryOr(() => readFolder(folder).files, []);
  const reports = files.filter(({ text }) => OWN_REPORT.test(text)).map(({ name }) => name);
  const names = tryOr(() => listNames(folder), []).filter((name) => !reports.includes(name));
  return names.map((name) => join(folder, name));
}

/** The files get the installation's time, so that a review of the folder has the same result. */
export function saveFolder(folder: string, files: readonly EvidenceFile[]): void {
  withFile(folder, 'written', () => mkdirSync(folder, { recursive: true }));
  const other = listNames(folder).find((name) => !files.some((file) => file.name === name));
  if (other !== undefined) {
    const message = line`${folder} already has ${other}, which would be mixed with the evidence.`;
    throw new KeyspanError('KeyspanUsage', message);
  }
  for (const { name, text, atMs } of files) {
    writeOutputFile(join(folder, name), text);
    utimesSync(join(folder, name), atMs / 1_000, atMs / 1_000);
  }
}

/** @param id must have the form of a cluster's id */
export const formatCommands = (id: string): string => `#!/bin/sh
# Saves what "keyspan cluster review ." reads about ${id}, in the current folder.
# It changes nothing, and uses this shell's AWS account and region. On AWS, first run
# configure-cli --cluster-id. For a cluster in Keyspan, first run: eval "$(keyspan env)"
# Then set CLOUDHSM_ROLE and CLOUDHSM_PIN for a user of this cluster, or unset them for no login.
# Any login shows the enforcement of mutual TLS, and a crypto-user's also shows its keys.
# The script never logs in as kmsuser.
set -eu
cluster=${id}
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
if grep -q '"SourceBackupId"' clusters.json; then
  aws cloudhsmv2 describe-clusters --output json > region.json \\
    --query '${REGION_QUERY}' || true
fi

state=$(describe --query 'Clusters[0].[State, length(Hsms)]' --output text)
case $state in *INITIALIZE* | CREATE_IN* | DELETE* | *[!0-9]0)
  echo "$cluster is not activated or has no HSMs, so there are no users to list." >&2
  exit 0 ;;
esac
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
