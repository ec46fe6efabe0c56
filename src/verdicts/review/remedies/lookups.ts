// What a remedy says if it lacks evidence.
import { sh } from '../../../core/text/shell-words.js';
import { isDead } from '../case.js';
import { REGION_QUERY, type OutputName } from '../outputs.js';
import { findGroup } from '../network.js';
import { Obstacle, type Plan } from './plan.js';

/** `key list` shows ten keys by default, and a cluster can have this many. */
export const LIST_ALL_KEYS = 'key list --verbose --max-items 16666';

/** An output that one command prints, and that a remedy may need. */
type Lookup = Exclude<OutputName, 'collectedTrials' | 'alarms'>;

/** The outputs that the review lacks, and on which some remedy depends. */
function listMissing({ given }: Plan): Lookup[] {
  const { evidence, cluster } = given;
  const hasMtls = cluster.HsmType !== 'hsm1.medium';
  const mayEnforce = hasMtls && evidence.find('anchors')?.length !== 0;
  const ofHsms: Lookup[] = ['users', 'quorums'];
  if (hasMtls) ofHsms.push('anchors');
  if (mayEnforce) ofHsms.push('enforcement');
  const names: Lookup[] = ['backups', 'subnets', 'routeTables', 'keyStores'];
  if (cluster.Hsms.length > 0 && !isDead(cluster)) names.push(...ofHsms);
  const missing = names.filter((name) => !evidence.find(name));
  // EC2 does not know the made-up subnets that a cluster in Keyspan may have
  const hasGroup = findGroup(given) !== undefined || evidence.find('groups')?.length === 0;
  return hasGroup ? missing : ['groups', ...missing];
}

export const lacksAny = (plan: Plan, ...names: readonly Lookup[]): boolean =>
  listMissing(plan).some((name) => names.includes(name));

export function formatLookup(plan: Plan, name: Lookup): string {
  const commands: Record<Lookup, string> = {
    clusters: plan.aws(sh`cloudhsmv2 describe-clusters --filters clusterIds=${plan.clusterId}`),
    region: plan.aws(sh`cloudhsmv2 describe-clusters --query ${REGION_QUERY}`),
    backups: plan.aws('cloudhsmv2 describe-backups'),
    groups: plan.aws('ec2 describe-security-groups'),
    subnets: plan.aws('ec2 describe-subnets'),
    routeTables: plan.aws('ec2 describe-route-tables'),
    keyStores: plan.aws('kms describe-custom-key-stores'),
    trials: sh`bash compare-clusters.sh --try ${plan.clusterId}`,
    users: plan.cli('user list'),
    quorums: plan.cli('quorum token-sign list-quorum-values'),
    anchors: plan.cli('cluster mtls list-trust-anchors'),
    enforcement: plan.cli('cluster mtls get-enforcement'),
    keys: plan.cli(LIST_ALL_KEYS),
  };
  return commands[name];
}

/**
 * An obstacle that more evidence removes. It asks for all that is missing, so that one more review
 * is enough.
 * @param renewed an output that is needed again, even if the evidence has it
 */
export const needsLookup = (what: string, renewed?: Lookup): Obstacle =>
  new Obstacle((plan) => {
    const names = new Set([...(renewed ? [renewed] : []), ...listMissing(plan)]);
    const unasked = [...names].filter((name) => plan.begin(`look up ${name}`));
    const reason = `The safe steps depend on ${what}.`;
    if (unasked.length === 0) return plan.add(`${reason} A step above asks for that evidence.`);
    const outputs = unasked.length > 1 ? 'outputs of these commands' : 'output of this command';
    const login = unasked.includes('enforcement') ? ' get-enforcement needs a login.' : '';
    plan.add(
      `${reason} Add the ${outputs} to the evidence, and review the cluster again.${login}`,
      unasked.map((name) => formatLookup(plan, name)),
    );
  });
