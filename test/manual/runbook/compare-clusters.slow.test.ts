// @module-tag aws-cli
// @module-tag jq
// docs/compare-clusters.sh, while a cluster is replaced by hand with one from an older backup.
import { expect, test } from 'vitest';
import { quoteForScript } from '../../../src/core/text/shell-words.js';
import { Clusters, expectAnswer, PASSWORDS } from '../../support/review/compared-clusters.js';
import { ReviewedCluster } from '../../support/review/reviewed-cluster.js';
import { MANY_STEPS, step } from '../../support/step.js';

const refuse = (code: string) => `echo 'An error occurred (${code}) when calling' >&2; exit 254`;
const answerWith = (data: object) => `echo '${JSON.stringify({ error_code: 0, data })}'; exit`;

/** The call that breaks, how, and the script's exit code. */
const BREAKAGES: readonly (readonly [string, string, number])[] = [
  ['describe-clusters', 'exit 255', 2],
  ['user list', 'exit 1', 2],
  ['user list', `echo '{"error_code": 1, "data": "no"}'; exit`, 2],
  ['describe-custom-key-stores', refuse('AccessDeniedException'), 2],
  ['describe-custom-key-stores', 'exit', 2],
  ['--starting-token', 'exit 1', 2],
  ['--starting-token', answerWith({ matched_keys: [], total_key_count: 14 }), 2],
  ['list-keys', 'exit', 2],
  ['list-keys', `echo '{"Keys": []}'; exit`, 1],
  ['describe-key', refuse('ThrottlingException'), 2],
  ['describe-key', refuse('AccessDeniedException'), 1],
  ['generate-data-key', 'exit', 2],
  ['generate-data-key', refuse('KMSInvalidStateException'), 1],
];

/** Replays the saved answers. Each edit is a pattern of a call, and a filter for its answer. */
function vary(edits: Record<string, string>, ...accepted: string[]) {
  const lines = Object.entries(edits).map(([pattern, filter]) => {
    const parts = pattern.split('*').map(quoteForScript).join('*');
    return `[[ $call != *${parts}* ]] || exec jq ${quoteForScript(filter)} "$saved"`;
  });
  return { REPLAY: 'yes', BROKEN: ' ', BREAKAGE: lines.join('\n'), ACCEPT: accepted.join(' ') };
}

/** A filter that damages an HSM, an admin or a key, and what the script must say about it. */
type Damage = readonly [filter: string, reason: string];

const HSM_DAMAGE: readonly Damage[] = [
  ...['DEGRADED', 'CREATE_IN_PROGRESS', 'DELETE_IN_PROGRESS', 'NOVEL'].map((state): Damage => [
    `.State = "${state}"`,
    state,
  ]),
  ['.State = "NOT ACTIVE"', 'unknown'],
  ['del(.State)', 'unknown'],
];

const USER_DAMAGE: readonly Damage[] = [
  ['."cluster-coverage" = "inconsistent"', 'is inconsistent'],
  ['."cluster-coverage" = "novel"', 'unknown cluster-coverage'],
  ['del(."cluster-coverage")', 'unknown cluster-coverage'],
  ['.locked = "novel"', 'unknown value for locked'],
  ['del(.locked)', 'unknown value for locked'],
  ['.mfa = [{status: "inconsistent"}]', 'is inconsistent'],
  ['.mfa = [{status: "novel"}]', 'unknown value for mfa'],
  ['.mfa = [{}]', 'unknown value for mfa'],
  ['del(.mfa)', 'unknown value for mfa'],
];

const ROLE_DAMAGE: readonly Damage[] = [
  ['.role = "inconsistent"', 'is inconsistent'],
  ['.role = "unactivated-admin"', 'is not activated'],
  ['.role = "internal(NOVEL)"', 'unknown role'],
  ['del(.role)', 'unknown role'],
];

const KEY_DAMAGE: readonly Damage[] = [
  ['."key-info"."cluster-coverage" = "inconsistent"', 'cluster-coverage'],
  ['."key-info"."cluster-coverage" = "novel"', 'cluster-coverage'],
  ['del(."key-info"."cluster-coverage")', 'cluster-coverage'],
  ['."key-info"."key-owners"[0]."key-coverage" = "inconsistent"', 'key-owners'],
  ['del(."key-info"."key-owners"[0]."key-coverage")', 'key-owners'],
  ['."key-info"."key-owners" = []', 'key-owners'],
  ['."key-info"."shared-users" = [{username: "x", "key-coverage": "novel"}]', 'shared-users'],
  ['del(."key-info"."shared-users")', 'shared-users'],
  ['."key-info"."key-quorum-values"."use-key-quorum-value" = "inconsistent"', 'use-key-quorum'],
  ['del(."key-info")', 'key-owners'],
  ['.attributes.sign = "inconsistent"', 'sign'],
  ['del(.attributes."check-value")', 'check-value'],
  ['del(.attributes)', 'label'],
];

/** Where a list is in an answer, which item is copied, and the field with an item's name. */
const LISTS = {
  hsms: { path: '.Clusters[0].Hsms', original: 'true', field: '.HsmId', prefix: 'hsm-copy' },
  admins: { path: '.data.users', original: '.role == "admin"', field: '.username', prefix: 'user' },
  keys: {
    path: '.data.matched_keys',
    original: '.attributes["label"] == "erins"',
    field: '."key-reference"',
    prefix: '0xc0',
  },
};

/** Copies of an item, one for each row, so that one run judges a whole table. */
class Copies {
  readonly names: string[];
  readonly #list: (typeof LISTS)['hsms'];
  readonly #rows: readonly Damage[];

  constructor(list: keyof typeof LISTS, rows: readonly Damage[]) {
    this.#list = LISTS[list];
    this.#rows = rows;
    this.names = rows.map((_, at) => `${this.#list.prefix}${100 + at}`);
  }

  /** @returns the filter that adds the copies to the list */
  add(isDamaged: boolean): string {
    const { path, original, field } = this.#list;
    const copies = this.#rows.map(
      ([filter], at) => `(${field} = "${this.names[at]}" | ${isDamaged ? filter : '.'})`,
    );
    return `${path} |= . + [map(select(${original}))[0] | ${copies.join(', ')}]`;
  }

  expectEach(output: string, heading: string): void {
    for (const [at, [filter, reason]] of this.#rows.entries()) {
      const line = new RegExp(`^${heading}: .*${this.names[at]}.*${reason}`, 'm');
      expect(output, filter).toMatch(line);
    }
  }
}

const editUser = (name: string, filter: string) =>
  `(.data.users[] | select(.username == "${name}")) |= (${filter})`;
const dropUser = (name: string) => `del(.data.users[] | select(.username == "${name}"))`;
const editKeys = (filter: string) =>
  `${filter} | .data.total_key_count = (.data.matched_keys | length)`;
const LOCK = '.locked = "true"';

/** Damages each field of a complete copy, first in one cluster and then in the other. */
async function varyFields(clusters: Clusters): Promise<void> {
  const { old, newId, compare, checkMove } = clusters;
  const hsms = new Copies('hsms', HSM_DAMAGE);
  const users = new Copies('admins', USER_DAMAGE);
  const keys = new Copies('keys', KEY_DAMAGE);
  for (const [damaged, other] of [
    [old.id, newId],
    [newId, old.id],
  ]) {
    await step(`the HSMs, admins and keys of ${damaged === newId ? 'NEW' : 'OLD'}`, async () => {
      const edits = {
        [`describe-clusters*${damaged}`]: `${hsms.add(true)} | .Clusters[0].State = "DEGRADED"`,
        [`user list*${damaged}`]: users.add(true),
        [`user list*${other}`]: users.add(false),
        [`${damaged} as erin`]: editKeys(keys.add(true)),
        [`${other} as erin`]: editKeys(keys.add(false)),
      };
      const refused = await compare(vary(edits));
      expectAnswer(refused, 1);
      hsms.expectEach(refused.output, 'Not seen');
      for (const copies of [users, keys]) copies.expectEach(refused.output, 'Unsound');

      const accepted = await compare(vary(edits, ...hsms.names, ...users.names, ...keys.names));
      expectAnswer(accepted, 0, 'apart from what you have accepted');
      for (const copies of [hsms, users, keys]) copies.expectEach(accepted.output, 'Accepted .*');
    });
  }

  await step('roles', async () => {
    const roles = new Copies('admins', ROLE_DAMAGE);
    const outcome = await compare(vary({ 'user list': roles.add(true) }, roles.names[0]));
    expectAnswer(outcome, 1, ...roles.names.map((name) => `Not seen: the keys of ${name}`));
    roles.expectEach(outcome.output, '(?:Unsound|Accepted .*)');
  });

  const oldUsers = `user list*${old.id}`;
  const newUsers = `user list*${newId}`;
  const addCarol = (filter: string) =>
    `.data.users |= . + [.[] | select(.role == "admin") | .username = "carol" | ${filter}]`;
  const secondFactor = editUser('admin', '.mfa = [{status: "enabled"}]');
  const rows = [
    [compare, { [oldUsers]: editUser('admin', LOCK), [newUsers]: secondFactor }, 0, 'may go'],
    [compare, { 'user list': addCarol(LOCK) }, 0, 'may go'],
    [compare, { [oldUsers]: addCarol('.'), [newUsers]: addCarol(LOCK) }, 1, 'carol, who is locked'],
    [compare, { 'user list': editUser('admin', LOCK) }, 1, 'no admin is known'],
    [compare, { [newUsers]: editUser('kmsuser', LOCK) }, 1, 'KMS could not log in'],
    [compare, { [`describe-clusters*${old.id}`]: '.Clusters[0].State = "DEGRADED"' }, 1, 'ACTIVE'],
    [compare, { 'as erin': 'del(.data.matched_keys[0]."key-reference")' }, 2, 'valid reference'],
    [checkMove, { 'describe-clusters': 'del(.Clusters[0].State)' }, 1, 'state is unknown'],
    [checkMove, { 'describe-clusters': '.Clusters[0].Hsms[0].State = "NOVEL"' }, 1, 'NOVEL'],
    [checkMove, { 'key-stores': '.CustomKeyStores[0].ConnectionState = "NOVEL"' }, 1, 'NOVEL'],
    [checkMove, { 'describe-key': '.KeyMetadata.KeyState = "NOVEL"' }, 1, 'NOVEL'],
    [checkMove, { enforcement: '.data = {}' }, 1, 'mutual TLS'],
    [clusters.tryKeys, { 'describe-key': 'del(.KeyMetadata.KeyState)' }, 1, '(unknown)'],
    [clusters.tryKeys, { 'describe-key': 'del(.KeyMetadata.CustomKeyStoreId)' }, 1, 'UnknownKey'],
    [clusters.tryKeys, { 'generate-data-key': '.CiphertextBlob = null' }, 2, 'has failed'],
    [clusters.tryKeys, { 'list-keys': '.Truncated = true' }, 2, 'incomplete'],
  ] as const;
  for (const [ask, edits, code, part] of rows) {
    await step(JSON.stringify(edits), async () => expectAnswer(await ask(vary(edits)), code, part));
  }
}

/** @param erins the reference of one of the two keys of erin */
async function varyAccepted(clusters: Clusters, arn: string, erins: string): Promise<void> {
  const { old, newId, compare } = clusters;
  const [, id] = arn.split('/');
  const disabled = { [`describe-key*${arn}`]: '.KeyMetadata.KeyState = "Disabled"' };
  const relabel = `(.data.matched_keys[].attributes["label"] | select(. == "${arn}")) = "other"`;
  const lost = {
    [`${newId} as admin`]: relabel,
  };
  const missing = `Missing: the material of ${arn}.`;

  await step('an accepted KMS key needs its material', async () => {
    expectAnswer(await compare(vary({ ...disabled, ...lost }, id)), 1, missing);
    expect(clusters.readTrials()).toContainEqual({ KeyArn: arn, Result: 'missing', Reason: null });
    const unseen = await compare({ ...vary(disabled, arn), PASSWORD_OF_ADMIN: '' });
    expectAnswer(unseen, 1, `Not seen: the material of ${arn}`);
    const lockout = { ...disabled, [`user list*${old.id}`]: editUser('admin', LOCK) };
    expectAnswer(await compare(vary(lockout, id)), 1, `whether the material of ${arn} is that of`);
    const noStore = { 'key-stores': '.CustomKeyStores = []', ...lost };
    const { BREAKAGE, ...variables } = vary(noStore, id);
    const logIn = `[[ $call != *'--max-items 1 '* ]] || { ${answerWith({})}; }`;
    expectAnswer(await compare({ ...variables, BREAKAGE: `${logIn}\n${BREAKAGE}` }), 1, missing);
  });

  await step('a KMS key that may not be described', async () => {
    const denial = `[[ $call != *describe-key*${id}* ]] || { ${refuse('AccessDeniedException')}; }`;
    const deny = (edits: Record<string, string>) => {
      const variables = vary(edits, arn);
      return compare({ ...variables, BREAKAGE: `${denial}\n${variables.BREAKAGE}` });
    };
    expectAnswer(await deny({ 'as admin': relabel }), 0, `Accepted (not seen working): ${arn}`);
    expectAnswer(await deny(lost), 1, missing);
    const lockout = { ...lost, [`user list*${old.id}`]: editUser('admin', LOCK) };
    expectAnswer(await deny(lockout), 1, `Not seen: whether ${old.id} has material of ${arn}`);
  });

  await step('a deleted user, whose keys have labels that could control a terminal', async () => {
    const edits = {
      [`user list*${newId}`]: dropUser('erin'),
      'as erin': '.data.matched_keys[].attributes["label"] = "é\\u009b2J\\u202e\\n"',
    };
    const refused = await compare(vary(edits, 'Erin', erins));
    expectAnswer(refused, 1, 'Accepted (missing): the crypto-user erin.');
    expectAnswer(refused, 1, String.raw`the key ${erins} "é\u{9b}2J\u{202e}\n" of erin.`);
    expect(refused.output.match(/ replicate /g)).toHaveLength(1);
    const [, other] = /^Missing: the key (\w+)/m.exec(refused.output);
    expectAnswer(await compare(vary(edits, 'erin', erins, other)), 0);
  });

  await step('names that match nothing, or that change nothing', async () => {
    const outcome = await compare(vary({}, 'orders', 'nobody', id.slice(1)));
    expectAnswer(outcome, 2, `ACCEPT: nobody ${id.slice(1)}\n`, 'orders has changed nothing');
    expectAnswer(await compare(vary({}, '*')), 2, 'only names');
  });
}

test('the old cluster may go only when nothing is missing or untried', MANY_STEPS, async () => {
  const old = await ReviewedCluster.start();
  const clusters = new Clusters(old);
  await old.createStore();
  for (let at = 0; at < 5; at++) await clusters.createPair('orders', `early-${at}`);
  const backup = await old.backUp();
  await old.createUser('erin');
  const erins = await clusters.createPair('erin', 'erins');
  const twin = await clusters.createPair('orders', 'twin');
  const laterArn = await clusters.createKmsKey();
  await clusters.restore(backup);
  await clusters.createPair('orders', 'twin', clusters.newId);

  await step('a wrong password', async () => {
    const outcome = await clusters.compare({ NEW_PASSWORD_OF_ORDERS: 'wrong-one' });
    expectAnswer(outcome, 2, 'check NEW_PASSWORD_OF_ORDERS');
    expect(outcome.calls.filter((call) => call.includes('wrong-one'))).toEqual([
      outcome.calls.at(-1),
    ]);
  });

  let commands = '';
  await step('more than ten keys, two with one label, and a store on the old cluster', async () => {
    const outcome = await clusters.compare();
    expectAnswer(
      outcome,
      1,
      'Missing: the crypto-user erin.',
      `Missing: the key ${erins} "erins" of erin.`,
      `Missing: the key ${twin} "twin" of orders.`,
      'Keys of orders that both clusters have: 12.',
      `Missing: the material of ${laterArn}.`,
      `is CONNECTED and uses ${old.id}`,
    );
    commands = outcome.output.match(/^ {2}CLOUDHSM_ROLE=.*/gm).join('\n');
    expect(commands.match(/ key replicate /g)).toHaveLength(5);
    expectAnswer(await clusters.checkMove(), 1, `Missing: the material of ${laterArn}.`);
  });

  await step('before a move, it logs in to the old cluster only as a named admin', async () => {
    const words = ['--before-move', clusters.newId, old.store.CustomKeyStoreId, old.id];
    const countLogins = async (...admin: string[]) =>
      (await clusters.run([...words, ...admin])).calls.filter((call) =>
        call.includes(`${old.id} as admin`),
      ).length;
    expect(await countLogins()).toBe(0);
    expect(await countLogins('admin')).toBeGreaterThan(0);
  });

  await step("another key with a KMS key's label", async () => {
    const impostor = { 'key-reference': '0x0000000000000bad', attributes: { label: laterArn } };
    const BREAKAGE = answerWith({ matched_keys: [impostor], total_key_count: 1 });
    const BROKEN = `${clusters.newId} as admin`;
    const outcome = await clusters.compare({ REPLAY: 'yes', BROKEN, BREAKAGE });
    expectAnswer(outcome, 1, `Missing: the material of ${laterArn}.`);
  });

  await step('a dead KMS key', async () => {
    await clusters.moveStore();
    expectAnswer(await clusters.tryKeys(), 1, laterArn);
    expect(clusters.readTrials()).toContainEqual({
      KeyArn: laterArn,
      Result: 'missing',
      Reason: null,
    });
  });

  await step('nothing is missing after the printed commands', async () => {
    Object.assign(old.variables, PASSWORDS);
    await old.shell(commands);
    expectAnswer(await clusters.compare(), 0, `${old.id} may go`, 'stored certificates');
    expect(clusters.readTrials()).toMatchObject([{ Result: 'working' }, { Result: 'working' }]);
  });

  await varyFields(clusters);
  await varyAccepted(clusters, laterArn, erins);

  await step('an unseen user', async () => {
    const outcome = await clusters.compare({ REPLAY: 'yes', PASSWORD_OF_ERIN: '' });
    expectAnswer(outcome, 1, 'Not seen: the keys of erin, because PASSWORD_OF_ERIN');
  });

  await step('another key with the same reference', async () => {
    const BROKEN = `${clusters.newId} as erin`;
    const BREAKAGE = `sed 's/"check-value": "0x/&ff/' "$saved"; exit`;
    const outcome = await clusters.compare({ REPLAY: 'yes', BROKEN, BREAKAGE });
    expectAnswer(outcome, 1, `Different: the key ${erins} "erins" of erin, in check-value.`);
  });

  for (const [BROKEN, BREAKAGE, code] of BREAKAGES) {
    await step(`${BROKEN} with ${BREAKAGE}`, async () => {
      expectAnswer(await clusters.tryKeys({ REPLAY: 'yes', BROKEN, BREAKAGE }), code);
    });
  }

  await step('a tool that hangs', async () => {
    const variables = { BROKEN: 'aws', BREAKAGE: 'exec sleep 600', CALL_TIMEOUT: '1' };
    expectAnswer(await clusters.compare(variables), 2, 'did not answer within 1 seconds');
    expect(() => clusters.readTrials()).toThrow('ENOENT');
  });

  await step('the old cluster is gone, and a KMS key is disabled', async () => {
    await clusters.deleteOldHsms();
    await old.shell(`aws cloudhsmv2 delete-cluster --cluster-id ${old.id}`);
    await old.kms('DisableKey', { KeyId: laterArn });
    const unseen = `Not seen: the users and keys of ${old.id}`;
    expectAnswer(await clusters.compare(), 1, unseen, `${laterArn} (Disabled)`);
    expect(clusters.readTrials()).toContainEqual({
      KeyArn: laterArn,
      Result: 'untried',
      Reason: 'Disabled',
    });
    expectAnswer(await clusters.checkMove(), 0, 'may move');
    const accepted = await clusters.tryKeys({ REPLAY: 'yes', ACCEPT: laterArn.split('/')[1] });
    expectAnswer(accepted, 0, `Accepted (not seen working): ${laterArn} (Disabled).`);
  });

  await step('a store must not move without an admin, or to enforced mutual TLS', async () => {
    const withoutAdmin = await clusters.checkMove({ REPLAY: 'yes', PASSWORD_OF_ADMIN: '' });
    expectAnswer(withoutAdmin, 1, 'Not seen: the material');
    const BREAKAGE = answerWith({ 'mtls-enforcement-level': 'cluster' });
    const enforced = await clusters.checkMove({ REPLAY: 'yes', BROKEN: 'enforcement', BREAKAGE });
    expectAnswer(enforced, 1, 'enforces mutual TLS');
  });

  await step('a store must not move to a locked kmsuser', async () => {
    const lock = '(.data.users[] | select(.username == "kmsuser")).locked = "true"';
    const BREAKAGE = `jq '${lock}' "$saved"; exit`;
    const locked = await clusters.checkMove({ REPLAY: 'yes', BROKEN: 'user list', BREAKAGE });
    expectAnswer(locked, 1, 'KMS could not log in');
  });
});
