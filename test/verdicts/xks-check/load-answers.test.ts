import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { XksFailure, type XksFault } from '../../../src/protocol/xks/failure.js';
import type { Exchange } from '../../../src/protocol/xks/proxy-client.js';
import { toDecrypt } from '../../../src/verdicts/xks-check/kms-calls.js';
import { LoadAnswers } from '../../../src/verdicts/xks-check/load-answers.js';
import type { Probe, Sample } from '../../../src/verdicts/xks-check/probe.js';

const probe = {
  samples: [],
  plan: { keyId: 'key', access: { region: 'us-west-2', uriPath: '/kms/xks/v1' } },
} as unknown as Probe;

const sample: Sample = {
  plaintext: randomBytes(32),
  ciphertext: randomBytes(32),
  initializationVector: randomBytes(12),
  authenticationTag: randomBytes(16),
  kmsKeyArn: 'arn:aws:kms:us-west-2:111122223333:key/example',
};

function toExchange(status: number, outcome: Partial<Exchange<'Decrypt'>>): Exchange<'Decrypt'> {
  const response = { status, headers: {}, body: Buffer.alloc(0) };
  const request = toDecrypt(probe, sample);
  return {
    operation: 'Decrypt',
    keyId: 'key',
    request,
    requestBytes: 0,
    ms: 1,
    response,
    ...outcome,
  };
}

test.each<[XksFault, number, string[]]>([
  ['InvalidCiphertextException', 400, ['decrypt']],
  ['ThrottlingException', 429, []],
  ['InternalException', 500, []],
])(
  'one %s (%i) for a valid ciphertext that is decrypted later fails the clauses %j',
  (fault, status, clauses) => {
    const answers = new LoadAnswers(probe);
    const right = toExchange(200, { answer: { plaintext: sample.plaintext } });
    const refusal = toExchange(status, { failure: new XksFailure(fault, fault) });
    for (const exchange of [right, refusal, right]) answers.judgeDecrypt(exchange, sample);
    expect([...answers.listViolations().keys()]).toEqual(clauses);
  },
);
