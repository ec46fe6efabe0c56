// What applications do to S3 objects, through AWS's SDK.
import { S3 } from '@aws-sdk/client-s3';
import { assert, expect } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { textOf, uploadParts, withKms } from '../aws/s3-scene.js';
import {
  isSafe,
  listNames,
  listSafe,
  newVersion,
  put,
  remove,
  type Home,
  type Model,
  type Steps,
  type Version,
} from './contents-model.js';
import type { RealInstallation } from './real-installation.js';
import { pick } from './run-model.js';
import type { Place } from './two-homes.js';

const Bucket = 'letters';
const NAMES = ['a', 'b', 'c'];
const KILL_POINTS = ['object.written', 'object.committed'];

async function withS3<T>(real: RealInstallation, work: (s3: S3) => Promise<T>): Promise<T> {
  const endpoint = (await real.daemon.status()).endpoints.aws;
  assert(endpoint);
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const s3 = new S3({ endpoint, region: 'us-east-1', credentials, maxAttempts: 1 });
  return await work(s3).finally(() => s3.destroy());
}

function newBody(model: Model): { version: Version; Body: string } {
  const version = newVersion(model);
  const Body = `letter ${version}`;
  model.bodies.set(version, Body);
  return { version, Body };
}

/** Also has KMS create the key `aws/s3`, so that every database of the history lists it. */
export async function createBucket({ home, real }: Place<Home>, model: Model): Promise<void> {
  const { version, Body } = newBody(model);
  await withS3(real, async (s3) => {
    await s3.createBucket({ Bucket });
    await s3.putObject({ Bucket, Key: 'a', Body, ...withKms() });
  });
  put(home, 'objects', ['a', version]);
}

export async function writeObject({ home, real }: Place<Home>, choice: number, model: Model) {
  const { version, Body } = newBody(model);
  const object = { Bucket, Key: pick(NAMES, choice), ...pick([{}, withKms()], choice) };
  await withS3(real, (s3) => s3.putObject({ ...object, Body }));
  put(home, 'objects', [object.Key, version]);
}

export const OBJECT_STEPS: Steps = {
  'write an object': { weight: 4, run: writeObject },
  'copy an object': {
    isPossible: (home, model) => listSafe(model, home, 'objects').length > 0,
    async run({ home, real }, choice, model) {
      const [source, sourceVersion] = pick(listSafe(model, home, 'objects'), choice);
      const Key = pick(
        NAMES.filter((name) => name !== source),
        Math.floor(choice / NAMES.length),
      );
      await withS3(real, (s3) => s3.copyObject({ Bucket, Key, CopySource: `${Bucket}/${source}` }));
      const version = newVersion(model);
      model.bodies.set(version, model.bodies.get(sourceVersion) ?? expect.unreachable());
      put(home, 'objects', [Key, version]);
    },
  },
  'delete an object': {
    weight: 2,
    isPossible: (home) => listNames(home, 'objects').length > 0,
    async run({ home, real }, choice) {
      const Key = pick(listNames(home, 'objects'), choice);
      await withS3(real, (s3) => s3.deleteObject({ Bucket, Key }));
      remove(home, 'objects', Key);
    },
  },
  'upload a part': {
    weight: 2,
    isPossible: (home) => listNames(home, 'uploads').length < 2,
    async run({ home, real }, choice, model) {
      const { version, Body } = newBody(model);
      const object = { Bucket, Key: pick(NAMES, choice) };
      const completion = await withS3(real, (s3) => uploadParts(s3, object, [Body]));
      model.completions.set(version, completion);
      put(home, 'uploads', [version, version]);
    },
  },
  'complete an upload': {
    weight: 2,
    isPossible: (home, model) => listSafe(model, home, 'uploads').length > 0,
    async run({ home, real }, choice, model) {
      const [name, version] = pick(listSafe(model, home, 'uploads'), choice);
      const completion = model.completions.get(version);
      assert(completion?.Key);
      await withS3(real, (s3) => s3.completeMultipartUpload(completion));
      home.database.contents.uploads.delete(name);
      put(home, 'objects', [completion.Key, version]);
    },
  },
  'abort an upload': {
    isPossible: (home) => listNames(home, 'uploads').length > 0,
    run: (place, choice, model) =>
      abortUpload(place, model, pick(listNames(place.home, 'uploads'), choice)),
  },
  'kill the daemon while it writes an object': {
    async run({ home, real }, choice, model) {
      const { version, Body } = newBody(model);
      const [Key, operation] = [pick(NAMES, choice), pick(KILL_POINTS, choice)];
      const rule = { operation, when: 'after', nth: 1, times: 1, action: { do: 'crash' } };
      await callOperator(real.daemon.home, 'FaultAdd', { hsm: 'daemon', rule });
      const write = withS3(real, (s3) => s3.putObject({ Bucket, Key, Body }));
      await expect(write).rejects.toMatchObject({ code: 'ECONNRESET' });
      await real.killAndRestart();
      home.snapshots = [];
      if (operation === 'object.committed') put(home, 'objects', [Key, version]);
    },
  },
};

async function abortUpload({ home, real }: Place<Home>, model: Model, name: string) {
  const { Key, UploadId } = model.completions.get(name) ?? expect.unreachable();
  await withS3(real, (s3) => s3.abortMultipartUpload({ Bucket, Key, UploadId }));
  remove(home, 'uploads', name);
}

/** An object that was given up may be unreadable, but it never has another object's body. */
export async function checkObjects({ name, home, real }: Place<Home>, model: Model) {
  await withS3(real, async (s3) => {
    const { Contents = [] } = await s3.listObjectsV2({ Bucket });
    expect(Contents.map(({ Key }) => Key)).toEqual(listNames(home, 'objects').sort());
    const { Uploads = [] } = await s3.listMultipartUploads({ Bucket });
    expect(Uploads).toHaveLength(listNames(home, 'uploads').length);
    for (const [Key, version] of home.database.contents.objects) {
      const read = await textOf(s3.getObject({ Bucket, Key })).catch((error: Error) => error.name);
      const allowed = [model.bodies.get(version)];
      if (!isSafe(model, home, version)) allowed.push('InternalError');
      expect(read, `the ${name}'s object ${Key}`).toBeOneOf(allowed);
    }
  });
}

export async function emptyBucket(place: Place<Home>, model: Model): Promise<void> {
  const { home, real } = place;
  for (const name of listNames(home, 'uploads')) await abortUpload(place, model, name);
  for (const Key of listNames(home, 'objects')) {
    await withS3(real, (s3) => s3.deleteObject({ Bucket, Key }));
    remove(home, 'objects', Key);
  }
}
