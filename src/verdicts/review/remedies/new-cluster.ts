// Steps that create a cluster with the settings and the redundancy of the reviewed one.
import { sh, type Word } from '../../../core/text/shell-words.js';
import { countSurvivors, listZones } from '../case.js';
import { checkQuota, createHsm } from './hsms.js';
import type { Plan } from './plan.js';
import { variable } from './shell.js';

export const NEW_CLUSTER = variable('NEW_CLUSTER');

/** for each account and region, unless AWS has raised it */
const DEFAULT_CLUSTER_QUOTA = 4;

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

/** @returns a sentence to append, if a restore changes the type of the HSMs */
export const warnAboutClients = ({ given }: Plan): string =>
  given.cluster.HsmType === 'hsm1.medium'
    ? ' Its type is hsm2m.medium, so first upgrade every client to SDK 5.9 or later, and to ' +
      '5.13 if it verifies ECDSA signatures.'
    : '';

/** The subnets are the user's choice. AWS creates no `hsm1.medium` any more. */
export function createCluster(plan: Plan, backup?: Word): void {
  const letters = listLetters(plan);
  const subnets = letters.map((letter) => sh`${variable(`SUBNET_${letter}`)}`).join(' ');
  const source = backup === undefined ? '' : sh` --source-backup-id ${backup}`;
  const create = `cloudhsmv2 create-cluster --hsm-type hsm2m.medium --subnet-ids ${subnets}`;
  const command = plan.query(`${create} ${formatSettings(plan)}${source}`, 'Cluster.ClusterId');
  const clients = backup === undefined ? '' : warnAboutClients(plan);
  plan.state.isReplaced = true;
  plan.add(
    `Create a new cluster, with private subnets in ${letters.length} zones. They cannot be ` +
      `changed later.${clients}`,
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

/** Only a list of the region's clusters can show that there is room for another. */
export function checkClusterQuota(plan: Plan): void {
  const clusters = plan.given.evidence.find('region')?.filter(({ State }) => State !== 'DELETED');
  if (clusters && clusters.length < DEFAULT_CLUSTER_QUOTA) return;
  plan.add(
    'Go on only if your quota in Service Quotas allows one more cluster than these. By default ' +
      `it is ${DEFAULT_CLUSTER_QUOTA} in each region.`,
    [
      plan.query('cloudhsmv2 describe-clusters', {
        quoted: `"Clusters[?State!='DELETED'].ClusterId"`,
      }),
    ],
  );
}

export function checkQuotasForBoth(plan: Plan): void {
  checkClusterQuota(plan);
  checkQuota(plan, chooseZones(plan).length);
}

export function addNewHsms(plan: Plan): void {
  for (const letter of chooseZones(plan)) {
    const text = `Add an HSM to it in ZONE_${letter}, the zone of SUBNET_${letter}.`;
    createHsm(plan, text, { zone: variable(`ZONE_${letter}`), cluster: NEW_CLUSTER });
  }
}

/** @param isEnforced whether the new cluster is known to enforce mutual TLS */
export function addClusterToCli(
  plan: Plan,
  { isEnforced }: { readonly isEnforced: boolean },
): void {
  const add = sh`configure-cli add-cluster --cluster-id ${NEW_CLUSTER} --region ${plan.region}
    --hsm-ca-cert ${variable('CLUSTER_CA')}`;
  const certificate = sh` --client-cert-hsm-tls-file ${variable('CLIENT_CERT')}
    --client-key-hsm-tls-file ${variable('CLIENT_KEY')}`;
  plan.add(
    "Add this machine to the new cluster's security group, and as root, add the cluster to the " +
      "CLI. CLUSTER_CA is the file of the CA that signed the old cluster's certificate." +
      (isEnforced ? '' : ' If the backup enforces mutual TLS, add a client certificate.'),
    [isEnforced ? add + certificate : add],
  );
}
