import type { Session } from '../../../src/hsm/authority/authority.js';
import type { KeyObject, KeyRecord } from '../../../src/hsm/authority/records.js';
import {
  defaultFlags,
  isKeyClass,
  withFlag,
  type FlagName,
  type ObjectClass,
} from '../../../src/protocol/hsm/objects.js';
import { newKeyRecord } from './in-process-hsm.js';

export const makeSession = (username: string, role: Session['role'] = 'crypto-user'): Session => ({
  id: 1,
  username,
  role,
});

/**
 * The record of an object that alice owns and has shared with bob. Flags that are not given get
 * CloudHSM's defaults.
 */
export function objectRecord(
  keyClass: ObjectClass,
  flags: Partial<Record<FlagName, boolean>> = {},
  more: Partial<KeyObject> = {},
): KeyRecord {
  let all = isKeyClass(keyClass) ? defaultFlags(keyClass) : withFlag(0, 'private', true);
  for (const [name, value] of Object.entries(flags)) all = withFlag(all, name as FlagName, value);
  const object: KeyObject = {
    class: keyClass,
    type: 'aes',
    reference: '0x0000000000000001',
    flags: all,
    id: new Uint8Array(0),
    length: 32,
    manage: 0,
    use: 0,
    ...more,
  };
  const record = { owner: 'alice', sharedWith: ['bob'], kind: 'object', object } as const;
  return newKeyRecord({ version: 2, ...record });
}
