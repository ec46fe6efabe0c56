import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { callOperator, callLongRunning } from '../../installation/operator-client.js';
import type { Command } from '../command.js';
import type { ClusterOptions } from '../../terminal/global-options.js';
import { clusterOption } from '../shared-options.js';
import { formatOutage, hsmTable } from '../status-text.js';
import { note, printResult } from '../../terminal/output.js';
import { suggestOtherClusters } from '../../installation/other-clusters.js';
import { findCluster, listClusters, resolveHsm } from '../../installation/cluster-selection.js';
import { addHome } from '../../terminal/advised-home.js';
import { waitForService } from './hsm-service.js';

const CHANGES = [
  ['start', 'HsmStart', 'start an HSM that was stopped or killed, and wait for it'],
  ['stop', 'HsmStop', 'stop an HSM gracefully; it stays down until started'],
  ['kill', 'HsmKill', 'kill -9 an HSM; it stays down until started'],
  ['crash', 'HsmCrash', 'kill -9 an HSM; Keyspan restarts it automatically'],
  ['pause', 'HsmPause', 'suspend an HSM, like a hung machine, until resumed'],
  ['resume', 'HsmResume', 'resume a paused HSM, and wait for it'],
  [
    'replace',
    'HsmReplace',
    "replace an HSM gracefully; the new HSM takes over the old one's network address (ENI)",
  ],
  [
    'wipe',
    'HsmWipe',
    'destroy an HSM and its copy of the keys; Keyspan replaces it with a new HSM',
  ],
] as const;

type HsmOptions = ClusterOptions & { readonly id: string };

const HSM = "the HSM's id (or its first characters), or the name or letter of the HSM's zone";

export function define(program: Command): void {
  const hsm = program.add('hsm', "manage the cluster's HSMs");
  hsm
    .add('list', 'list the HSMs and their states')
    .addOption(clusterOption('only the HSMs of this cluster'))
    .handle(listHsms);
  hsm
    .add('add', 'add a new HSM to the cluster')
    .option('--zone <zone>', "the zone's letter or name; by default the zone with the fewest HSMs")
    .addOption(clusterOption())
    .handle(addHsm);
  hsm
    .add('remove', 'remove an HSM after checking that the others have every key')
    .argument('<id>', HSM)
    .addOption(clusterOption())
    .handle(removeHsm);
  hsm
    .add('audit', "print an HSM's log of management commands")
    .argument('<id>', `${HSM}; the id of a removed HSM works too`)
    .addOption(clusterOption())
    .handleLazily(async () => (await import('./hsm-audit.js')).printHsmAudit);
  for (const [verb, action, description] of CHANGES) {
    hsm
      .add(verb, description)
      .argument('<id>', HSM)
      .addOption(clusterOption())
      .handle((options: HsmOptions) => changeHsm(action, options));
  }
}

async function listHsms(options: ClusterOptions): Promise<number> {
  const status: InstallationStatus = await callOperator(findHome(options.home), 'Status');
  const { cluster: id } = options;
  const all = id === undefined ? listClusters(status) : [findCluster(status, id)];
  const hsms = all.flatMap((cluster) =>
    cluster.hsms.map((hsm) => ({ ...hsm, cluster: cluster.id, recovery: cluster.recovery })),
  );
  const code = printResult(options, hsms, hsmTable(hsms));
  if (!options.json) for (const text of all.flatMap(formatOutage)) note(text);
  return code;
}

async function changeHsm(
  action: (typeof CHANGES)[number][1],
  options: HsmOptions,
): Promise<number> {
  const params = { id: await resolveHsm(options, options.id) };
  const home = findHome(options.home);
  let hsm = await callLongRunning(home, action, params);
  if (action === 'HsmStart' || action === 'HsmResume') hsm = await waitForService(home, params.id);
  if (!options.id.startsWith('hsm-')) await noteDefaultCluster(options);
  return printResult(options, hsm, line`${hsm.id} is ${hsm.state}`);
}

/** Changing the wrong cluster succeeds, so nothing else would show the mistake. */
async function noteDefaultCluster({ home, cluster, json }: ClusterOptions): Promise<void> {
  if (cluster !== undefined || json) return;
  const hint = await suggestOtherClusters(findHome(home), '--cluster');
  if (hint) note(addHome(hint));
}

async function addHsm(options: ClusterOptions & { readonly zone?: string }): Promise<number> {
  const params = { cluster: options.cluster, az: options.zone };
  const hsm = await callLongRunning(findHome(options.home), 'HsmAdd', params);
  await noteDefaultCluster(options);
  return printResult(options, hsm, line`${hsm.id} is ${hsm.state} at ${hsm.eniIp} in ${hsm.az}`);
}

async function removeHsm(options: HsmOptions): Promise<number> {
  const home = findHome(options.home);
  const removed = await callLongRunning(home, 'HsmRemove', {
    id: await resolveHsm(options, options.id),
  });
  if (!options.id.startsWith('hsm-')) await noteDefaultCluster(options);
  return printResult(options, removed, line`${removed.id} has left the cluster`);
}
