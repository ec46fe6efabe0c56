import { KeyspanError, rewordError } from '../../core/errors.js';
import type { Home } from '../../core/home-paths.js';
import { describeHiddenTokens } from '../../core/recovery/token-advice.js';
import { inlineSh, sh } from '../../core/text/shell-words.js';
import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import type { BackupStatus } from '../../protocol/keyspan/backup-actions.js';
import { createHsm, requestCluster, waitForState } from '../../protocol/setup/cluster-steps.js';
import type {
  ClusterStatus,
  InstallationStatus,
  NextStep,
} from '../../protocol/keyspan/operator.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { callLongRunning, callOperator } from '../../installation/operator-client.js';
import { withHint } from '../../terminal/error-text.js';
import { note } from '../../terminal/output.js';
import { readNewPasswordFile } from '../../terminal/passwords.js';
import { explainInterrupt } from '../../terminal/interrupt.js';
import { AwsSteps } from './aws-steps.js';
import { noteNextSteps } from './cluster-list.js';
import { findCluster } from '../../installation/cluster-selection.js';
import { Turns } from '../turns.js';
import { addHome } from '../../terminal/advised-home.js';

interface CreateOptions extends SharedOptions {
  readonly initialize?: boolean;
  readonly fromBackup?: string;
  readonly hsms?: number;
  readonly mode?: 'fips' | 'non-fips';
  readonly subnet?: readonly string[];
  readonly region?: string;
  readonly adminPasswordFile?: string;
}

const MODES = { fips: 'FIPS', 'non-fips': 'NON_FIPS' } as const;

/** In a pipe it prints only the id: CLUSTER=$(keyspan cluster create --initialize). */
export async function createCluster(options: CreateOptions): Promise<number> {
  await using turns = new Turns(options);
  const { steps, cluster } = await buildCluster(options, turns);
  return await report(steps, options, cluster);
}

/** Takes the new cluster's turn, so that no other command takes it for an unused one. */
export async function buildCluster(
  options: CreateOptions,
  turns: Turns,
): Promise<{ steps: AwsSteps; cluster: ClusterStatus }> {
  const { hsms, password } = readOptions(options);
  const home = findHome(options.home);
  const status = await callOperator(home, 'Status');
  const backup = await findBackup(home, options.fromBackup);
  const { account, region } = backup ?? status;
  const steps = new AwsSteps(options, status, { account, region: options.region ?? region });
  if (backup?.state === 'CREATE_IN_PROGRESS') await waitForBackup(options, status, backup);
  const { id, zones } = await requestCluster(steps, {
    backup,
    mode: options.mode && MODES[options.mode],
    subnets: options.subnet,
  }).catch((error: unknown) => {
    throw withHint(error, backup && adviseUndeleting(backup));
  });
  const remove = inlineSh`keyspan cluster delete ${id}`;
  const hint = `\`keyspan status\` shows its state; ${remove} removes it.`;
  try {
    using _ = explainInterrupt(`${id} is unfinished. ${hint}`);
    await turns.takeIfFree('cluster', id);
    await waitForState(steps, id, backup ? 'ACTIVE' : 'UNINITIALIZED');
    for (let at = 0; at < hsms; at++) {
      await createHsm(steps, id, zones[at % zones.length]);
      if (at === 0 && options.initialize) await initialize(steps, id, password);
    }
  } catch (error) {
    rewordError(error, (message) => `${id} was created, but then: ${message}`);
    throw withHint(error, hint);
  }
  return { steps, cluster: await fetchCluster(home, id) };
}

/** Finds the mistakes that would otherwise leave a cluster half made. */
function readOptions(options: CreateOptions): { hsms: number; password: string | undefined } {
  const { initialize: initializes, adminPasswordFile: file } = options;
  const willBeActive = initializes === true || options.fromBackup !== undefined;
  const { hsms = willBeActive ? 2 : 0 } = options;
  const mistake = (message: string): Error => new KeyspanError('KeyspanUsage', message);
  if (initializes && hsms === 0) throw mistake('--initialize needs at least one HSM.');
  if (!willBeActive && hsms > 1) {
    throw mistake('A cluster can have only one HSM until it is active. Add --initialize.');
  }
  if (file === undefined) return { hsms, password: undefined };
  if (!initializes) throw mistake('--admin-password-file needs --initialize.');
  return { hsms, password: readNewPasswordFile(file) };
}

async function findBackup(home: Home, id: string | undefined): Promise<BackupStatus | undefined> {
  if (id === undefined) return undefined;
  const found = (await callOperator(home, 'BackupList')).backups.find((one) => one.id === id);
  if (found) return found;
  const error = new KeyspanError('KeyspanUsage', `there is no backup ${id}`);
  throw withHint(error, '`keyspan backup list` shows the backups.');
}

async function waitForBackup(
  options: CreateOptions,
  status: InstallationStatus,
  { id, account, region }: BackupStatus,
): Promise<void> {
  type Result = { readonly Backups: readonly unknown[] };
  const steps = new AwsSteps(options, status, { account, region });
  const params = { Filters: { backupIds: [id], states: ['CREATE_IN_PROGRESS'] } };
  await steps.waitFor(`${id} to be READY`, async () => {
    const { Backups } = await steps.callCloudHsm<Result>('DescribeBackups', params);
    return Backups.length === 0;
  });
}

function adviseUndeleting({ id, region, state }: BackupStatus): string | undefined {
  if (state !== 'PENDING_DELETION') return undefined;
  const restore = inlineSh`keyspan aws cloudhsmv2 restore-backup --backup-id ${id}
    --region ${region}`;
  return `Run ${restore} first.`;
}

const fetchCluster = async (home: Home, id: string): Promise<ClusterStatus> =>
  findCluster(await callOperator(home, 'Status'), id);

/** Signs the CSR with the installation's CA, claims the cluster, and sets the admin's password. */
async function initialize(steps: AwsSteps, id: string, chosen: string | undefined): Promise<void> {
  const { home } = steps;
  await showNextStep(steps, id, 'initialize');
  const { signedCert, trustAnchor } = await callOperator(home, 'SignClusterCsr', { cluster: id });
  const claim = { ClusterId: id, SignedCert: signedCert, TrustAnchor: trustAnchor };
  await steps.callCloudHsm('InitializeCluster', claim);
  await waitForState(steps, id, 'INITIALIZED');
  await showNextStep(steps, id, 'activate');
  const password =
    chosen ?? (await callOperator(home, 'AdminPasswordCreate', { cluster: id })).password;
  await callLongRunning(home, 'ClusterActivate', { cluster: id, password });
  await waitForState(steps, id, 'ACTIVE');
}

/** Waits until the cluster is ready for a step, and shows the commands that `status` has for it. */
async function showNextStep(steps: AwsSteps, id: string, step: NextStep['step']): Promise<void> {
  const { commands } = await steps.waitFor(`${id} to be ready to ${step}`, async () => {
    const { nextStep, hsms } = await fetchCluster(steps.home, id);
    if (hsms.length === 0) throw steps.refusal(`The HSM of ${id} was deleted meanwhile.`);
    return nextStep?.step === step && nextStep;
  });
  steps.show(...commands);
}

async function report(
  steps: AwsSteps,
  options: CreateOptions,
  cluster: ClusterStatus,
): Promise<number> {
  const { id, state, region, hsms } = cluster;
  const count = hsms.length === 1 ? '1 HSM' : `${hsms.length} HSMs`;
  const text = line`Created ${id} in ${region}. It is ${state}, with ${count}.`;
  const code = steps.finish(cluster, process.stdout.isTTY ? text : id);
  if (options.json) return code;
  noteNextSteps([cluster]);
  if (cluster.hiddenTokens) {
    const advice = describeHiddenTokens(cluster.hiddenTokens);
    note(line`${advice} See docs/guides/switch-from-softhsm.md, "Restore tokens from a backup".`);
  }
  if (options.initialize) {
    note("The installation's CA signed its certificate, so no files were written.");
  }
  const { admin } = await callOperator(steps.home, 'Credentials', { cluster: id });
  const credentials = sh`keyspan credentials --cluster ${id}`;
  if (admin) note(`To see the admin's password, run: ${addHome(credentials)}`);
  return code;
}
