import { Option } from 'commander';
import { isRegion } from '../../core/arn.js';
import { KeyspanError } from '../../core/errors.js';
import { isHsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import type { DiscardedCopies } from '../../protocol/keyspan/repair-actions.js';
import { callLongRunning } from '../../installation/operator-client.js';
import type { Command } from '../command.js';
import type { ClusterOptions } from '../../terminal/global-options.js';
import { clusterOption } from '../shared-options.js';
import { checked, each, integer } from '../../terminal/option-values.js';
import { EXIT, print, printJson, printResult } from '../../terminal/output.js';
import { formatCheck } from './check-text.js';
import { printClusters } from './cluster-list.js';
import { describeDiscardedFiles } from './object-file-text.js';

export function define(program: Command): void {
  const cluster = program.add('cluster', 'the cluster as a whole');
  cluster.add('list', 'list the clusters, with their states and active HSMs').handle(printClusters);
  cluster
    .add('show', "show a cluster's HSMs and certificates, and when those expire")
    .argument('[id]', "the cluster's id; if omitted, the default cluster or the only cluster")
    .addOption(clusterOption("another way to give the cluster's id"))
    .handleLazily(async () => (await import('./cluster-show.js')).showCluster);
  defineReview(cluster);
  defineCreate(cluster);
  cluster
    .add('delete', "delete a cluster's HSMs, and then the cluster; its backups stay")
    .argument('[id]', "the cluster's id; there is no default")
    .addOption(clusterOption("another way to give the cluster's id"))
    .asksFirst()
    .handleLazily(async () => (await import('./cluster-deletion.js')).deleteCluster);
  cluster
    .add(
      'check',
      'list keys that HSMs lack or should not have; exit code 1 if anything needs repair',
    )
    .option('--repair', 'repair the cluster before checking it')
    .addOption(clusterOption())
    .handle(checkCluster);
  cluster
    .add(
      'discard-unknown',
      "destroy unknown keys: those that are on an HSM but not in Keyspan's database",
    )
    .argument('[key...]', 'the ids of unknown keys, as cluster check lists them')
    .option(
      '--all',
      'destroy all unknown keys, and the files of S3 objects that the database does not list',
    )
    .option(
      '--claim-s3-directory',
      'with --all: first take over the s3Directory from a home that no longer exists',
    )
    .addOption(clusterOption())
    .handle(discardUnknown);
  cluster
    .add(
      'recover-lost',
      'restore lost keys from backups and old HSM files; exit code 1 if any remain lost',
    )
    .option('--backup <id>', 'use only this backup')
    .option(
      '--earlier-versions',
      'if no backup has the latest version of a lost token or object, restore an earlier version',
    )
    .addOption(clusterOption())
    .handleLazily(async () => (await import('./lost-keys.js')).recoverLost);
  cluster
    .add('discard-lost', 'give up on lost keys, objects and tokens, and mark them as deleted')
    .option(
      '--key-version <id>',
      "discard only this old version of a KMS key's material",
      checked(isHsmKeyId, 'an id from cluster check'),
    )
    .addOption(clusterOption())
    .handleLazily(async () => (await import('./lost-keys.js')).discardLost);
}

function defineReview(cluster: Command): void {
  const isTime = (text: string): boolean => /^\d{4}-/.test(text) && !Number.isNaN(Date.parse(text));
  const others = 'production strict all steps save at report junit baseline';
  const certificates = 'awsRoot manufacturerRoot signedCert trustAnchor';
  cluster
    .add(
      'review',
      "review a cluster's zones, users, quorums and backups; exit code 1 if it finds a fault",
    )
    .argument('[target]', "a cluster's id, or a folder with the output of AWS's tools")
    .option('--production', 'also fail for findings that are marked Advice')
    .option('--strict', 'also fail if a rule could not be checked')
    .option('--all', 'print the whole report, with the rules that have passed or do not apply')
    .option(
      '--steps',
      'print every step of each fix, also for findings that do not fail the review',
    )
    .option('--save <folder>', 'save the data that was reviewed, as JSON files')
    .addOption(
      new Option(
        '--commands',
        'print a script that collects the input files from a cluster on AWS',
      ).conflicts(`${others} ${certificates}`.split(' ')),
    )
    .option(
      '--cluster <id>',
      'the cluster to review, if the target folder has the output for several clusters',
    )
    .option(
      '--at <time>',
      "the time at which you collected the input files; by default each file's modification time",
      checked(isTime, 'an ISO 8601 time'),
    )
    .option('--aws-root <file>', "AWS's root certificate, to verify an uninitialized cluster")
    .option(
      '--manufacturer-root <file>',
      "the HSM manufacturer's root certificate, to verify an uninitialized cluster",
    )
    .option('--signed-cert <file>', 'the signed cluster certificate that you will upload')
    .option('--trust-anchor <file>', "the CA of --signed-cert, or of the cluster's certificate")
    .option('--report <file>', 'write the report as JSON')
    .option('--junit <file>', "write the report in JUnit's XML format")
    .option('--baseline <file>', 'do not fail for findings that an earlier --report lists')
    .handleLazily(async () => (await import('./cluster-review.js')).review);
}

function defineCreate(cluster: Command): void {
  cluster
    .add('create', 'create a CloudHSM cluster, and show the AWS commands that do the same')
    .option(
      '--initialize',
      "also add HSMs, sign the cluster's certificate and activate the cluster",
    )
    .addOption(
      new Option('--from-backup <id>', 'restore the users and keys of a backup').conflicts(
        'initialize',
      ),
    )
    .option(
      '--hsms <n>',
      'the number of HSMs; the default is 0, or 2 if you pass --initialize or --from-backup',
      integer(0, LIMITS.hsms_per_cluster_max),
    )
    .addOption(
      new Option(
        '--mode <mode>',
        "the cluster's mode; the default is `fips`, but a restored cluster gets its backup's mode",
      ).choices(['fips', 'non-fips']),
    )
    .option(
      '--subnet <id>',
      'a subnet for the HSMs; repeatable; by default two of the built-in subnets',
      each,
    )
    .option(
      '--region <region>',
      "the cluster's region; by default the installation's, or the backup's if you restore one",
      checked(isRegion, 'a region'),
    )
    .option(
      '--admin-password-file <file>',
      "with --initialize: read the admin's password from this file's first line; " +
        'the default is random',
    )
    .handleLazily(async () => (await import('./cluster-creation.js')).createCluster);
}

/** Shows which keys each HSM has or is missing. The exit code is 1 if anything needs repair. */
async function checkCluster(
  options: ClusterOptions & { readonly repair?: boolean },
): Promise<number> {
  const params = { cluster: options.cluster, repair: options.repair ?? false };
  const check = await callLongRunning(findHome(options.home), 'ClusterCheck', params);
  if (options.json) printJson(check);
  else print(formatCheck(check, options));
  return check.clean ? EXIT.ok : EXIT.failed;
}

interface DiscardOptions extends ClusterOptions {
  readonly key: readonly string[];
  readonly all?: boolean;
  readonly claimS3Directory?: boolean;
}

/** Destroys copies of keys that are not in the ledger. */
async function discardUnknown(options: DiscardOptions): Promise<number> {
  const { key: keys, all = false, claimS3Directory } = options;
  if (all === keys.length > 0) {
    throw new KeyspanError('KeyspanUsage', 'give either keys or --all');
  }
  if (claimS3Directory && !all) {
    throw new KeyspanError('KeyspanUsage', '--claim-s3-directory needs --all');
  }
  const params = {
    cluster: options.cluster,
    ...(!all && { keys }),
    ...(claimS3Directory && { claimS3Directory }),
  };
  const home = findHome(options.home);
  const outcome = await callLongRunning(home, 'ClusterDiscardUnknown', params);
  return printResult(options, outcome, discardedText(outcome, options.cluster));
}

function discardedText(
  { discarded, unasked, unknownObjectFiles }: DiscardedCopies,
  cluster: string | undefined,
): string {
  const lines = discarded.map(({ hsm, key }) => line`destroyed ${key} on ${hsm}`);
  if (lines.length === 0) lines.push('No active HSM has an unknown copy.');
  lines.push(...unasked.map((hsm) => line`skipped ${hsm}, which is not active`));
  return [...lines, ...describeDiscardedFiles(unknownObjectFiles, cluster)].join('\n');
}
