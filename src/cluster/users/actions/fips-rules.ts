// Tells a check what HSM users have done that a cluster in FIPS mode would have refused.
import type { ServedCluster } from '../../served-cluster.js';
import type { Call, RuleBreach } from '../../../core/call.js';
import { HASHES } from '../../../core/cryptography/hashes.js';
import type { FIPS_RULES } from '../../../protocol/rules/call-rules.js';
import { describeWeakHash, isShortSecret, SECRET_MIN_BYTES } from '../../../protocol/rules/fips.js';
import type { DescribedKey } from '../../../protocol/hsm/session-results.js';
import type {
  HsmSessionAction,
  HsmSessionParams,
  HsmSessionResults,
} from '../../../protocol/hsm/session.js';
import type { HsmSessionHandlers, LoginContext } from './user-context.js';

interface FipsBreach extends RuleBreach {
  readonly rule: keyof typeof FIPS_RULES;
}

type Detector<A extends HsmSessionAction> = (
  params: HsmSessionParams<A>,
  result: HsmSessionResults[A],
) => FipsBreach[];

const ED25519: FipsBreach = { rule: 'fips-ed25519', subject: 'an Ed25519 key' };
const DES3: FipsBreach = { rule: 'fips-des3', subject: 'a triple DES key' };
const SHORT_SECRET: FipsBreach = {
  rule: 'fips-short-secret',
  subject: `a generic secret of less than ${SECRET_MIN_BYTES} bytes`,
};

function checkNewKey({ attributes }: DescribedKey): FipsBreach[] {
  if (attributes['curve'] === 'ed25519') return [ED25519];
  return attributes['key-type'] === 'des3' ? [DES3] : [];
}

function checkWrapping(use: 'wrap' | 'unwrap', { name }: { name: string }): FipsBreach[] {
  if (name !== 'rsa-pkcs') return [];
  return [{ rule: 'fips-rsa-pkcs', subject: `key ${use} rsa-pkcs`, advice: 'Use rsa-oaep.' }];
}

const checkEdwards = ({ name }: { name: string }): FipsBreach[] =>
  name === 'ed25519' || name === 'ed25519ph' ? [ED25519] : [];

const checkSigning: Detector<'KeySign'> = ({ mechanism, allowWeakHash }, { signature }) => {
  if (mechanism.name !== 'ecdsa') return checkEdwards(mechanism);
  if (allowWeakHash || !mechanism.hash) return [];
  const hashBytes = HASHES[mechanism.hash].bytes;
  const weakness = describeWeakHash({ hashBytes, keyBytes: signature.length / 2 });
  return weakness ? [{ rule: 'fips-weak-hash', ...weakness }] : [];
};

const DETECTORS: { readonly [A in HsmSessionAction]?: Detector<A> } = {
  KeyGenerate: ({ spec }, { key }) => (isShortSecret(spec) ? [SHORT_SECRET] : checkNewKey(key)),
  KeyGeneratePair: (_params, { publicKey }) => checkNewKey(publicKey),
  KeyImport: (_params, { key }) => checkNewKey(key),
  KeyUnwrap: ({ mechanism }, { key }) => [
    ...checkWrapping('unwrap', mechanism),
    ...checkNewKey(key),
  ],
  KeyWrap: ({ mechanism }) => checkWrapping('wrap', mechanism),
  KeySign: checkSigning,
  KeyVerify: ({ mechanism }) => checkEdwards(mechanism),
};

type AnyHandler = (params: { readonly session: string }, call: Call) => Promise<object>;
type AnyDetector = (params: object, result: object) => FipsBreach[];

/** Returns the handlers, which then also report the rules that a successful request has broken. */
export function reportFipsRules<
  Handlers extends Partial<HsmSessionHandlers>,
  C extends ServedCluster,
>(handlers: Handlers, { sessions, events }: LoginContext<C>): Handlers {
  const wrap =
    (action: string, handler: AnyHandler, detect: AnyDetector): AnyHandler =>
    (params, call) => {
      const { cluster, session } = sessions.use(params.session);
      // any other cluster already has the mode that its creator would get on AWS
      if (cluster.record.origin !== 'installation') return handler(params, call);
      const request = { action, caller: session.username, requestId: call.requestId };
      return handler(params, call).then((result) => {
        for (const breach of detect(params, result)) {
          events.breachEvent({ ...request, breach });
        }
        return result;
      });
    };
  const entries = Object.entries(handlers).map(([action, handler]) => {
    const detect = DETECTORS[action as HsmSessionAction] as AnyDetector | undefined;
    return [action, detect ? wrap(action, handler as AnyHandler, detect) : handler];
  });
  return Object.fromEntries(entries) as Handlers;
}
