// A client certificate names its user or role by an ARN, which a later namesake has too. It
// therefore also carries a mark of who had that name when it was issued:
//
//   AIDA…        this user or role. The certificate works for as long as it has the name.
//   after:AIDA…  nobody, and this one had it last. The certificate works until the name is given up
//                again.
//   (no mark)    nobody ever, or the certificate is from 0.15.0 or earlier. It works until the name
//                is given up for the first time.
//
// No clock takes part, and a snapshot's restore brings an owner back with its certificates.
import type { Principal } from '../principal.js';

/** The ids of the user or role that has a name, and of the last one that has given it up. */
export interface NameHolders {
  readonly current?: string | undefined;
  readonly former?: string | undefined;
}

export interface CertificateOwners {
  findNameHolders(principal: Principal): NameHolders;
}

const AFTER = 'after:';

const markSuccessor = (former: string | undefined): string | undefined => former && AFTER + former;

/** The mark for a certificate that is issued now. */
export function markOwner(owners: CertificateOwners, principal: Principal): string | undefined {
  const { current, former } = owners.findNameHolders(principal);
  return current ?? markSuccessor(former);
}

/**
 * Whether a certificate's user or role has been deleted or renamed.
 * @throws KeyspanError while IAM's records may be stale
 */
export function hasLostOwner(
  owners: CertificateOwners,
  principal: Principal,
  mark: string | undefined,
): boolean {
  const { current, former } = owners.findNameHolders(principal);
  const namesOwner = mark !== undefined && !mark.startsWith(AFTER);
  return mark !== (namesOwner ? current : markSuccessor(former));
}
