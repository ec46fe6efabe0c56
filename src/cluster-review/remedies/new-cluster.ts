// Steps that create a cluster with the settings and the redundancy of the reviewed one.
import { sh, type Word } from '../../core/text/shell-words.js';
import { countSurvivors, listZones } from '../case.js';
import { checkQuota, createHsm } from './hsms.js';
import type { Plan } from './plan.js';
import { variable } from './shell.js';

export const NEW_CLUSTER = variable('NEW_CLUSTER');

const listLetters = ({ given }: Plan): string[] =>
  listZones(given.cluster).length > 2 ? ['A', 'B', 'C'] : ['A', 'B'];

function formatSettings({ given, state }: Plan): string {
  const { Mode = variable('MODE'), NetworkType, TagList } = given.cluster;
  // AWS sets its own tags, and refuses them in a request
  const tags = TagList.filter(({ Key }) => !Key.startsWith('aws:')).map(({ Key, Value = '' }) => ({
    Key,
    Value,
  }));
  const days = state.retentionDays ?? variable('RETENTION_DAYS');
  return [
    sh`--mode ${Mode} --backup-retention-policy Type=DAYS,Value=${days}`,
    ...(NetworkType === 'DUALSTACK' ? ['--network-type DUALSTACK'] : []),
    ...(tags.length > 0 ? [sh`--tag-list ${JSON.stringify(tags)}`] : []),
  ].join(' ');
}

/** The subnets are the user's choice. AWS creates no `hsm1.medium` any more. */
export function createCluster(plan: Plan, backup?: Word): void {
  const letters = listLetters(plan);
  const subnets = letters.map((letter) => sh`${variable(`SUBNET_${letter}`)}`).join(' ');
  const source = backup === undefined ? '' : sh` --source-backup-id ${backup}`;
  const create = `cloudhsmv2 create-cluster --hsm-type hsm2m.medium --subnet-ids ${subnets}`;
  const command = plan.query(`${create} ${formatSettings(plan)}${source}`, 'Cluster.ClusterId');
  plan.state.isReplaced = true;
  plan.add(
    `Create a new cluster, with private subnets in ${letters.length} zones. They cannot be ` +
      'changed later.',
    [`NEW_CLUSTER=$(${command})`, plan.describeCluster('Clusters[0].State', NEW_CLUSTER)],
    { until: backup === undefined ? 'UNINITIALIZED' : 'ACTIVE' },
  );
}

/** One letter for each new HSM. If the old cluster could lose a zone, so can the new one. */
function chooseZones(plan: Plan): string[] {
  if (countSurvivors(plan.state.hsmsByZone) < 2) return ['A', 'B'];
  const letters = listLetters(plan);
  return letters.length > 2 ? letters : [...letters, ...letters];
}

/** @param temporary how many more HSMs the steps need for a while */
export const checkQuotaForBoth = (plan: Plan, temporary: number): void =>
  checkQuota(plan, chooseZones(plan).length + temporary);

export function addNewHsms(plan: Plan): void {
  for (const letter of chooseZones(plan)) {
    const text = `Add an HSM to the new cluster in ZONE_${letter}, the zone of SUBNET_${letter}.`;
    createHsm(plan, text, variable(`ZONE_${letter}`), NEW_CLUSTER);
  }
}
