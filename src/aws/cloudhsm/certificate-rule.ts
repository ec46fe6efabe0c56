// The rule `cluster-certificate`.
import { noteBreach } from '../../auth/enforcement.js';
import type { Call } from '../../core/call.js';
import { CHAIN_REMEDIES, listChainFaults } from '../../core/cryptography/server-chain.js';
import { readCertificates } from '../../core/text/input-keys.js';
import type { SignedCsr } from '../../protocol/keyspan/credential-actions.js';

/** Call it once InitializeCluster has accepted the certificates. */
export function noteRefusedChain(call: Call, { signedCert, trustAnchor }: SignedCsr): void {
  const chain = [...readCertificates(signedCert), ...readCertificates(trustAnchor)];
  const faults = listChainFaults(chain);
  const [first] = faults;
  if (!first) return;
  noteBreach(call, {
    rule: 'cluster-certificate',
    subject: 'initializing a cluster with certificates that are unfit for a TLS server',
    advice: [...faults.map(({ text }) => text), CHAIN_REMEDIES[first.role]].join(' '),
  });
}
