// Steps that add HSMs, and the choice of their zones.
import { countByZone, isDead, listDegraded, listZones } from '../case.js';
import { listDeletedSubnets, listFullSubnets } from '../network.js';
import { DeadEnd, Obstacle, type Plan } from './plan.js';
import { toIdentifier, variable } from './shell.js';
import { sh, type Word } from '../../../core/text/shell-words.js';

/** for each account and region, unless AWS has raised it */
const DEFAULT_HSM_QUOTA = 6;

export const countActive = ({ state }: Plan): number =>
  [...state.hsmsByZone.values()].reduce((sum, count) => sum + count, 0);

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
function countInRegion({ given: { evidence, cluster }, state }: Plan): number {
  const others = evidence
    .listKnown('region')
    .filter(({ ClusterId }) => ClusterId !== cluster.ClusterId)
    .reduce((sum, { HsmCount }) => sum + HsmCount, 0);
  return state.hsmCount + others;
}

/** With more HSMs than that, the quota has been raised, and no evidence shows how far. */
export const isAtQuota = (plan: Plan, added = 0): boolean =>
  countInRegion(plan) + added === DEFAULT_HSM_QUOTA;

export function checkQuota(plan: Plan, added: number): void {
  const total = countInRegion(plan) + added;
  if (total <= DEFAULT_HSM_QUOTA || !plan.begin(`quota of ${total}`)) return;
  plan.add(
    `Look up your quota of HSMs in Service Quotas. By default it is ${DEFAULT_HSM_QUOTA} in each ` +
      `region. Go on only if it allows ${total}, which includes those that you already have.`,
  );
}

/**
 * A refused request leaves nothing that the next review could see, so its step has the way on. Nor
 * does a failed HSM that was deleted to free the quota's last slot.
 */
function describeOtherZones(plan: Plan, zone: string): string {
  const { hsmsByZone } = plan.state;
  if (hsmsByZone.size === 0 || hsmsByZone.has(zone)) return '';
  // a third HSM in one zone would not make up for another zone
  const others = sortZones(plan, listWorkingZones(plan)).filter(
    (other) => other !== zone && (hsmsByZone.get(other) ?? 0) < 2,
  );
  const isTight = countInRegion(plan) + 1 >= DEFAULT_HSM_QUOTA;
  const failure = `If AWS refuses${isTight ? ', or a replacement already failed there' : ''}`;
  if (others.length > 0) return ` ${failure}, use ${others.join(' or ')}, and review again.`;
  const awaited = [zone, ...listFailedZones(plan)].join(' or ');
  return ` ${failure}, wait until ${awaited} works, add it there, and review again.`;
}

/** @throws DeadEnd if all HSMs have failed, because a new one has no source for its keys */
export function addHsm(plan: Plan, zone = findEmptiestZone(plan)): void {
  if (isDead(plan.given.cluster)) throw new DeadEnd('dead-hsms');
  const { hsmsByZone, hsmCount } = plan.state;
  makeRoom(plan, zone);
  const isCopyDue = plan.isOpen('no-remote-backup') || plan.isOpen('stale-remote-backup');
  // a backup from while an HSM is degraded may lack keys, and its deletion causes a better one
  const isForBackup = isCopyDue && hsmCount > 0 && hsmCount === countActive(plan);
  createHsm(plan, `Add an HSM in ${zone}.${describeOtherZones(plan, zone)}`, { zone, isForBackup });
  plan.state.hsmCount += 1;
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

const countDegraded = ({ given }: Plan, zone: string): number =>
  listDegraded(given.cluster).filter(({ AvailabilityZone }) => AvailabilityZone === zone).length;

/**
 * No output says that a zone is down. It counts as down if it has two degraded HSMs and no active
 * one, while another zone works. That is what a failed replacement leaves behind.
 */
function listFailedZones(plan: Plan): string[] {
  const active = countByZone(plan.given.cluster);
  if (active.size === 0) return [];
  return listUsableZones(plan).filter((zone) => !active.has(zone) && countDegraded(plan, zone) > 1);
}

export const listWorkingZones = (plan: Plan): string[] =>
  listUsableZones(plan).filter((zone) => !listFailedZones(plan).includes(zone));

/** Whether the cluster has a second zone, but every such zone is down. */
export const lacksSecondZone = (plan: Plan): boolean =>
  listFailedZones(plan).length > 0 && listWorkingZones(plan).length < 2;

export function awaitZone(plan: Plan): void {
  const zones = listFailedZones(plan).join(' or ');
  if (!plan.begin('wait for a zone')) return plan.add(`This too must wait for ${zones}.`);
  checkQuota(plan, 1);
  plan.add(
    `Wait for ${zones}, where several HSMs have failed, and keep those. The cluster has no other ` +
      'second zone. Once AWS Health shows no outage there, add an HSM with create-hsm, and ' +
      'review again. If you cannot wait, restore the cluster in other subnets, as ' +
      'docs/tutorials/a-key-store-runbook.md shows.',
  );
}

/** @throws Obstacle unless two zones can have an active HSM, or no outage prevents that */
export function requireSecondZone(plan: Plan): void {
  if (lacksSecondZone(plan)) throw new Obstacle(awaitZone);
}

/** The emptiest comes first, and of equals, one that has lost an HSM. */
function sortZones(plan: Plan, zones: readonly string[]): string[] {
  const countHsms = (zone: string): number => plan.state.hsmsByZone.get(zone) ?? 0;
  return zones.toSorted(
    (a, b) => countHsms(a) - countHsms(b) || countDegraded(plan, b) - countDegraded(plan, a),
  );
}

const findEmptiestZone = (plan: Plan): string =>
  sortZones(plan, listWorkingZones(plan))[0] ?? 'ZONE';

/** For a temporary HSM. A zone without HSMs may be down, so it prefers one that is seen to work. */
export function findProvenZone(plan: Plan): string {
  const proven = listWorkingZones(plan).filter((zone) => plan.state.hsmsByZone.has(zone));
  return sortZones(plan, proven)[0] ?? findEmptiestZone(plan);
}
