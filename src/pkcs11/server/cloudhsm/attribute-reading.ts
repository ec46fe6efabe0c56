import { getAttribute } from '../../../cluster/objects/attribute-values.js';
import type { KnownObject, Unreadable } from '../../../cluster/objects/known-object.js';
import { CKA, CKK } from '../../../core/pkcs11.js';
import type { P11Value } from '../../../protocol/p11/attributes.js';
import { flagNamed } from '../template.js';
import { findColumn, findKeyCategory, getCell } from './attribute-tables.js';

/** Like `getAttribute`, but as AWS's library answers. */
export function readAsLibrary(key: KnownObject, type: number): P11Value | Unreadable {
  const { object } = key.info;
  const column = findColumn('C_GetAttributeValue', findKeyCategory(object.class, object.type));
  if (!column) return getAttribute(key, type);
  if (getCell(column, type) !== 'allowed') return 'absent';
  const flag = flagNamed(type);
  if (flag) return key.has(flag);
  if (type === CKA.CHECK_VALUE && object.check) return object.check;
  if (object.curve === 'ed25519' && type === CKA.KEY_TYPE) return CKK.EC;
  // not the point, but the whole SubjectPublicKeyInfo
  if (object.curve === 'ed25519' && type === CKA.EC_POINT) return object.public;
  return getAttribute(key, type);
}
