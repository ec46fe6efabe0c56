import { hash } from 'node:crypto';
import { QueryAnswer } from '../../aws/query-client.js';
import type { AccountOperation, AccountScene } from '../account-scene.js';
import { capture, change, valueOrCode, type Step, type Table } from '../operations.js';
import { RESTORE } from '../saved-states.js';

const OBJECT = '/old/report';
const FIRST_PART = 'the first part';

const send = (action: string, step: Step<AccountScene>): AccountOperation =>
  change(action, step, { actions: [`s3:${action}`], conflicts: ['OperationAborted'] });

const request = (action: string, line: string, body = '', headers = {}): AccountOperation =>
  send(action, ({ endpoints }) => endpoints.s3(line, body, headers));

async function list({ endpoints }: AccountScene, line: string, element: string): Promise<string[]> {
  return new QueryAnswer(await endpoints.s3(line)).all(element);
}

/** Creates the bucket again if it is gone, because anything left of it shows only then. */
const describeBucket = (bucket: string) => async (scene: AccountScene) => {
  const { endpoints } = scene;
  const { error } = await capture(endpoints.s3(`GET /${bucket}?location`));
  if (error) await endpoints.s3(`PUT /${bucket}`);
  return {
    error,
    versions: await list(scene, `GET /${bucket}?versions`, 'Key'),
    uploads: await list(scene, `GET /${bucket}?uploads`, 'Key'),
    versioning: await list(scene, `GET /${bucket}?versioning`, 'Status'),
    tags: await valueOrCode(list(scene, `GET /${bucket}?tagging`, 'Key')),
    object: await valueOrCode(endpoints.s3(`GET /${bucket}/report`)),
    objectTags: await valueOrCode(list(scene, `GET /${bucket}/report?tagging`, 'Key')),
  };
};

const TAGS = '<Tagging><TagSet><Tag><Key>new</Key><Value>a</Value></Tag></TagSet></Tagging>';
const VERSIONING = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
const PUT = send('PutObject', ({ endpoints }, place) =>
  endpoints.s3(`PUT ${OBJECT}`, `text ${place}`),
);
const DELETE_BUCKET = request('DeleteBucket', 'DELETE /old');

const EMPTY_BUCKET: Table<AccountScene> = {
  name: 'an empty bucket',
  observe: describeBucket('old'),
  operations: [DELETE_BUCKET, request('PutBucketVersioning', 'PUT /old?versioning', VERSIONING)],
  against: [
    PUT,
    request('CreateMultipartUpload', `POST ${OBJECT}?uploads`),
    request('PutBucketTagging', 'PUT /old?tagging', TAGS),
    request('CreateBucket', 'PUT /old'),
  ],
};

const REENCRYPT = send('UpdateObjectEncryption', ({ endpoints, ids }) => {
  const key = `<SSE-KMS><KMSKeyArn>${ids.KeyArn}</KMSKeyArn></SSE-KMS>`;
  return endpoints.s3(`PUT ${OBJECT}?encryption`, `<ObjectEncryption>${key}</ObjectEncryption>`);
});

const ONE_OBJECT: Table<AccountScene> = {
  name: 'an object',
  async prepare(scene) {
    await scene.createKey();
    await scene.endpoints.s3(`PUT ${OBJECT}`, 'old text', { 'x-amz-tagging': 'old=a' });
    await scene.endpoints.s3('PUT /old/source', 'copied text');
  },
  observe: describeBucket('old'),
  operations: [PUT, request('DeleteObject', `DELETE ${OBJECT}`)],
  against: [
    request(
      'DeleteObjects',
      'POST /old?delete',
      '<Delete><Object><Key>report</Key></Object></Delete>',
    ),
    request('CopyObject', `PUT ${OBJECT}`, '', { 'x-amz-copy-source': '/old/source' }),
    request('PutObjectTagging', `PUT ${OBJECT}?tagging`, TAGS),
    request('DeleteObjectTagging', `DELETE ${OBJECT}?tagging`),
    REENCRYPT,
  ],
};

const onUpload = (action: string, line: string, body = '', headers = {}): AccountOperation =>
  send(action, ({ endpoints, ids }) => endpoints.s3(line + ids.UploadId, body, headers));

const PART = `PUT ${OBJECT}?partNumber=1&uploadId=`;
const ETAG = hash('md5', FIRST_PART);
const LISTED_PART = `<Part><PartNumber>1</PartNumber><ETag>${ETAG}</ETag></Part>`;

const MULTIPART_UPLOAD: Table<AccountScene> = {
  name: 'a multipart upload',
  async prepare(scene) {
    [scene.ids.UploadId] = await list(scene, `POST ${OBJECT}?uploads`, 'UploadId');
    await scene.endpoints.s3(PART + scene.ids.UploadId, FIRST_PART);
    await scene.endpoints.s3('PUT /old/source', 'copied text');
  },
  observe: describeBucket('old'),
  operations: [
    onUpload(
      'CompleteMultipartUpload',
      `POST ${OBJECT}?uploadId=`,
      `<CompleteMultipartUpload>${LISTED_PART}</CompleteMultipartUpload>`,
    ),
    onUpload('AbortMultipartUpload', `DELETE ${OBJECT}?uploadId=`),
  ],
  against: [
    onUpload('UploadPart', PART, 'another part'),
    onUpload('UploadPartCopy', PART, '', { 'x-amz-copy-source': '/old/source' }),
  ],
};

const PUT_INTO_NEWER = request('PutObject', 'PUT /newer/report', 'text');

const NEWER_BUCKET: Table<AccountScene> = {
  name: 'a bucket that a restore removes',
  prepare: ({ endpoints }) => endpoints.s3('PUT /newer'),
  observe: describeBucket('newer'),
  operations: [PUT_INTO_NEWER, request('CreateMultipartUpload', 'POST /newer/report?uploads')],
  against: [RESTORE],
  regressions: [[RESTORE, PUT_INTO_NEWER, 'call of store commit user-table #1']],
};

const encrypted = (action: string, line: string, body = ''): AccountOperation => ({
  ...send(action, ({ endpoints, ids }) =>
    endpoints.s3(line, body, {
      'x-amz-server-side-encryption': 'aws:kms',
      'x-amz-server-side-encryption-aws-kms-key-id': ids.KeyId,
    }),
  ),
  // KMS answers with the second error if the HSM key goes while a request is on its way to the HSM
  conflicts: ['OperationAborted', 'KMS.KMSInvalidStateException'],
});

const PUT_ENCRYPTED = encrypted('PutObject', `PUT ${OBJECT}`, 'text');

const NEWER_KEY: Table<AccountScene> = {
  name: 'an upload whose KMS key a restore removes',
  prepare: (scene) => scene.createKey(),
  observe: describeBucket('old'),
  operations: [PUT_ENCRYPTED, encrypted('CreateMultipartUpload', `POST ${OBJECT}?uploads`)],
  against: [RESTORE],
  regressions: [[PUT_ENCRYPTED, RESTORE, 'call of store get s3 #2']],
};

const NEWER_MATERIAL: Table<AccountScene> = {
  name: 'an upload whose key rotation a restore undoes',
  prepare: ({ endpoints, ids }) => endpoints.kms('RotateKeyOnDemand', { KeyId: ids.KeyId }),
  observe: describeBucket('old'),
  operations: [PUT_ENCRYPTED],
  against: [RESTORE],
  regressions: [[PUT_ENCRYPTED, RESTORE, 'call of store get s3 #2']],
};

export const S3_TABLES = [
  EMPTY_BUCKET,
  ONE_OBJECT,
  MULTIPART_UPLOAD,
  NEWER_BUCKET,
  NEWER_KEY,
  NEWER_MATERIAL,
];
