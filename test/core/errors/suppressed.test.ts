// Each interface answers with the error of the work, even if its clean-up has failed too.
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { AuditedService } from '../../../src/audit/audited-service.js';
import { publicError } from '../../../src/aws/endpoint/response.js';
import { toS3Error } from '../../../src/aws/s3/errors.js';
import { toXksRefusal } from '../../../src/aws/xks-proxy/failure.js';
import { KeyspanError } from '../../../src/core/errors.js';
import { withFile } from '../../../src/core/text/input-file.js';
import { encodeError } from '../../../src/machines/peers/messages.js';
import { serveAction } from '../../../src/operator/json-actions.js';
import { returnValue } from '../../../src/pkcs11/server/failure.js';
import { describeError } from '../../../src/terminal/output.js';

const ignore = () => undefined;
const log = { error: ignore, isLevelEnabled: ignore };

function failCleanUp(): never {
  throw new Error('the clean-up has failed');
}

function throwWithCleanUps(error: Error, count: number): never {
  using stack = new DisposableStack();
  for (let at = 0; at < count; at++) stack.defer(failCleanUp);
  throw error;
}

function refuseAwsRequest(error: unknown): unknown {
  const steps = { publicError: (cause) => publicError(cause), isKnown: ignore };
  const more = { principalId: ignore, isReadOnly: ignore };
  const events = { apiCallEvent: ignore };
  return new AuditedService({ ...steps, ...more }, { events, log }).refused({ call: {} }, error);
}

async function refuseOperator(thrown: unknown): Promise<unknown> {
  const { promise, resolve } = Promise.withResolvers();
  const req = Object.assign(Readable.from([Buffer.from('{}')]), { method: 'POST', headers: {} });
  await serveAction({ req, writeHead: ignore, end: resolve }, () => Promise.reject(thrown), {
    log,
  });
  return await promise;
}

const refuseFile = (thrown: unknown): Promise<unknown> =>
  Promise.try(() => withFile('a', 'written', () => throwWithCleanUps(thrown, 0))).catch(String);

test.each<[string, (error: unknown) => unknown]>([
  ["AWS's APIs", (error) => refuseAwsRequest(error).code],
  ['S3', (error) => toS3Error(error).code],
  ['the XKS proxy', (error) => toXksRefusal(error).message],
  ['PKCS #11', returnValue],
  ['the operator socket and the console', refuseOperator],
  ['other machines', encodeError],
  ['commands and kits', describeError],
  ["the library's files", refuseFile],
])('%s', async (_, answer) => {
  const error = new KeyspanError('ThrottlingException');
  const suppressing = await Promise.try(throwWithCleanUps, error, 2).catch((thrown) => thrown);
  expect(suppressing).toBeInstanceOf(SuppressedError);
  expect(await answer(suppressing)).toEqual(await answer(error));
  expect(await answer(suppressing)).not.toEqual(await answer(new Error('unexpected')));
});
