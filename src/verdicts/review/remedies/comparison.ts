// Steps that run docs/compare-clusters.sh, which looks at the keys that no evidence shows.
import { packageFile } from '../../../core/package-file.js';
import { sh, type Word } from '../../../core/text/shell-words.js';
import { isAdmin } from '../case.js';
import { KMS_USER } from './connection.js';
import { namePassword } from './logins.js';
import { NEW_CLUSTER } from './new-cluster.js';
import type { Plan, PlannedStore } from './plan.js';

const SCRIPT = 'compare-clusters.sh';

const runScript = ({ region }: Plan, words: string): string =>
  sh`AWS_REGION=${region} bash ${SCRIPT} ` + words;

/** @param others more variables with passwords */
export function fetchScript(plan: Plan, others: readonly string[] = []): void {
  const { users = [], isReplaced } = plan.state;
  const admin = users.find((user) => isAdmin(user) && user.canLogIn && !user.hasMfa);
  const owners = users.filter(({ name, role }) => role === 'crypto-user' && name !== KMS_USER);
  const names = [admin?.name ?? 'admin', ...(isReplaced ? owners.map(({ name }) => name) : [])];
  plan.add('Fetch the script that compares clusters, which needs jq, and set these passwords.', [
    sh`cp -r ${packageFile('docs/runbook')} ${packageFile(`docs/${SCRIPT}`)} .`,
    ['export', ...names.map(namePassword), ...others].join(' '),
  ]);
}

export function compareClusters(plan: Plan, text: string): void {
  const { store } = plan.state;
  const clusters = sh`${plan.clusterId} ${NEW_CLUSTER}`;
  plan.add(text, [runScript(plan, store ? clusters + sh` ${store.id}` : clusters)]);
}

/**
 * Sets the variable that `moveStore` obeys. It is set first, so that no error can open the guard.
 * @param advice what to do if material is missing
 */
export function guardMove(plan: Plan, store: PlannedStore, cluster: Word, advice: string): void {
  const check = runScript(plan, sh`--before-move ${cluster} ${store.id}`);
  plan.add(
    `Check that the store may move. If not, skip the steps that move it, and ${advice}. To give ` +
      'up the KMS keys whose material is missing instead, set MISSING to nothing afterwards.',
    [`MISSING=yes; if ${check}; then MISSING=; fi`],
  );
}

export function tryStoreKeys(plan: Plan, store: PlannedStore, cluster: Word): void {
  plan.add('Make sure that every KMS key of the store works.', [
    runScript(plan, sh`--try ${cluster} ${store.id}`),
  ]);
}
