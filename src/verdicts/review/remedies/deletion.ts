// Every step that deletes an HSM or a cluster, and the gate that keeps it from costing a KMS key.
import { lastPart } from '../../../core/arn.js';
import { sh } from '../../../core/text/shell-words.js';
import { listKeyIds, nameKeys } from '../key-coverage.js';
import { isSafe, judgeDependentStores, type StoreSafety } from '../key-safety.js';
import type { Store } from '../stores.js';
import { hasFailed, isDisabled, joinReasons, type TriedKey } from '../tried-keys.js';
import { formatLookup } from './lookups.js';
import { Obstacle, type Plan, type StepOptions } from './plan.js';
import { variable } from './shell.js';

function* describeUnproven({ store, unproven }: StoreSafety): Iterable<string> {
  const failed = unproven.filter(hasFailed);
  if (failed.length > 0) {
    yield `No active HSM is known to have ${nameKeys(failed)}. Follow the fix of key-store-unfit.`;
  }
  const disabled = unproven.filter(isDisabled).map(({ KeyArn }) => lastPart(KeyArn));
  if (disabled.length > 0) {
    yield (
      'A disabled key cannot be tried. Enable these until you have collected the evidence ' +
      `again: ${disabled.join(', ')}.`
    );
  }
  const undated = unproven.filter(({ Result }) => Result === 'working');
  if (undated.length > 0) {
    yield (
      `Only a trial of unknown age has used ${nameKeys(undated)}. Collect the evidence with a ` +
      'new script from --commands.'
    );
  }
  const untried = unproven.filter(
    (key) => key.Result !== 'working' && !hasFailed(key) && !isDisabled(key),
  );
  if (untried.length > 0) {
    const remedy =
      store.ConnectionState === 'CONNECTED' ? 'Remove that cause' : 'Connect the key store';
    yield `The trial has left out ${nameKeys(untried)} (${joinReasons(untried)}). ${remedy}.`;
  }
}

function askForTrial(plan: Plan, { CustomKeyStoreId, CloudHsmClusterId }: Store): void {
  if (CloudHsmClusterId === plan.clusterId) {
    return plan.add(
      `No complete trial lists the KMS keys of ${CustomKeyStoreId}. Collect the evidence with ` +
        'the script from --commands, and with the permission kms:ListKeys.',
    );
  }
  plan.add(
    `${CustomKeyStoreId} uses ${CloudHsmClusterId}, which may share this cluster's backup ` +
      "history. Copy the trial of the KMS keys from that cluster's evidence into this one's. If " +
      'the store is to move here, move it first instead.',
  );
}

/** The command is part of the text, so that nobody runs or pastes it with the others. */
export function describeGivingUp(plan: Plan, keys: readonly TriedKey[]): string {
  const [key, another] = keys;
  const id = key && !another ? lastPart(key.KeyArn) : variable('KEY_ID');
  return (
    'As the last resort, give up a key, and all that it has encrypted: ' +
    plan.aws(sh`kms schedule-key-deletion --key-id ${id}`)
  );
}

/** @param stores undefined if they are unknown */
function keep(plan: Plan, target: string, stores: readonly StoreSafety[] | undefined): void {
  const warning = `Keep ${target}, because it may have the only copy of a KMS key's material.`;
  if (!plan.begin('keep')) return plan.add(`${warning} The steps above apply to it too.`);
  plan.add(`${warning} A backup may have it too, but no output proves that.`);
  if (!stores) {
    return plan.add('Add the output of this command to the evidence, and review it again.', [
      formatLookup(plan, 'keyStores'),
    ]);
  }
  for (const safety of stores) {
    if (!safety.isListed) askForTrial(plan, safety.store);
    for (const text of describeUnproven(safety)) plan.add(text);
  }
  const unproven = stores.flatMap((safety) => safety.unproven);
  plan.add(
    'Then review the cluster again, with new evidence. The steps that delete come once every KMS ' +
      `key works. ${describeGivingUp(plan, unproven.filter(hasFailed))}`,
  );
}

function describeSafety({ store, givenUp }: StoreSafety): string {
  const tried = ` The KMS keys of ${store.CustomKeyStoreId} worked in this review's trial.`;
  if (givenUp.length === 0) return tried;
  return `${tried} Those that are pending deletion count as given up: ${listKeyIds(givenUp)}.`;
}

interface Deletion extends Pick<StepOptions, 'until'> {
  /** the id of what is deleted */
  readonly target: string;
  readonly text: string;
  readonly commands: readonly string[];
}

/** The gate. It is open if every KMS key that the cluster may have is safe or given up. */
export function findObstacle({ given }: Plan, target: string): Obstacle | undefined {
  const atRisk = judgeDependentStores(given)?.filter((safety) => !isSafe(safety));
  return atRisk?.length === 0 ? undefined : new Obstacle((plan) => keep(plan, target, atRisk));
}

/** @throws Obstacle if the gate is closed */
function addDeletion(plan: Plan, { target, text, commands, ...options }: Deletion): void {
  const obstacle = findObstacle(plan, target);
  if (obstacle) throw obstacle;
  const grounds = (judgeDependentStores(plan.given) ?? []).map(describeSafety).join('');
  plan.add(text + grounds, commands, { ...options, irreversible: true });
}

/** Deletes the HSM in the shell variable HSM. The last command prints 0 once it is gone. */
const formatHsmDeletion = (plan: Plan): string[] => [
  plan.aws(sh`cloudhsmv2 delete-hsm --cluster-id ${plan.clusterId} --hsm-id ${variable('HSM')}`),
  plan.describeCluster({ quoted: `"length(Clusters[0].Hsms[?HsmId=='$HSM'])"` }),
];

export function deleteHsm(plan: Plan, text: string, id: string): void {
  const commands = [sh`HSM=${id}`, ...formatHsmDeletion(plan)];
  addDeletion(plan, { target: id, text, commands, until: '0' });
  plan.state.hsmCount -= 1;
}

export function deleteCluster(plan: Plan, text: string): void {
  const commands = [plan.aws(sh`cloudhsmv2 delete-cluster --cluster-id ${plan.clusterId}`)];
  addDeletion(plan, { target: plan.clusterId, text, commands });
}

/** Deletes the HSM that this remedy has created last. It has only copies, so it needs no gate. */
export function deleteTemporaryHsm(plan: Plan): void {
  plan.add('Delete the temporary HSM.', formatHsmDeletion(plan), {
    until: '0',
    irreversible: true,
  });
}
