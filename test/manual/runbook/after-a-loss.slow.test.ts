// What the stages conclude and advise when keys or HSMs are lost, with stand-ins for AWS's tools.
// @module-tag jq
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const LOST = 'arn:aws:kms:us-east-1:111122223333:key/lost';
const KEPT = 'arn:aws:kms:us-east-1:111122223333:key/kept';

/** @param files those that are undefined are left out */
function run(script: string, files: Record<string, string | undefined>, variables = {}) {
  const cwd = temporaryDirectory();
  for (const [name, text] of Object.entries(files))
    if (text !== undefined) writeFileSync(join(cwd, name), text);
  const env = { PATH: process.env['PATH'], DOCS: packageFile('docs'), LOST, ...variables };
  const words = ['-c', `exec 2>&1; set -Eeuo pipefail; shopt -s inherit_errexit\n${script}`];
  const { status, stdout } = spawnSync('bash', words, { cwd, env, encoding: 'utf8' });
  return { status, output: stdout };
}

const STAGES = `fail() { printf '%s\\n' "$@" >&2; exit 2; }
  trap 'exit 2' ERR
  WORK=. STORE=cks-shop WAIT_TIMEOUT=0
  for part in "$DOCS"/runbook/{common,clusters,key-store,move,outage,recover}.sh; do
    source "$part"
  done
  find_result() { runbook_classify "$1" "$(< errors)"; }
  step() { :; }`;

describe('recover looks for the keys that it has not recovered', () => {
  const script = `${STAGES}
    aws() {
      if [[ $2 == "$FAILING" ]]; then echo "An error occurred ($CODE)" >&2 && return 254; fi
      if [[ $2 == list-keys ]]; then echo "$LOST" && return 0; fi
      jq -n '{Arn: env.LOST, KeyState: "Enabled", CustomKeyStoreId: "cks-shop"}'
    }
    list_unrecovered_keys`;
  const search = (FAILING: string, CODE = '') =>
    run(script, { 'source-keys': '', 'target-keys': '' }, { FAILING, CODE });

  test('and names them', () => {
    expect(search('nothing')).toEqual({ status: 0, output: `  ${LOST}\n` });
  });

  test.each([
    ['list-keys', 'ThrottlingException', 2],
    ['list-keys', 'AccessDeniedException', 2],
    ['describe-key', 'ThrottlingException', 2],
    ['describe-key', 'NotFoundException', 0],
  ])('if %s fails with %s, the exit code is %i', (action, code, status) => {
    expect(search(action, code).status).toBe(status);
  });
});

describe('a move that stops during its outage', () => {
  const script = `${STAGES}
    NEW_CLUSTER=new
    await_store() { :; }
    change_store() { echo "sent $2" && exit; }
    reconnect_store`;
  const store = JSON.stringify({ CloudHsmClusterId: 'old', ConnectionState: 'DISCONNECTED' });
  const withHsms = (...states: string[]) =>
    JSON.stringify({ Hsms: states.map((State) => ({ State })) });
  const reconnect = (old: string | undefined) =>
    run(script, { store, old, 'disconnected-cks-shop': '' }).output;

  test.each([
    ['has one active HSM', withHsms('DEGRADED', 'ACTIVE')],
    ['has not been described', undefined],
    ['could not be described', ''],
  ])('reconnects the store if the old cluster %s', (_, description) => {
    expect(reconnect(description)).toContain('sent connect');
  });

  test('does not connect the store to a dead cluster', () => {
    const output = reconnect(withHsms('DEGRADED', 'DEGRADED'));
    expect(output).toBe('KMS cannot connect cks-shop to old, which has no active HSM.\n');
  });
});

describe('a KMS key whose material the new cluster lacks', () => {
  const script = `WORK=. NEW=new STORE=cks-shop STORE_CLUSTER=new STORE_STATE=CONNECTED
    OLD_ADMIN=admin NEW_ADMIN=admin ANSWER=yes
    for part in accepted key-store; do source "$DOCS/runbook/compare-$part.sh"; done
    object() { echo "$1" && ANSWER=no; }
    list_kms_keys() { echo "$LOST Unavailable" > kms-keys; }
    list_material() { :; }; on_old_cluster() { :; }; check_kms_user() { :; }; advise_copy() { :; }
    check_store
    echo "The answer is $ANSWER."`;
  const OTHER_KEY = `${KEPT} 0x1\n`;
  const compare = (material: string | undefined, variables: NodeJS.ProcessEnv, down = '') => {
    const hsms = `hsm-alive ACTIVE\n${down}`;
    const files = { 'new.material': OTHER_KEY, 'old.material': material, 'old.hsms': hsms };
    return run(script, files, { QUESTION: 'go', OLD: 'old', ...variables }).output;
  };

  test('lets a cluster that lacks it too go, once it is given up', () => {
    expect(compare(OTHER_KEY, { GIVE_UP_KEYS: '' })).toMatch(/GIVE_UP_KEYS[^]*answer is no/);
    expect(compare(OTHER_KEY, { GIVE_UP_KEYS: 'lost' })).toMatch(/^Given up[^]*answer is yes/);
  });

  test.each([
    ['has the material', `${OTHER_KEY}${LOST} 0x2\n`],
    ['shows no material at all', ''],
    ['could not be listed', undefined],
  ])('keeps a cluster that %s, even if it is given up', (_, material) => {
    const output = compare(material, { GIVE_UP_KEYS: 'lost' });
    expect(output).toMatch(/^Missing[^]*answer is no/);
    expect(output).not.toContain('GIVE_UP_KEYS');
  });

  test.each(['', 'lost'])('may be on degraded HSMs, with GIVE_UP_KEYS=%s', (GIVE_UP_KEYS) => {
    const output = compare(OTHER_KEY, { GIVE_UP_KEYS }, 'hsm-a DEGRADED\nhsm-b DEGRADED\n');
    expect(output).toMatch(/^Missing[^]*may have it.*: hsm-a hsm-b\.[^]*answer is no/);
    expect(output).not.toMatch(/lacks it too|hsm-alive/);
  });

  // A retire that is repeated after it has deleted the HSMs only tries the keys.
  test.each([
    ['lost', 'yes'],
    ['', 'no'],
  ])('with GIVE_UP_KEYS=%s, the trial says %s', (GIVE_UP_KEYS, answer) => {
    const output = compare(undefined, { QUESTION: 'try', OLD: '', GIVE_UP_KEYS });
    expect(output).toContain(`The answer is ${answer}.`);
  });
});
