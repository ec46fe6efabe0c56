// A key that needs approvals is refused for good, so no interface may report a temporary failure.
import { expect, test } from 'vitest';
import { toXksRefusal } from '../../../src/aws/xks-proxy/failure.js';
import { CKR } from '../../../src/core/pkcs11.js';
import { verifyApproval } from '../../../src/hsm/authority/approvals.js';
import { returnValue } from '../../../src/pkcs11/server/failure.js';

function useWithoutApproval(): unknown {
  const key = { reference: 'a', owner: 'alice', sharedWith: ['bob'] };
  const requirement = { service: 'key-usage', key, approvals: 2, needed: 2 } as const;
  try {
    return verifyApproval({} as never, {} as never, requirement, undefined);
  } catch (error) {
    return error;
  }
}

test('PKCS #11 reports a prohibited action, and not a broken device', () => {
  expect(returnValue(useWithoutApproval())).toBe(CKR.ACTION_PROHIBITED);
});

test("the XKS proxy blames the key's usage, and not itself", () => {
  expect(toXksRefusal(useWithoutApproval()).errorName).toBe('InvalidKeyUsageException');
});
