// A seed cannot change a token's PIN, because that takes the old one. It remembers the PINs that it
// gave, to tell an edited file, which it refuses, from a PIN that was changed on the token.
import { isDeepStrictEqual } from 'node:util';
import type { TokenSpec } from '../../protocol/keyspan/token-specs.js';
import { object, oneOf, text } from '../../protocol/schema.js';
import {
  cannotFollow,
  chooseStep,
  isLayerMode,
  seedMemorySchema,
  toMemory,
  type SeedMode,
  type SeedReport,
} from '../../protocol/seed-rule.js';
import { changeValue } from '../../store/change.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Sealer } from '../../store/sealed.js';
import type { Store } from '../../store/store.js';
import { decodeValue, encodeValue } from '../../store/value.js';

const VERSION = 1;
/** It is stored by label. With another serial number, it is about a token that has been deleted. */
const recordSchema = object({
  v: oneOf(VERSION),
  serial: text({ max: 64 }),
  seeded: seedMemorySchema,
});

export type PinField = 'pin' | 'soPin';

export interface ExistingToken {
  readonly serial: string;
  /** @returns undefined if no HSM can serve the token */
  readonly accepts: (field: PinField, pin: string) => Promise<boolean | undefined>;
}

export interface PinParts {
  readonly store: Store;
  readonly sealer: Sealer;
}

export interface CheckedPins {
  readonly report: SeedReport;
  /** the PINs that the token does not have, where no earlier seed is known to have given one */
  readonly differing: readonly PinField[];
  readonly remember: () => Promise<void>;
}

const REMEDIES = {
  pin: 'Put the earlier PIN back into the seed, or run `keyspan token change-pin` first.',
  soPin: 'Put the earlier SO PIN back into the seed, or change it on the token first.',
};

/** @throws KeyspanError KeyspanConfig if the file has changed a PIN, and the token has not */
export async function checkPins(
  { store, sealer }: PinParts,
  spec: TokenSpec,
  { serial, accepts }: ExistingToken,
  mode: SeedMode | undefined,
): Promise<CheckedPins> {
  const path = KEYSPACE.seededToken(spec.label);
  const entry = await store.get(path);
  const record = entry && decodeValue(entry.value, recordSchema);
  const given = new Map(record?.serial === serial ? record.seeded.given : []);
  const dropsSoPin = spec.soPin === undefined && !isLayerMode(mode);
  const kept = dropsSoPin && given.delete('soPin') ? ['soPin'] : [];
  const differing: PinField[] = [];
  for (const field of ['pin', 'soPin'] as const) {
    const pin = spec[field];
    if (pin === undefined) continue;
    const wanted = sealer.fingerprint(Buffer.from(pin), `${path}/${serial}/${field}`);
    const last = given.get(field);
    // only a login can tell the current value
    if (!chooseStep({ last, wanted, current: undefined })) continue;
    const isAccepted = await accepts(field, pin);
    if (isAccepted) given.set(field, wanted);
    if (isAccepted !== false) continue;
    const reason = `The token ${spec.label} has another PIN. ${REMEDIES[field]}`;
    if (last !== undefined) throw cannotFollow(field, reason);
    differing.push(field);
  }
  const seeded = toMemory(given);
  const remember = async (): Promise<void> => {
    if (isDeepStrictEqual(record, { v: VERSION, serial, seeded })) return;
    await changeValue(store, path, () => encodeValue(VERSION, { serial, seeded }));
  };
  return { report: { entry: `token/${spec.label}`, kept }, differing, remember };
}
