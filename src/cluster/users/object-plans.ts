import { assert } from '../../core/assert.js';
import type { CallStep } from '../../core/call.js';
import type { HsmKeyId } from '../../core/ids.js';
import type { HsmFields } from '../../protocol/hsm/frames.js';
import type { CreatedKey } from '../../protocol/hsm/key-frames.js';
import type { ClusterSession } from '../sessions/cluster-session.js';

type NewKeyAttributes = HsmFields<'key-generate'>['key'];
/** A new key's attributes, before it has an id and a reference. */
export type UnnamedKey = Omit<NewKeyAttributes, 'keyId' | 'reference'>;
export interface UnnamedPair {
  readonly privateKey: UnnamedKey;
  readonly publicKey: UnnamedKey;
}

/** Operations that create one object. */
export type CreateOperation =
  | 'key-generate'
  | 'key-import'
  | 'key-unwrap'
  | 'object-create'
  | 'object-copy'
  | 'p11-derive';

/** The fields that the caller supplies for a create operation. */
export type CreateFields<Op extends CreateOperation | 'key-pair-generate'> = Omit<
  HsmFields<Op>,
  'key' | 'publicKey' | 'privateKey' | 'stamp'
> & {
  /** whether it is a session object, which exists on one HSM until the session ends */
  readonly isSession?: boolean | undefined;
  /** whether a copy on one HSM is enough */
  readonly oneCopyIsEnough?: boolean | undefined;
  /** whether CloudHSM's limits on the number of keys and certificates apply */
  readonly hasQuotas?: boolean | undefined;
};

/** An object to create. */
export interface ObjectRequest<Op extends CreateOperation> {
  readonly key: UnnamedKey;
  readonly fields: CreateFields<Op>;
  /** the ledger's purpose value; set for certificates and data objects */
  readonly purpose?: string | undefined;
}

/** The identifiers of a new object. */
export interface ObjectIds {
  readonly keyId: HsmKeyId;
  readonly reference: string;
}

/** How to create one object or a key pair. */
export interface ObjectPlan extends Pick<
  CreateFields<'key-generate'>,
  'isSession' | 'oneCopyIsEnough' | 'hasQuotas'
> {
  readonly count: number;
  readonly purpose?: string | undefined;
  /** the token keys from which it is derived, unwrapped or copied */
  readonly sources?: readonly HsmKeyId[] | undefined;
  /** has one HSM create the objects, in the user's session */
  readonly make: CallStep<{ names: readonly ObjectIds[]; stamp: number }, CreatedKey[]>;
}

export function planObject<Op extends CreateOperation>(
  session: ClusterSession,
  operation: Op,
  { key, purpose, fields: given }: ObjectRequest<Op>,
): ObjectPlan {
  const { oneCopyIsEnough, hasQuotas, isSession = false, ...rest } = given;
  const from = listSourceKeys(rest);
  const make: ObjectPlan['make'] = async ({ names: [name], stamp }, call) => {
    const fields = { ...rest, isSession, key: { ...key, ...name }, stamp };
    return [await session.run(operation, fields as unknown as HsmFields<Op>, call, ...from)];
  };
  const sources = from.flatMap((id) => (id === undefined || session.sessionKeys.has(id) ? [] : id));
  return { isSession, count: 1, oneCopyIsEnough, hasQuotas, purpose, sources, make };
}

/** The public key comes first. Both keys become live together. */
export function planPair(
  session: ClusterSession,
  halves: UnnamedPair,
  { oneCopyIsEnough, hasQuotas, ...rest }: CreateFields<'key-pair-generate'>,
): ObjectPlan {
  const make: ObjectPlan['make'] = async ({ names: [a, b], stamp }, call) => {
    const publicKey = { ...halves.publicKey, ...(a as ObjectIds) };
    const privateKey = { ...halves.privateKey, ...(b as ObjectIds) };
    const made = await session.run(
      'key-pair-generate',
      { ...rest, publicKey, privateKey, stamp },
      call,
    );
    assert(made.publicKey, 'both halves of the pair were requested');
    return [made.publicKey, made.privateKey];
  };
  return { isSession: rest.isSession, count: 2, oneCopyIsEnough, hasQuotas, make };
}

/** Lists the existing keys that an operation uses, which the HSM must have. */
function listSourceKeys(fields: object): [HsmKeyId?, HsmKeyId?] {
  const { wrappingId, baseId, fromId, hkdf } = fields as Readonly<
    Record<'wrappingId' | 'baseId' | 'fromId', HsmKeyId | undefined>
  > &
    Pick<HsmFields<'p11-derive'>, 'hkdf'>;
  return [wrappingId ?? baseId ?? fromId, hkdf?.saltId];
}
