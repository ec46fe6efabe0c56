import { parseHex } from '../../../core/bytes.js';
import { copyOutcome, type Call, keyTimeoutMs } from '../../../core/call.js';
import { deadlineIn } from '../../../core/deadline.js';
import { encodePem } from '../../../core/cryptography/der.js';
import { readPublicKey } from '../../../core/text/input-keys.js';
import { explainInput } from '../../../core/text/input-text.js';
import { KeyspanError } from '../../../core/errors.js';
import { replicateKey } from '../key-transfer.js';
import type { KeyView } from '../../keys/key-views.js';
import type { RunningCluster } from '../../running-cluster.js';
import type { ServedCluster } from '../../served-cluster.js';
import type { UnnamedKey } from '../object-plans.js';
import { isShortSecret, SECRET_MIN_BYTES } from '../../../protocol/rules/fips.js';
import type { HsmResults } from '../../../protocol/hsm/frames.js';
import type { FlagTemplate, RecordChange } from '../../../protocol/hsm/key-frames.js';
import type { GivenAttributes, KeyQuorum } from '../../../protocol/hsm/session.js';
import {
  isAttributeName,
  isFlagName,
  cannotSetMessage,
  withFlag,
} from '../../../protocol/hsm/objects.js';
import { audited, type Login } from './user-change.js';
import type { HsmSessionHandlers, LoginContext, UserContext } from './user-context.js';

const DEFAULT_PAGE = 10;

/** The rule `fips-short-secret`. */
function requireStrongSecret(spec: { type: string; length: number }): void {
  if (!isShortSecret(spec)) return;
  const message = `A secret of less than ${SECRET_MIN_BYTES} bytes is not available in FIPS mode`;
  throw new KeyspanError('HsmUsageRefused', message);
}

/** Runs `work` with the deadline for creating a key of this type. */
async function withKeyTimeout<T>(
  call: Call,
  work: (call: Call) => Promise<T>,
  type?: string,
): Promise<T> {
  const own: Call = { ...call, deadline: deadlineIn(keyTimeoutMs(type)) };
  try {
    return await work(own);
  } finally {
    copyOutcome(call, own);
  }
}

/** Parses a flag, given as a boolean or as a string from the command line. */
function flagValue(name: string, value: boolean | string): boolean {
  if (typeof value === 'boolean') return value;
  if (value === 'true' || value === 'false') return value === 'true';
  throw new KeyspanError('HsmAttributeRefused', cannotSetMessage(name, value));
}

/** Parses `id`, which is either 0x-prefixed hex or plain text. */
const idBytes = (value: string): Uint8Array =>
  /^0x(?:[0-9a-fA-F]{2})*$/.test(value) ? parseHex(value.slice(2)) : Buffer.from(value, 'utf8');

/**
 * Parses `{"name": true, ...}`.
 * @throws KeyspanError HsmAttributeRefused
 */
function readTemplate(name: string, value: boolean | string): FlagTemplate {
  const refused = new KeyspanError('HsmAttributeRefused', cannotSetMessage(name, value));
  let mask = 0;
  let flags = 0;
  for (const [flag, is] of Object.entries(parseFields(value, refused))) {
    if (!isFlagName(flag) || typeof is !== 'boolean') throw refused;
    mask = withFlag(mask, flag, true);
    flags = withFlag(flags, flag, is);
  }
  return { mask, flags };
}

function parseFields(value: boolean | string, refused: KeyspanError): object {
  try {
    const read: unknown = JSON.parse(String(value));
    if (typeof read === 'object' && read !== null && !Array.isArray(read)) return read;
  } catch {
    // reported below
  }
  throw refused;
}

/**
 * The label and attributes of a new key.
 * @throws KeyspanError HsmAttributeRefused
 */
function newKeyAttributes(key: {
  label: string;
  attributes?: GivenAttributes | undefined;
}): UnnamedKey {
  const given: Record<string, boolean> = {};
  const named: { -readonly [K in keyof UnnamedKey]: UnnamedKey[K] } = { label: key.label, given };
  for (const [name, value] of Object.entries(key.attributes ?? {})) {
    if (isFlagName(name)) given[name] = flagValue(name, value);
    else if (name === 'id') named.id = idBytes(String(value));
    else if (name === 'wrap-template') named.wrapTemplate = readTemplate(name, value);
    else if (name === 'unwrap-template') named.unwrapTemplate = readTemplate(name, value);
    else throw new KeyspanError('HsmAttributeRefused', refusalMessage(name, value));
  }
  return named;
}

const refusalMessage = (name: string, value: unknown): string =>
  isAttributeName(name) ? cannotSetMessage(name, value) : `Unknown attribute ${name}`;

/** Builds the record change that sets one attribute. */
function toRecordChange(name: string, value: boolean | string): RecordChange {
  if (isFlagName(name)) return { set: { name, value: flagValue(name, value) } };
  if (name === 'label') return { label: String(value) };
  if (name === 'id') return { id: idBytes(String(value)) };
  if (name === 'wrap-template') return { wrapTemplate: readTemplate(name, value) };
  if (name === 'unwrap-template') return { unwrapTemplate: readTemplate(name, value) };
  throw new KeyspanError('HsmAttributeRefused', refusalMessage(name, value));
}

/** The actions of crypto-users on keys. */
export function keyActions(context: UserContext) {
  return {
    ...lookups(context),
    ...creation(context),
    ...attributeChanges(context),
    ...deletionAndReplication(context),
    ...cryptography(context),
  } satisfies Partial<HsmSessionHandlers>;
}

function lookups({ sessions }: UserContext) {
  return {
    KeyFind: async ({ session: token, filter, after, limit = DEFAULT_PAGE, ...how }, call) => {
      const { cluster, session } = sessions.use(token);
      if (how.availabilityCheck !== false) await cluster.keys.requireAvailability(call);
      const asked = { attributes: filter?.attributes ?? {}, reference: filter?.reference };
      const page = { filter: asked, after, limit };
      if (how.verbose) {
        const { keys, total, more } = await cluster.keys.compare(session, page);
        if (keys.length > 0 || total === 0) {
          return { keys: keys.map(({ described }) => described), total, more };
        }
      }
      const { keys, total, more } = await cluster.keys.find(session, page, call);
      for (const key of keys) if ('reference' in key) session.cachedIds.set(key.reference, key.id);
      const brief = keys.flatMap((key) =>
        'reference' in key
          ? [{ 'key-reference': key.reference, attributes: { label: key.label } }]
          : [],
      );
      return { keys: brief, total, more };
    },
    KeyPublic: async ({ session: token, key }) => {
      const { cluster, session } = sessions.use(token);
      const { spki } = await cluster.keys.describe(session, key);
      if (!spki) throw new KeyspanError('HsmUsageRefused', 'the key has no public half');
      return { pem: encodePem('PUBLIC KEY', spki) };
    },
  } satisfies Partial<HsmSessionHandlers>;
}

/** The options that all key creation actions share. */
function creationOptions(params: {
  readonly sessionKey?: boolean | undefined;
  readonly availabilityCheck?: boolean | undefined;
  readonly share?: readonly string[] | undefined;
  readonly quorum?: KeyQuorum | undefined;
}): CreationOptions {
  const { sessionKey: isSession, share, quorum, availabilityCheck } = params;
  return { isSession, share, quorum, oneCopyIsEnough: availabilityCheck === false };
}

interface CreationOptions {
  readonly isSession: boolean | undefined;
  readonly share: readonly string[] | undefined;
  readonly quorum: KeyQuorum | undefined;
  readonly oneCopyIsEnough: boolean;
}

/**
 * CloudHSM's clients refuse to create a key on a single HSM, even if the cluster has only one. The
 * default cluster is exempt, because `up --hsms 1` asks for a single HSM on purpose.
 * @throws KeyspanError VaultNotDurable
 */
function requireTwoHsms(
  { record }: Pick<RunningCluster, 'record'>,
  { availabilityCheck, sessionKey }: Parameters<typeof creationOptions>[0],
): void {
  if (availabilityCheck !== true || sessionKey === true) return;
  if (record.origin === 'installation' || record.availability > 1) return;
  throw new KeyspanError('VaultNotDurable', 'the cluster has one HSM');
}

function creation(context: UserContext) {
  const { sessions } = context;
  /** A new key has no reference yet, so the audit line contains its label. */
  const make = async <T>(
    action: string,
    params: { readonly session: string } & Parameters<typeof creationOptions>[0],
    label: string,
    work: (login: Login) => Promise<T>,
  ): Promise<T> => {
    const login = sessions.use(params.session);
    const named = { login, key: JSON.stringify(label) };
    return await auditedKeyAction(context, action, named, async () => {
      requireTwoHsms(login.cluster, params);
      return await work(login);
    });
  };
  return {
    KeyGenerate: (params, call) =>
      make('key generate', params, params.key.label, async ({ cluster, session }) => {
        const { spec, key } = params;
        if (cluster.record.mode === 'FIPS') requireStrongSecret(spec);
        const asked = { spec, ...creationOptions(params) };
        const what = { key: newKeyAttributes(key), fields: asked };
        const work = (own: Call): Promise<KeyView> =>
          cluster.keys.create(session, 'key-generate', what, own);
        return { key: (await withKeyTimeout(call, work)).described };
      }),
    KeyGeneratePair: (params, call) =>
      make('key generate', params, params.privateKey.label, async ({ cluster, session }) => {
        const { spec, publicKey, privateKey } = params;
        const halves = {
          publicKey: newKeyAttributes(publicKey),
          privateKey: newKeyAttributes(privateKey),
        };
        const asked = { spec, ...creationOptions(params) };
        const made = await withKeyTimeout(
          call,
          (own) => cluster.keys.generatePair(session, halves, asked, own),
          spec.type,
        );
        return { publicKey: made.publicKey.described, privateKey: made.privateKey.described };
      }),
    KeyImport: (params, call) =>
      make('key import', params, params.key.label, async ({ cluster, session }) => {
        const { pem, type, key } = params;
        const asked = { der: derFromPem(pem), type, ...creationOptions(params) };
        const what = { key: newKeyAttributes(key), fields: asked };
        const work = (own: Call): Promise<KeyView> =>
          cluster.keys.create(session, 'key-import', what, own);
        return { key: (await withKeyTimeout(call, work)).described };
      }),
    KeyUnwrap: (params, call) =>
      make('key unwrap', params, params.key.label, async ({ cluster, session }) => {
        const { mechanism, data, kind, key, approval } = params;
        const wrappingId = await cluster.keys.resolve(session, params.wrapping, call);
        const asked = { wrappingId, mechanism, data, kind, approval, ...creationOptions(params) };
        const what = { key: newKeyAttributes(key), fields: asked };
        const work = (own: Call): Promise<KeyView> =>
          cluster.keys.create(session, 'key-unwrap', what, own);
        return { key: (await withKeyTimeout(call, work)).described };
      }),
  } satisfies Partial<HsmSessionHandlers>;
}

/** @throws KeyspanError HsmDataInvalid */
function derFromPem(pem: string): Uint8Array {
  const key = explainInput(
    () => readPublicKey(pem, { fromPrivateKey: true }),
    (reason) => new KeyspanError('HsmDataInvalid', `The public key cannot be read: ${reason}`),
  );
  return key.export({ format: 'der', type: 'spki' });
}

/** Runs and audits an action on a key. */
function auditedKeyAction<T>(
  { events }: Pick<UserContext, 'events'>,
  action: string,
  of: {
    readonly login: Pick<Login, 'session'> & { readonly cluster: ServedCluster };
    readonly key: string;
  },
  work: () => Promise<T>,
): Promise<T> {
  const { cluster, session } = of.login;
  const target = `${cluster.id} ${session.username} ${of.key}`;
  return audited({ events }, { action, target }, work);
}

function attributeChanges(context: UserContext) {
  const { sessions } = context;
  const change = async (
    action: string,
    params: { session: string; key: string },
    asked: Parameters<RunningCluster['keys']['change']>[2],
    call: Call,
  ): Promise<Record<string, never>> => {
    const { key } = params;
    const login = sessions.use(params.session);
    const { cluster, session } = login;
    const work = (): Promise<void> => cluster.keys.change(session, key, asked, call);
    await auditedKeyAction(context, action, { login, key }, work);
    return {};
  };
  return {
    KeySetAttribute: async (params, call) => {
      const { name, value, approval, key } = params;
      const { cluster, session } = sessions.use(params.session);
      if (name !== 'token') {
        const asked = { change: toRecordChange(name, value), approval };
        return await change('key set-attribute', params, asked, call);
      }
      if (!flagValue(name, value)) {
        throw new KeyspanError('HsmAttributeRefused', cannotSetMessage(name, value));
      }
      await withKeyTimeout(call, (own) => cluster.keys.keepSessionKey(session, key, own));
      return {};
    },
    KeyShare: async (params, call) => {
      const { username, approval } = params;
      const asked = { change: { share: [username] }, approval };
      return await change('key share', params, asked, call);
    },
    KeyUnshare: async (params, call) => {
      const { username, approval } = params;
      const asked = { change: { unshare: [username] }, approval };
      return await change('key unshare', params, asked, call);
    },
  } satisfies Partial<HsmSessionHandlers>;
}

function deletionAndReplication(context: UserContext) {
  const { sessions } = context;
  return {
    KeyDelete: async ({ session: token, key }, call) => {
      const login = sessions.use(token);
      const { cluster, session } = login;
      const work = (): Promise<void> => cluster.keys.delete(session, key, call);
      await auditedKeyAction(context, 'key delete', { login, key }, work);
      return {};
    },
    KeyReplicate: async ({ session: token, destination, key }, call) => {
      const from = sessions.use(token);
      const to = sessions.use(destination);
      const work = (own: Call): Promise<KeyView> => replicateKey(from, to, key, own);
      const { described } = await auditedKeyAction(
        context,
        'key replicate',
        { login: from, key },
        () => withKeyTimeout(call, work),
      );
      return { key: described };
    },
  } satisfies Partial<HsmSessionHandlers>;
}

export type Cryptography = 'KeyWrap' | 'KeySign' | 'KeyVerify';

export function cryptography<C extends ServedCluster>(
  context: LoginContext<C>,
): HsmSessionHandlers<Cryptography> {
  const { sessions } = context;
  return {
    KeyWrap: async ({ session: token, payload, wrapping, ...rest }, call) => {
      const login = sessions.use(token);
      const { cluster, session } = login;
      const names = [payload, wrapping] as const;
      const wrap = (): Promise<HsmResults['key-wrap']> =>
        cluster.keys.use(session, 'key-wrap', names, call, ([payloadId, wrappingId]) => ({
          ...rest,
          payloadId,
          wrappingId: wrappingId ?? payloadId,
        }));
      const { data, iv } = await auditedKeyAction(
        context,
        'key wrap',
        { login, key: payload },
        wrap,
      );
      return iv ? { data, iv } : { data };
    },
    // not async, because this runs thousands of times per second
    KeySign: (params, call) => {
      const { session: token, key, mechanism, data, digested = false, approval } = params;
      const { cluster, session } = sessions.use(token);
      return cluster.keys.use(session, 'sign', [key], call, ([keyId]) => ({
        keyId,
        mechanism,
        data,
        digested,
        allowWeakHash: params.allowWeakHash,
        approval,
      }));
    },
    KeyVerify: (params, call) => {
      const { session: token, key, mechanism, data, digested = false, signature } = params;
      const { cluster, session } = sessions.use(token);
      return cluster.keys.use(session, 'verify', [key], call, ([keyId]) => ({
        keyId,
        mechanism,
        data,
        digested,
        signature,
      }));
    },
  };
}
