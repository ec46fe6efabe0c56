import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { KMS_ACTIONS } from '../../../src/protocol/aws/kms.js';
import { chooseRefusal } from '../../../src/protocol/keyspan/drill/drill-errors.js';
import { FAILURES } from '../../../src/verdicts/drill/failures.js';

test.each([
  ['session-lost', 'C_EncapsulateKey'],
  ['session-lost', 'C_DecapsulateKey'],
  ['session-lost', 'C_VerifySignature'],
  ['session-lost', 'C_VerifySignatureFinal'],
  ['kms-throttles', 'kms:Encapsulate'],
  ['kms-throttles', 'kms:Decapsulate'],
  ['response-lost', 'C_EncapsulateKey'],
  ['response-lost', 'C_DecapsulateKey'],
  ['request-refused', 'cloudhsm:DescribeClusters'],
] as const)('%s can hit %s', (name, call) => {
  const normal = { calls: { [call]: 8, C_Login: 1 }, jceCalls: [] };
  expect(FAILURES[name].listCalls(normal)).toEqual([call]);
});

test("a refusal is a denial of access, or an error that the action has in AWS's SDK", () => {
  const folder = 'node_modules/@aws-sdk/client-kms/dist-types/commands';
  const unknown = Object.keys(KMS_ACTIONS).filter((action) => {
    const error = chooseRefusal(`kms:${action}`);
    if (error === 'AccessDeniedException') return false;
    const types = readFileSync(packageFile(`${folder}/${action}Command.d.ts`), 'utf8');
    return !types.includes(`@throws {@link ${error}}`);
  });
  expect(unknown).toEqual([]);
});
