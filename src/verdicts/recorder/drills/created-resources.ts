// Tells the requests that only remove what their run has created from those that are its work.
import type { Counts } from '../../../core/counts.js';
import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import { AWS_REMOVALS } from '../../../protocol/keyspan/drill/call-kinds.js';

export type Fields = Readonly<Record<string, unknown>>;

const CREATES = /:(?:Create|ReplicateKey|CopyBackup)/;

/** The fields that name a resource. A removal is about the first one that it has. */
const NAMES = [
  'GrantId',
  'GrantToken',
  'AliasName',
  'HsmId',
  'EniId',
  'EniIp',
  'BackupId',
  'KeyId',
  'Arn',
  'CustomKeyStoreId',
  'ClusterId',
  'ResourceId',
];
/** The fields of a result that describe the new resource, and those of them that name it. */
const DESCRIPTIONS: Readonly<Record<string, readonly string[]>> = {
  KeyMetadata: ['KeyId', 'Arn'],
  ReplicaKeyMetadata: ['Arn'],
  Hsm: ['HsmId', 'EniId', 'EniIp'],
  Cluster: ['ClusterId'],
};

function listNewNames(params: Fields, result: Fields): unknown[] {
  const described = Object.entries(DESCRIPTIONS).flatMap(([field, names]) =>
    names.map((name) => (result[field] as Fields | undefined)?.[name]),
  );
  return [params['AliasName'], ...NAMES.map((name) => result[name]), ...described];
}

export class CreatedResources {
  readonly #names = new BoundedMap<true>(LIMITS.drill_new_resources_max);
  readonly #cleanUps = new Map<string, number>();

  get cleanUps(): Counts {
    return Object.fromEntries(this.#cleanUps);
  }

  /** Is told of each change of KMS or CloudHSM that has succeeded. */
  note(call: string, params: Fields, result: Fields): void {
    if (CREATES.test(call)) {
      for (const name of listNewNames(params, result)) {
        if (typeof name === 'string') this.#names.set(name, true);
      }
    }
    if (!AWS_REMOVALS.test(call)) return;
    const name = NAMES.map((field) => params[field]).find((value) => typeof value === 'string');
    if (name === undefined || !this.#names.has(name)) return;
    this.#cleanUps.set(call, (this.#cleanUps.get(call) ?? 0) + 1);
  }
}
