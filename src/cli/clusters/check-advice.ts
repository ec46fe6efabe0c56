import { line } from '../../core/text/printable-text.js';
import { formatOptions, sh } from '../../core/text/shell-words.js';
import type { ClusterCheck, HsmCheck, LostKey } from '../../protocol/keyspan/repair-actions.js';
import { nameKmsKey } from '../../protocol/keyspan/key-actions.js';

/** Names the lost keys of a check that is not clean, and says what to do about each finding. */
export function advise(check: ClusterCheck, cluster: string | undefined): string[] {
  const { lostKeys = [], hsms } = check;
  const discardLost = sh`keyspan cluster discard-lost` + formatOptions({ cluster });
  const discardUnknown = sh`keyspan cluster discard-unknown --all` + formatOptions({ cluster });
  const repair = sh`keyspan cluster check --repair` + formatOptions({ cluster });
  const lines = lostKeys.map((one) => `lost: ${nameLostKey(one)}`);
  if (lostKeys.length > 0) {
    lines.push(
      "No repair brings these back. If Keyspan's database is an old copy, restore the current one.",
      ...new Set(lostKeys.map((one) => `Otherwise, ${giveUp(one, discardLost)}`)),
    );
  }
  if (hsms.some(({ unknown }) => unknown > 0)) {
    lines.push(`To destroy the unknown copies: ${discardUnknown}`);
  }
  if (lines.length === 0 || needsRepair(check)) {
    lines.push(`Repair is needed: ${repair}`);
  }
  return lines;
}

export function nameLostKey({ key, kind, token, kmsKeys = [] }: LostKey): string {
  if (kmsKeys.length > 0) {
    return line`${key}, material of the KMS key ${kmsKeys.map(nameKmsKey).join(' and ')}`;
  }
  if (!token) return line`${key}` + (kind === 'key' ? '' : ', the material of a KMS key');
  const part = kind === 'token' ? 'the label and PINs' : 'an object';
  return line`${key}, ${part} of the token ${token.label}`;
}

function giveUp({ kind, token }: LostKey, discard: string): string {
  if (kind === 'kms-material') return 'see what to do about each KMS key: keyspan key show KEY';
  if (kind !== 'token') return `give up the lost keys and objects: ${discard}`;
  return line`delete the token ${token?.label ?? ''} with all its objects: ` + discard;
}

function needsRepair({ scarce, buried, lost, lostKeys, hsms }: ClusterCheck): boolean {
  const differs = (hsm: HsmCheck): boolean =>
    hsm.missing > (lostKeys ? lost : 0) ||
    hsm.damaged + hsm.superseded + hsm.ahead + hsm.conflicting + hsm.toDiscard > 0 ||
    hsm.tokenDamage !== undefined;
  return scarce + buried > 0 || hsms.some(differs);
}
