import type { Partition } from '../../cluster/partitions/partition.js';
import { CKF, CKR, CKU } from '../../core/pkcs11.js';
import { RELAYED_CALLS, type RelayedCall } from '../../protocol/p11/relayed-calls.js';
import { P11Failure } from '../failure.js';
import { encodeCall } from './encode-call.js';
import { TokenClient } from './token-client.js';

const REFUSED: ReadonlySet<number> = new Set([CKR.PIN_INCORRECT, CKR.USER_PIN_NOT_INITIALIZED]);

/** Checks whether `pin` is the token's user PIN, by logging in as an application would. */
export async function isUserPin(partition: Partition, pin: Uint8Array): Promise<boolean> {
  const context = { version: 1, newHandle: () => 1, budget: { bytes: 0 } } as const;
  const client = new TokenClient(partition, context);
  const body = encodeCall('C_Login', (writer) => {
    writer.u64(CKU.USER);
    writer.u8(1);
    writer.array(pin);
  });
  // the check is not an application's attempt, so it must not show in the token's flags
  const { wrongPinFlags } = partition;
  try {
    const session = await client.open({
      id: 0,
      call: 'C_OpenSession',
      args: [partition.slot, CKF.SERIAL_SESSION],
      body: encodeCall('C_OpenSession', (writer) => writer.u64(CKF.SERIAL_SESSION)),
    });
    const login = { id: 0, call: 'C_Login', args: [session.handle, CKU.USER, pin], body } as const;
    await client.relay(session, login, RELAYED_CALLS.C_Login as RelayedCall);
    return true;
  } catch (error) {
    if (error instanceof P11Failure && REFUSED.has(error.rv)) return false;
    throw error;
  } finally {
    partition.wrongPinFlags = wrongPinFlags;
    body.fill(0);
    await client.close();
  }
}
