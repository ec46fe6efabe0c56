// Steps that add and replace HSMs.
import { differs, isDead, listZones } from '../case.js';
import { listDeletedSubnets, listFullSubnets } from '../network.js';
import type { Item } from '../outputs.js';
import { deleteHsm } from './deletion.js';
import { LIST_ALL_KEYS } from './lookups.js';
import { DeadEnd, type Plan } from './plan.js';
import { toIdentifier, variable } from './shell.js';
import { sh, type Word } from '../../../core/text/shell-words.js';

/** for each account and region, unless AWS has raised it */
const DEFAULT_HSM_QUOTA = 6;

/** Frees addresses in a zone's subnet, if it is full. */
export function freeAddresses(plan: Plan, zone: string): void {
  const [, subnet] = listFullSubnets(plan.given).find(([name]) => name === zone) ?? [];
  if (subnet === undefined || !plan.begin(`free ${subnet}`)) return;
  plan.add(`Look up which network interfaces in ${subnet} nobody needs any more.`, [
    plan.aws(sh`ec2 describe-network-interfaces --filters Name=subnet-id,Values=${subnet}`),
  ]);
  const forKms = plan.state.store ? ', and two for KMS' : '';
  const unused = variable(`UNUSED_INTERFACE_${toIdentifier(zone.slice(-1)).toUpperCase()}`);
  plan.add(
    `Delete enough of them to free one address for each new HSM${forKms}.`,
    [plan.aws(sh`ec2 delete-network-interface --network-interface-id ${unused}`)],
    { irreversible: true },
  );
}

interface NewHsm {
  readonly zone: Word;
  readonly cluster?: Word;
  /** whether a later step waits for the backup that this HSM causes */
  readonly isForBackup?: boolean;
}

/** Creates an HSM, whose id the shell variable HSM then has, and waits for it. */
export function createHsm(plan: Plan, text: string, hsm: NewHsm): void {
  const { zone, cluster = plan.clusterId, isForBackup = false } = hsm;
  const findNewest = plan.describeBackups(sh`clusterIds=${cluster}`, '[Backups][].BackupId');
  const create = sh`cloudhsmv2 create-hsm --cluster-id ${cluster} --availability-zone ${zone}`;
  const state = { quoted: `"Clusters[0].Hsms[?HsmId=='$HSM'].State"` };
  const caution = plan.begin('caution about HSMs')
    ? ' Each HSM is billed by the hour. Change no user or policy while one joins.'
    : '';
  plan.add(
    text + caution,
    [
      ...(isForBackup ? [`BEFORE=$(${findNewest})`] : []),
      `HSM=$(${plan.query(create, 'Hsm.HsmId')})`,
      plan.describeCluster(state, cluster),
    ],
    { until: 'ACTIVE' },
  );
  if (isForBackup) plan.state.isBackupComing = true;
}

/** Makes sure that AWS has room for another HSM, as far as the evidence shows. */
export function makeRoom(plan: Plan, zone: string): void {
  plan.requireSettled();
  freeAddresses(plan, zone);
  checkQuota(plan, 1);
}

/** Counts the HSMs of the region's other clusters too, if the evidence has them. */
export function checkQuota(plan: Plan, added: number): void {
  const { evidence, cluster } = plan.given;
  const planned = [...plan.state.hsmsByZone.values()].reduce((sum, count) => sum + count, 0);
  const others = evidence
    .listKnown('region')
    .filter(({ ClusterId }) => ClusterId !== cluster.ClusterId)
    .reduce((sum, { HsmCount }) => sum + HsmCount, 0);
  const total = Math.max(planned, cluster.Hsms.length) + others + added;
  if (total <= DEFAULT_HSM_QUOTA || !plan.begin(`quota of ${total}`)) return;
  plan.add(
    `Look up your quota of HSMs in Service Quotas. By default it is ${DEFAULT_HSM_QUOTA} in each ` +
      `region. Go on only if it allows ${total}, which includes those that you already have.`,
  );
}

/** @throws DeadEnd if all HSMs have failed, because a new one has no source for its keys */
export function addHsm(plan: Plan, zone = findEmptiestZone(plan)): void {
  if (isDead(plan.given.cluster)) throw new DeadEnd('dead-hsms');
  const { hsmsByZone } = plan.state;
  makeRoom(plan, zone);
  const isCopyDue = plan.isOpen('no-remote-backup') || plan.isOpen('stale-remote-backup');
  const isForBackup = isCopyDue && hsmsByZone.size > 0;
  createHsm(plan, `Add an HSM in ${zone}.`, { zone, isForBackup });
  if (hsmsByZone.size === 0 && plan.given.cluster.State !== 'UNINITIALIZED') {
    plan.add(
      'As root, configure the CLI again, and likewise each other client. They know only the ' +
        'addresses of HSMs that are gone.',
      [sh`configure-cli --cluster-id ${plan.clusterId} --region ${plan.region}`],
    );
  }
  hsmsByZone.set(zone, (hsmsByZone.get(zone) ?? 0) + 1);
}

/** The zones whose subnets still exist. */
export function listUsableZones({ given }: Plan): string[] {
  const deleted = listDeletedSubnets(given).map(([zone]) => zone);
  return listZones(given.cluster).filter((zone) => !deleted.includes(zone));
}

export function findEmptiestZone(plan: Plan): string {
  const countHsms = (zone: string): number => plan.state.hsmsByZone.get(zone) ?? 0;
  return listUsableZones(plan).sort((a, b) => countHsms(a) - countHsms(b))[0] ?? 'ZONE';
}

function checkCoverage(plan: Plan): void {
  const partial = plan.given.evidence
    .listKnown('keys')
    .find((key) => differs(key['key-info']?.['cluster-coverage']));
  const example = partial ? `, as ${partial['key-reference']} was` : '';
  plan.add(
    'Have each crypto-user except kmsuser look up the cluster-coverage of their keys, with ' +
      `${LIST_ALL_KEYS}. Its returned_key_count must equal its total_key_count. ` +
      `If a key is missing or inconsistent${example}, stop here and ask AWS's support.`,
  );
}

export function replaceHsm(plan: Plan, hsm: Item<'clusters'>['Hsms'][number]): void {
  const { HsmId, AvailabilityZone } = hsm;
  const isEmpty = plan.given.cluster.State === 'UNINITIALIZED';
  if (isEmpty) {
    deleteHsm(plan, `Delete ${HsmId}. The cluster then needs a certificate for a new CSR.`, HsmId);
    return addHsm(plan, AvailabilityZone);
  }
  if (isDead(plan.given.cluster)) throw new DeadEnd('dead-hsms');
  if (plan.state.hsmsByZone.size === 0) {
    return plan.add(
      `Ask AWS's support, and keep ${HsmId}. No HSM is active, so it may hold keys that no ` +
        'backup has.',
    );
  }
  plan.add(
    'AWS replaces an unhealthy HSM by itself. Check whether that has begun, and go on only ' +
      'if it has not.',
    [plan.describeCluster('Clusters[0].Hsms[].[HsmId,State,StateMessage]')],
  );
  addHsm(plan, AvailabilityZone);
  checkCoverage(plan);
  deleteHsm(
    plan,
    `Delete ${HsmId}, once no client's configuration has only its address. Keys that no ` +
      'other HSM has are lost.',
    HsmId,
  );
}

export function watchDegradedCluster(plan: Plan): void {
  plan.add("If the cluster stays DEGRADED although all its HSMs are active, ask AWS's support.", [
    plan.describeCluster('Clusters[0].[State,StateMessage]'),
  ]);
}
