import { parseArn } from '../../core/arn.js';
import { KeyspanError } from '../../core/errors.js';
import { isKeyStoreId } from '../../core/ids.js';
import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import { createNamedKey, type KeyCreator } from '../../protocol/aws/key-creation.js';
import type { KeySpec } from '../../protocol/aws/kms-fields.js';
import type { KmsJsonParams } from '../../protocol/aws/kms-json.js';
import type { KeyDetails } from '../../protocol/keyspan/key-actions.js';
import { ENVIRONMENT } from '../../installation/caller.js';
import { locateRefusedCharacter, readPolicyFile } from '../files/policy-file.js';
import { callOperator } from '../../installation/operator-client.js';
import { withHint } from '../../terminal/error-text.js';
import { printResult } from '../../terminal/output.js';
import { Turns } from '../turns.js';
import { explainFailedCreation } from './creation-hint.js';
import { chooseKeyKind, formatUsage, type UsageName } from './key-kinds.js';
import { findMembers, findRoot, type MemberOptions } from './key-settings.js';
import { nameKey } from './key-text.js';
import { callKms, findKey, type PlaceOptions } from './key-verbs.js';
import { changeMembers, formatRootPolicy, type KeyTraits } from './usual-policy.js';

export interface CreateOptions extends MemberOptions {
  readonly spec?: KeySpec;
  readonly usage?: UsageName;
  /** each begins with `alias/` */
  readonly alias?: readonly string[];
  readonly description?: string;
  readonly tag?: Readonly<Record<string, string>>;
  /** a file */
  readonly policy?: string;
  readonly multiRegion?: boolean;
  /** a name or an id */
  readonly keyStore?: string;
  readonly xksKey?: string;
}

/** Creates a key with its aliases. In a pipe it prints only the id: KEY=$(keyspan key create). */
export async function createKey(given: CreateOptions): Promise<number> {
  const options = { ...(await locateKeyStore(given)), ...given };
  const params = {
    ...(await buildKeyParams(options)),
    XksKeyId: options.xksKey,
    ...(await findKeyStore(options)),
  };
  const aliases = [...new Set(options.alias)];
  await using turns = new Turns(options);
  await turns.take('alias', ...aliases);
  const arn = await createNamedKey(describeCreator(options), params, aliases).catch(
    async (error: unknown) => {
      const place = { region: options.region, keyStore: params.CustomKeyStoreId };
      const hint =
        locatePolicyMistake(options, params.Policy) ??
        (await explainFailedCreation(error, { home: options.home, ...place }));
      throw withHint(error, hint);
    },
  );
  return printKey(options, 'Created', await findKey({ ...options, key: arn }));
}

/** In a pipe it prints only the id. */
export function printKey(options: PlaceOptions, outcome: string, key: KeyDetails): number {
  const kind = `${key.spec}, ${formatUsage(key.usage)}`;
  const text = line`${outcome} ${nameKey(key)} (${kind}): ${key.arn}`;
  return printResult(options, key, process.stdout.isTTY ? text : key.id);
}

/** Says where the file of `--policy` has a character that KMS refuses. */
export function locatePolicyMistake(options: CreateOptions, policy = ''): string | undefined {
  // these options rewrite the policy, so its lines are no longer those of the file
  return options.admin || options.user ? undefined : locateRefusedCharacter(policy);
}

/** The parameters of CreateKey, except those for key stores. */
export async function buildKeyParams(
  options: CreateOptions,
  origin?: 'EXTERNAL',
): Promise<KmsJsonParams<'CreateKey'>> {
  const tags = Object.entries(options.tag ?? {}).map(([TagKey, TagValue]) => ({
    TagKey,
    TagValue,
  }));
  const kind = chooseKeyKind(options);
  const traits = {
    spec: kind.KeySpec,
    usage: kind.KeyUsage,
    origin: origin ?? 'AWS_KMS',
    multiRegion: options.multiRegion === true,
  };
  return {
    ...kind,
    Origin: origin,
    Description: options.description,
    Tags: tags.length > 0 ? tags : undefined,
    Policy: await choosePolicy(options, traits),
    MultiRegion: options.multiRegion,
  };
}

async function choosePolicy(
  options: CreateOptions,
  traits: KeyTraits,
): Promise<string | undefined> {
  const given = options.policy === undefined ? undefined : readPolicyFile(options.policy);
  if (!options.admin && !options.user) return given;
  const account =
    findAccount(options) ?? (await callOperator(findHome(options.home), 'Status')).account;
  const members = await findMembers({ ...options, account });
  const base = given ?? formatRootPolicy(await findRoot(options, account));
  return members && changeMembers(base, traits, members);
}

const findAccount = ({ as, account }: CreateOptions): string | undefined =>
  parseArn(as ?? '')?.account ?? account;

/** The place of a key store that exists in only one account and region. */
async function locateKeyStore({
  home,
  keyStore,
  region,
  as,
}: CreateOptions): Promise<PlaceOptions> {
  if (keyStore === undefined) return {};
  const { keyStores = [] } = await callOperator(findHome(home), 'Status');
  const [store, another] = keyStores.filter(
    (one) => [one.id, one.name].includes(keyStore) && one.region === (region ?? one.region),
  );
  if (!store || another) return {};
  return { region: store.region, ...(as === undefined && { account: store.account }) };
}

async function findKeyStore(
  options: CreateOptions,
): Promise<Pick<KmsJsonParams<'CreateKey'>, 'CustomKeyStoreId' | 'Origin'>> {
  const { keyStore } = options;
  if (keyStore === undefined) return {};
  const field = isKeyStoreId(keyStore) ? 'CustomKeyStoreId' : 'CustomKeyStoreName';
  const found = await callKms(options, 'DescribeCustomKeyStores', { [field]: keyStore });
  const [store] = found.CustomKeyStores;
  const Origin = store?.CustomKeyStoreType;
  if (Origin === 'EXTERNAL_KEY_STORE' && options.xksKey === undefined) {
    const message = line`${keyStore} is an external key store. Name its key with --xks-key ID.`;
    throw new KeyspanError('KeyspanUsage', message);
  }
  return { CustomKeyStoreId: store?.CustomKeyStoreId, Origin };
}

export function describeCreator(options: CreateOptions): KeyCreator {
  const account = findAccount(options);
  const hint = 'Add it with `keyspan key alias add KEY NAME`, or use `keyspan key delete KEY`.';
  return {
    callKms: (action, params) =>
      callKms(options, action, params).catch((error: unknown) => {
        throw action === 'CreateAlias' ? withHint(error, hint) : error;
      }),
    // only the daemon knows the account of an access key
    findKey: async (key) =>
      options.as === ENVIRONMENT
        ? undefined
        : await findKey({ ...options, ...(account && { account }), key }),
  };
}
