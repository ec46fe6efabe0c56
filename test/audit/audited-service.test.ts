// @module-tag disk
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, test } from 'vitest';
import type { ApiCaller } from '../../src/audit/api-call.js';
import { AuditLog } from '../../src/audit/audit-log.js';
import { AuditedService, type ServiceSteps } from '../../src/audit/audited-service.js';
import { Events } from '../../src/audit/events.js';
import { systemClock } from '../../src/core/clock.js';
import { deadlineIn } from '../../src/core/deadline.js';
import { KeyspanError } from '../../src/core/errors.js';
import { newRequestId } from '../../src/core/ids.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

interface Request {
  readonly params: { readonly UserName: string };
  readonly resource: string;
}
type Steps = ServiceSteps<ApiCaller, Request, object>;

const CALLER: ApiCaller = {
  principal: { arn: 'arn:aws:iam::1:root', type: 'Account', account: '1', names: [] },
  region: 'eu-central-1',
};

/** A service that greets the user named in the request, and refuses mallory. */
const STEPS: Steps = {
  service: 'iam',
  isKnown: (action) => action === 'GetGreeting',
  isReadOnly: () => true,
  principalId: () => 'AIDA1',
  parse: (_arrival, params) => {
    if (typeof params !== 'string') throw new KeyspanError('SerializationException');
    return { params: { UserName: params }, resource: `arn:aws:iam::1:user/${params}` };
  },
  authorize: ({ params }) => {
    if (params.UserName === 'mallory') throw new KeyspanError('AccessDeniedException', 'not you');
  },
  run: ({ params }) => Promise.resolve({ greeting: `hello ${params.UserName}` }),
  publicError: (error) =>
    error instanceof KeyspanError
      ? error
      : new KeyspanError('InternalFailure', 'sorry', { cause: error }),
};

async function outcomes(
  steps: Steps,
  requests: readonly (readonly [action: string, params: unknown])[],
): Promise<{ answers: unknown[]; audited: Record<string, unknown>[]; logged: string }> {
  const folder = temporaryDirectory();
  const answers: unknown[] = [];
  let logged = '';
  const log = pino({ level: 'info' }, { write: (line: string) => void (logged += line) });
  {
    await using audit = await AuditLog.open(folder);
    const service = new AuditedService(steps, { events: new Events(audit, systemClock()), log });
    for (const [action, params] of requests) {
      const call = { requestId: newRequestId(), deadline: deadlineIn(10_000) };
      const work = service.perform(action, params, 'json', CALLER, call, 'aws');
      answers.push(await work.catch((error: unknown) => (error as KeyspanError).code));
    }
  }
  const lines = readFileSync(join(folder, 'audit.jsonl'), 'utf8').trimEnd().split('\n');
  const records = lines.map((line) => JSON.parse(line) as Record<string, unknown>);
  return { answers, audited: records.filter(({ eventName }) => eventName), logged };
}

test('each request writes one line, whatever its outcome', async () => {
  const { answers, audited, logged } = await outcomes(STEPS, [
    ['GetGreeting', 'alice'],
    ['GetGreeting', 'mallory'],
    ['GetGreeting', 7],
    ['Made up', 'alice'],
  ]);
  const greeting = { greeting: 'hello alice' };
  expect(answers).toEqual([greeting, 'AccessDeniedException', 'SerializationException', greeting]);
  const arn = (name: string): object[] => [
    expect.objectContaining({ ARN: `arn:aws:iam::1:user/${name}` }) as object,
  ];
  expect(audited).toMatchObject([
    { eventName: 'GetGreeting', requestParameters: { userName: 'alice' }, resources: arn('alice') },
    { errorCode: 'AccessDenied', errorMessage: 'not you', resources: arn('mallory') },
    { errorCode: 'SerializationException', requestParameters: null },
    { eventName: 'Unknown' },
  ]);
  expect(logged).toBe('');
});

test('the cause of an internal error appears only in the log', async () => {
  const run = (): Promise<object> => Promise.reject(new Error('a secret of the inside'));
  const { answers, audited, logged } = await outcomes({ ...STEPS, run }, [['GetGreeting', 'bob']]);
  expect(answers).toEqual(['InternalFailure']);
  expect(audited).toMatchObject([{ errorCode: 'InternalFailure', errorMessage: 'sorry' }]);
  expect(JSON.stringify(audited)).not.toContain('secret');
  expect(logged).toContain('a secret of the inside');
});
