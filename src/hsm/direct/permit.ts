import { KeyspanError } from '../../core/errors.js';
import type { HsmFields, HsmResults } from '../../protocol/hsm/frames.js';
import type { Session } from '../authority/authority.js';
import type { Hsm } from '../state/hsm.js';
import { authorizeKey } from '../operations/cryptography/p11-operations.js';

/**
 * Allows the user's application to use a key directly, bypassing the daemon.
 * @throws KeyspanError HsmUsageRefused if the HSM has no socket for applications, or if a
 * fault is armed, because faults affect only the daemon's requests
 */
export async function permitDirectUse(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'direct-use'>,
): Promise<HsmResults['direct-use']> {
  authorizeKey(hsm, session, fields.keyId, fields.purpose);
  const socket = await listenForApplications(hsm);
  if (!hsm.session(session.id)) throw new KeyspanError('HsmNotLoggedIn');
  return { socket, ticket: hsm.directUses.permit(session.id, fields) };
}

/**
 * Returns the path of the HSM's socket for applications, which is opened on first use.
 * @throws KeyspanError HsmUsageRefused, as `permitDirectUse` does
 */
export async function listenForApplications(hsm: Hsm): Promise<string> {
  const { directSocket: socket, faults } = hsm;
  if (socket === undefined || faults?.isArmed) throw new KeyspanError('HsmUsageRefused');
  // loaded on first use, because most HSMs never need it
  hsm.directService ??= import('./service.js').then(({ DirectService }) =>
    DirectService.listen(hsm, socket),
  );
  await hsm.directService.catch((cause: unknown) => {
    throw new KeyspanError(
      'HsmUsageRefused',
      'the HSM cannot accept direct connections from applications',
      { cause },
    );
  });
  return socket;
}
