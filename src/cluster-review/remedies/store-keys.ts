// Steps that compare a key store's KMS keys with a cluster. In the HSMs, the material of each KMS
// key has the key's ARN as its label.
import { sh, type Word } from '../../core/text/shell-words.js';
import type { Plan, PlannedStore } from './plan.js';

/** Begins a command that must not run while the cluster lacks the material of a KMS key. */
export const IF_NONE_MISSING = '[ -z "${MISSING?}" ] && ';

const KEY: Word = { quoted: '"$KEY"' };
export const BY_LABEL = sh`--filter attr.label=${KEY}`;

/** After an error, the variable is unset, so that no later step takes a part for the whole. */
const collect = (name: string, commands: string): string[] => [
  `${name}=$(${commands}) || unset ${name}`,
  `echo "\${${name}?}"`,
];

export function noteStoreKeys(plan: Plan, { id }: PlannedStore): void {
  const inStore = `[KeyMetadata][?CustomKeyStoreId=='${id}'].Arn`;
  const describe = plan.query(sh`kms describe-key --key-id ${KEY}`, inStore);
  const list = plan.query('kms list-keys', 'Keys[].KeyArn');
  plan.add(
    `Note the ARNs of the KMS keys in the key store ${id}. If you may not describe every key of ` +
      'the account, set STORE_KEYS to them by hand.',
    collect('STORE_KEYS', `ALL=$(${list}) && for KEY in $ALL; do ${describe} || exit; done`),
  );
}

/**
 * Each key takes a login, and wrong passwords lock the admin, so the first error ends the loop.
 * @param login the variables with which an admin of that cluster logs in
 */
export function formatMissing(login: string, cluster: Word): string[] {
  const list = `${login} cloudhsm-cli key list ${BY_LABEL} ${sh`--cluster-id ${cluster}`}`;
  const body =
    `FOUND=$(${list}) || { echo "$FOUND" >&2; exit 1; }; ` +
    'echo "$FOUND" | grep key-reference > /dev/null || echo "$KEY"';
  return collect('MISSING', `for KEY in \${STORE_KEYS?}; do ${body}; done`);
}

export function testStoreKeys(plan: Plan): void {
  const generate = sh`kms generate-data-key-without-plaintext --key-id ${KEY} --key-spec AES_256`;
  plan.add(
    'Make sure that every KMS key of the store works. One that is disabled or pending deletion ' +
      'fails this test, so enable it first if you still need it.',
    [`for KEY in \${STORE_KEYS?}; do ${plan.query(generate, 'KeyId')}; done`],
  );
}
