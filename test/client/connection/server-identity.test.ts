import { expect, test } from 'vitest';
import { checkHsmIdentity } from '../../../src/client/connection/server-identity.js';

const named = (CN: unknown): { subject: never } => ({ subject: { CN } as never });

test('accepts a name that begins with HSM:', () => {
  expect(checkHsmIdentity(named('HSM:AB:PARTN:1'))).toBeUndefined();
  expect(checkHsmIdentity(named('HSM:AB'), 'HSM:AB')).toBeUndefined();
});

test.each([undefined, '', 'xHSM:AB', 'hsm:ab', ['HSM:AB', 'HSM:CD']])(
  'refuses the name %j',
  (name) => {
    expect(checkHsmIdentity(named(name))).toMatchObject({ code: 'KeyspanConnection' });
  },
);

test('refuses any cluster other than the named one', () => {
  expect(checkHsmIdentity(named('HSM:AB'), 'HSM:A')).toMatchObject({ code: 'KeyspanConnection' });
});
