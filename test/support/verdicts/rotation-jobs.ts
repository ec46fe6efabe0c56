// A job that moves records to a new key, with one way of handling an error that SDKs do not retry.
import { writeProgram } from './kms-program.js';

/** What a job does with such an error. Each is the body of a function that gets `error`. */
export interface Handling {
  /** DescribeKey of the alias has failed */
  readonly lookUp?: string;
  /** the ReEncrypt of a record has failed. `move` repeats it */
  readonly move?: string;
  /** any error has ended the job */
  readonly end?: string;
}

const RETHROW = 'throw error;';

export const ROTATION_SEED = { keys: [{ aliases: ['current'] }, { aliases: ['orders'] }] };

export function writeRotationJob(records: number, handling: Handling): string[] {
  const { lookUp = RETHROW, move = RETHROW, end = 'console.error(error.name);' } = handling;
  return writeProgram(`
    const createKey = async () => (await kms.createKey({})).KeyMetadata.KeyId;
    const findKey = async (KeyId) => (await kms.describeKey({ KeyId })).KeyMetadata.KeyId;
    let old, next;
    try {
      await findKey('alias/orders').catch(async (error) => { ${lookUp} });
      old = await findKey('alias/current');
      next = await createKey();
      await kms.updateAlias({ AliasName: 'alias/current', TargetKeyId: next });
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
