// A job that moves records to a new key, with one way of handling an error that SDKs do not retry.
import { writeProgram } from './kms-program.js';

/** What a job does with such an error. Each is the body of a function that gets `error`. */
export interface Handling {
  /** DescribeKey of the alias has failed */
  readonly lookUp?: string;
  /** the ReEncrypt of a record has failed. `move` repeats it */
  readonly move?: string;
  /** if set, the job deletes the alias, and CreateAlias has failed. `point` repeats it */
  readonly replace?: string;
  /** any error has ended the job */
  readonly end?: string;
}

export const RETHROW = 'throw error;';

export const ROTATION_SEED = { keys: [{ aliases: ['current'] }, { aliases: ['orders'] }] };

export function writeRotationJob(records: number, handling: Handling): string[] {
  const { lookUp = RETHROW, move = RETHROW, end = 'console.error(error.name);' } = handling;
  const moveAlias = handling.replace
    ? `await kms.deleteAlias({ AliasName });
      const point = (TargetKeyId) => kms.createAlias({ AliasName, TargetKeyId });
      await point(next).catch(async (error) => { ${handling.replace} });`
    : 'await kms.updateAlias({ AliasName, TargetKeyId: next });';
  return writeProgram(`
    const AliasName = 'alias/current';
    const createKey = async () => (await kms.createKey({})).KeyMetadata.KeyId;
    const findKey = async (KeyId) => (await kms.describeKey({ KeyId })).KeyMetadata.KeyId;
    let old, next;
    try {
      await findKey('alias/orders').catch(async (error) => { ${lookUp} });
      old = await findKey('alias/current');
      next = await createKey();
      ${moveAlias}
      for (let record = 0; record < ${records}; record += 1) {
        const { CiphertextBlob } = await kms.encrypt({ KeyId: old, Plaintext: Buffer.of(record) });
        const move = () => kms.reEncrypt({ CiphertextBlob, DestinationKeyId: 'alias/orders' });
        await move().catch(async (error) => { ${move} });
      }
      if (!globalThis.keepsOldKey) await kms.scheduleKeyDeletion({ KeyId: old });
    } catch (error) {
      process.exitCode = 1;
      ${end}
    }`);
}
